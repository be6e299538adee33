// A lab for one test file: up before its first test, gone after its last (docs/LAB.md).
import { spawn, type ChildProcess } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import type { StatusView, TaskView } from '../../src/daemon/views.ts'
import { isProcess } from '../../src/kernel/process/processes.ts'
import { lacking, type Needs } from './needs.ts'
import { Running } from './running.ts'

/** This working tree. */
export const ROOT = join(import.meta.dirname, '..', '..')
/** Where the API of a node answers. */
export const SOCKET = '/run/tapmesh/tapmesh.sock'
const LAST_LINES = 25
const UP_TIMEOUT_MS = 240_000
/** As scripts/lab has them. */
const TOOLS_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const ENTER = join(ROOT, 'scripts', 'lab.d', 'enter')

/** How the nodes know each other: docs/LAB.md. */
export type Peers = 'cluster' | 'vteps' | 'none'
export type LabOptions = Readonly<{
  nodes: number
  peers?: Peers
  needs?: Needs
  /** false: hosts only. */
  daemons?: boolean
  /** A registry of images on the client, in which nodes look for short names. */
  registry?: boolean
  /** Whose daemons and commands run in the hosts: of this working tree, or of another one. */
  tree?: string
}>

/** A lab for the file that calls this. */
export function useLab(options: LabOptions): Lab {
  const lab = new Lab(options)
  if (lab.lacks !== false) return lab
  t.before(() => lab.up())
  t.teardown(() => lab.down())
  return lab
}

/** Takes the lab down if this process is killed, by a time-out for one, before it could do so. */
function downAfter(pid: number, name: string): ChildProcess {
  const guard = spawn('sh', ['-c', 'tail --pid="$1" -f /dev/null && shift && exec "$@"', 'sh',
    String(pid), ...scriptOf(ROOT), 'down', '--name', name], { detached: true, stdio: 'ignore' })
  guard.unref()
  return guard
}

/** Without what tap adds to every Node that a test starts: a lab runs as it does elsewhere. */
const PLAINLY = ['env', '-u', 'NODE_OPTIONS']
/** Tests beside this one are not to make a restart so slow that the node is called dead. */
const scriptOf = (tree: string): string[] => [...PLAINLY, 'LAB_START_NICE=-8', join(tree, 'scripts', 'lab')]

/** All of a process are one lab: another `tree` finds the same hosts. */
export class Lab {
  readonly name = `t${process.pid.toString(36)}`
  readonly lacks: string | false
  readonly nodes: readonly string[]
  readonly #tree: string
  readonly #script: readonly string[]
  readonly #up: readonly string[]
  readonly #running: Running[] = []
  #guard: ChildProcess | undefined

