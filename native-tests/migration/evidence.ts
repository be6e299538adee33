// What the tasks of task.sh report, in both systems. They mount the directory read-only and write to a FIFO in it, so
// that a service without data has no writable mount.
import { execFileSync } from 'node:child_process'
import { closeSync, constants, copyFileSync, mkdirSync, mkdtempSync, openSync, readSync, rmSync, symlinkSync,
  writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export type System = 'swarm' | 'tapmesh'
export type TaskEvent = Readonly<{
  kind: 'start' | 'stop' | 'complete' | 'conflict'
  system: System
  service: string
  /** A node ID for a global service. */
  slot: string
  task: string
  node: string
  version: string
  /** The first task that wrote to its data; "-" if it has none. */
  identity: string
  /** How many writes its data has, including this event. */
  writes: number
}>

const PIPE_BYTES = 65_536

export class Evidence {
  readonly directory = mkdtempSync(join(tmpdir(), 'tapmesh-aged-'))
  readonly mounted = join(this.directory, 'evidence')
  readonly #fifo: number
  #text = ''

  constructor() {
    for (const name of ['locks', 'nodes']) mkdirSync(join(this.mounted, name), { recursive: true })
    execFileSync('mkfifo', ['-m', '666', join(this.mounted, 'events')])
    this.#fifo = openSync(join(this.mounted, 'events'), constants.O_RDWR | constants.O_NONBLOCK)
  }

  /** Its tasks mount the host's /usr. @returns the path of an archive for `docker import` */
  writeImage(version: string): string {
    const root = join(this.directory, `image-${version}`)
    for (const name of ['data', 'evidence', 'usr']) mkdirSync(join(root, name), { recursive: true })
    for (const name of ['bin', 'lib', 'lib64']) symlinkSync(`usr/${name}`, join(root, name))
    copyFileSync(join(import.meta.dirname, 'task.sh'), join(root, 'task.sh'))
    writeFileSync(join(root, 'version'), `${version}\n`)
    execFileSync('tar', ['-cf', `${root}.tar`, '-C', root, '.'])
    return `${root}.tar`
  }

  /** A task learns from its node's ID which system has started it. */
  addNode(system: System, id: string, name: string): void {
    writeFileSync(join(this.mounted, 'nodes', id), `${system} ${name}\n`)
  }

  addLock(data: string, node: string): void {
    for (const system of ['swarm', 'tapmesh'])
      writeFileSync(join(this.mounted, 'locks', `${data}.${node}.${system}`), '')
  }

  /** Those since `clear()`, oldest first. */
  events(): TaskEvent[] {
    const buffer = Buffer.alloc(PIPE_BYTES)
    try {
      this.#text += buffer.toString('utf8', 0, readSync(this.#fifo, buffer))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error
    }
    return this.#text.split('\n').slice(0, -1).map(line => {
      const [kind, system, name = '', node, version, identity, writes] = line.split(' ')
      const [service, slot, task] = name.split('.')
      return { kind, system, service, slot, task, node, version, identity, writes: Number(writes) } as TaskEvent
    })
  }

  clear(): void {
    this.events()
    this.#text = ''
  }

  close(): void {
    closeSync(this.#fifo)
    rmSync(this.directory, { recursive: true, force: true })
  }
}

export const eventText = ({ identity, kind, node, service, slot, system, task, version, writes }: TaskEvent): string =>
  `${system}: ${kind} ${service}.${slot}.${task} on ${node}, version ${version}, data ${identity}, write ${writes}`