  /** Without a word about peers, each node is told the VTEPs of the others. */
  constructor(
    { nodes, peers = 'vteps', needs = {}, daemons = true, registry = false, tree = ROOT }: LabOptions,
  ) {
    this.#tree = tree
    this.#script = scriptOf(tree)
    this.#up = ['up', '--nodes', String(nodes), ...daemons ? ['--peers', peers] : ['--no-daemon'],
      ...registry ? ['--registry'] : []]
    this.lacks = lacking(needs)
    this.nodes = Array.from({ length: nodes }, (_, i) => `node${i + 1}`)
  }

  /** A test that is skipped when the machine lacks what this lab, or `needs`, ask for. */
  test(name: string, body: (t: Test) => Promise<void>, needs: Needs = {}): void {
    t.test(name, { skip: this.lacks === false ? lacking(needs) : this.lacks }, async t => {
      try {
        await body(t)
      } catch (error) {
        await this.#tellLastLines(t)
        throw error
      }
    })
  }

  /** They go with the lab, and may be all that says why a daemon has ended. */
  async #tellLastLines(t: Test): Promise<void> {
    for (const node of this.nodes) {
      const log = await this.log(node).catch(String)
      for (const line of log.trim().split('\n').slice(-LAST_LINES)) t.comment(`${node}: ${line}`)
    }
  }

  /** Whoever makes this lab, it does not outlive this process. */
  guard(): void {
    this.#guard ??= downAfter(process.pid, this.name)
  }

  async up(): Promise<void> {
    this.guard()
    await this.#lab([...this.#up], UP_TIMEOUT_MS)
  }

  async down(): Promise<void> {
    await Promise.all(this.#running.map(one => one.stop('SIGKILL')))
    await this.#lab(['down'], UP_TIMEOUT_MS)
    if (this.#guard?.pid !== undefined) process.kill(-this.#guard.pid) // with what it waits by
    this.#guard = undefined
  }

  /** Start, stop, kill or restart the daemon of a node, and wait until that is done. */
  async daemon(node: string, what: 'start' | 'stop' | 'kill' | 'restart'): Promise<void> {
    await this.#lab(['daemon', node, what], UP_TIMEOUT_MS)
  }

  /** What the daemon of `node` has logged since the lab is up, oldest first. */
  async log(node: string): Promise<string> {
    return (await this.#lab(['logs', node], UP_TIMEOUT_MS)).stdout
  }

  /**
   * The words that run a command in a place of the lab.
   * @param where a host ("node1", "client"), or a task's network namespace on it ("node1/web")
   */
  words(where: string, command: readonly string[]): string[] {
    const [host = '', task] = where.split('/')
    const inside = task === undefined ? [] : ['ip', 'netns', 'exec', `tm-${task}`]
    const pid = this.#initOf(host)
    // The script says what is wrong; where nothing is, it would only take time.
    const enter = pid === null ? [...this.#script, 'exec', '--name', this.name, host, '--']
      : [...PLAINLY, `PATH=${TOOLS_PATH}:${process.env['PATH']}`, ENTER, this.#tree, host, pid]
    return [...enter, ...inside, ...command]
  }

  /** Run a command to its end; it may fail. */
  run(where: string, ...command: string[]): Promise<ExecResult> {
    return exec(this.words(where, command))
  }

  /** Run a command that must not fail; answers its stdout. */
  async out(where: string, ...command: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(where, ...command)
    if (code === 0) return stdout
    throw new Error(`${where}: ${command.join(' ')}: exit ${code}: ${stderr}${stdout}`)
  }

  /** Run a shell script that must not fail. */
  sh(where: string, script: string): Promise<string> {
    return this.out(where, 'bash', '-euc', script)
  }

  /** Start a command and leave it running, until it is stopped or the lab goes down. */
  start(where: string, ...command: string[]): Running {
    const running = new Running(this.words(where, command))
    this.#running.push(running)
    return running
  }

  async tapmesh(node: string, ...words: string[]): Promise<string> {
    return (await this.out(node, 'tapmesh', ...words)).trim()
  }

  /** What the API of a node answers; a program's way in, and quicker than a command. */
  async api<T>(node: string, path: string): Promise<T> {
    const url = `http://tapmesh/v1/${path}`
    return JSON.parse(await this.out(node, 'curl', '-s', '--fail-with-body', '--max-time', '10',
      '--unix-socket', SOCKET, url)) as T
  }

  status(node: string): Promise<StatusView> {
    return this.api<StatusView>(node, 'status')
  }

  async drops(node: string, reason: string): Promise<number> {
    return (await this.status(node)).drops[reason] ?? Number.NaN
  }

  async count(node: string, name: string): Promise<number> {
    return (await this.status(node)).counters[name] ?? Number.NaN
  }

  task(node: string, name: string): Promise<TaskView> {
    return this.api<TaskView>(node, `tasks/${name}`)
  }

  /** The same network, under the same name, on some nodes. */
  async createNetwork(name: string, nodes: readonly string[], ...options: string[]): Promise<void> {
    for (const node of nodes) await this.tapmesh(node, 'network', 'create', ...options, name)
  }

  /** Start a task and leave it. @returns its id */
  runTask(node: string, name: string, network: string, ...command: string[]): Promise<string> {
    return this.tapmesh(node, 'run', '-d', '--name', name, '--network', network, '--', ...command)
  }

  /** A namespace without a process, as `run` makes it. @param words further options of `run` */
  bareTask(node: string, name: string, network: string, ...words: string[]): Promise<string> {
    return this.tapmesh(node, 'run', '-d', '--name', name, '--network', network, ...words)
  }

  /** The first process of a host; null: there is none. */
  #initOf(host: string): string | null {
    try {
      const [pid = '', start = ''] = readFileSync(`/run/tapmesh-lab/${this.name}/${host}/init`, 'utf8').split(/\s/)
      return isProcess(Number(pid), start) ? pid : null
    } catch {
      return null
    }
  }

  async #lab(words: string[], timeoutMs: number): Promise<ExecResult> {
    const result = await exec([...this.#script, ...words, '--name', this.name], timeoutMs)
    if (result.code === 0) return result
    throw new Error(`scripts/lab ${words.join(' ')}: ${result.stderr}`)
  }
}
