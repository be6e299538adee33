// A cluster of whole daemons in this process, and the steps that an operator takes on it. A step is one line of text:
//   node1: service scale -d db=0     a tapmesh command on that host
//   node2: !power-off                one of ACTIONS
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import type { Ended } from '../cli/cli.test-kit.ts'
import type { NodeView, ServiceView } from '../client.ts'
import { Host } from './host.test-kit.ts'

/** In memory, because a daemon waits for every write to reach the disk. */
const TEMPORARY = existsSync('/dev/shm') ? '/dev/shm' : tmpdir()
/** After a step. Idle gossip costs most of the CPU time, so a history that needs a longer one has `!wait`. */
const PAUSE_MS = 2000
const POLL_MS = 1000
/** In simulated time. */
export const PATIENCE_MS = 180_000

/** What `node ls` and `service ls` show. */
export type View = Readonly<{ nodes: readonly NodeView[]; services: readonly ServiceView[] }>
export type Step = Readonly<{ host: Host; words: readonly string[] }>
/** `output` has both streams. */
export type Outcome = Step & Readonly<{ code: number | null; output: string; before: View }>

type Action = Readonly<{
  pauseMs?: number
  isPossible: (host: Host, cluster: Cluster) => boolean
  run: (host: Host, words: readonly string[], cluster: Cluster) => Promise<Ended | void> | void
}>

const ACTIONS: Readonly<Record<string, Action>> = {
  // A daemon that starts waits five seconds for the others.
  '!start': { pauseMs: 7000, isPossible: host => !host.isUp, run: host => host.start() },
  '!stop': { isPossible: host => host.isUp, run: host => host.stop() },
  '!power-off': { isPossible: () => true, run: host => host.powerOff() },
  // The other nodes must know of its volumes.
  '!new-disk': { isPossible: (_, cluster) => cluster.isWhole && cluster.informed.length > 1,
    run: host => host.replaceDisk() },
  '!wait': { pauseMs: 0, isPossible: () => true, run: (_, [seconds]) => delay(1000 * Number(seconds)) },
  /** FILE WORD… */
  '!write': {
    pauseMs: 0,
    isPossible: () => true,
    run: (_, [file, ...words], cluster) => writeFileSync(cluster.pathOf(file!), words.join(' ')),
  },
  /** ROLE */
  '!join': {
    isPossible: (host, cluster) => host.isUp && cluster.nodeOf(host) === undefined && cluster.managers.length > 0,
    async run(host, [role], { managers: [manager] }) {
      const token = await manager!.tapmesh(['join-token', '-q', role!])
      if (token.code !== 0) return token
      return host.tapmesh(['join', '--token', token.stdout.trim(), manager!.address])
    },
  },
}

/** A node that has missed changes may run these. Others would make concurrent changes, of which one is lost by design. */
const LOCAL_COMMAND = /^(?:volume|system|backup) /

export class Cluster {
  readonly #directory = mkdtempSync(`${TEMPORARY}/tapmesh-simulation-`)
  readonly hosts: readonly Host[]
  /** From the last time that a current node was up. */
  view: View = { nodes: [], services: [] }

  constructor(size = 3) {
    this.hosts = Array.from({ length: size }, (_, n) => new Host(this.pathOf(`node${n + 1}`), `node${n + 1}`))
  }

  /** The members that are up and current. */
  get informed(): Host[] {
    return this.hosts.filter(host => host.isUp && host.isCurrent && this.nodeOf(host) !== undefined)
  }

  /** Those that take commands. */
  get managers(): Host[] {
    return this.informed.filter(host => this.nodeOf(host)!.role === 'manager')
  }

  /** Every member is up and current, and the others know that. */
  get isWhole(): boolean {
    return this.informed.length === this.view.nodes.length && this.view.nodes.every(({ status }) => status === 'Ready')
  }

  /** Undefined if the host is not a member. */
  nodeOf(host: Host, { nodes }: View = this.view): NodeView | undefined {
    return nodes.find(({ id }) => id === host.id)
  }

  hostNamed(name: string): Host {
    const host = this.hosts.find(one => one.name === name)
    if (host === undefined) throw new Error(`no such host: ${name}`)
    return host
  }

  parse(line: string): Step {
    const [name, ...words] = line.replace(':', '').split(/ +/)
    return { host: this.hostNamed(name!), words }
  }

  /** All hosts share the operator's files. */
  pathOf(file: string): string {
    return `${this.#directory}/${file}`
  }

  /** node1 creates the cluster, and the other hosts are up. */
  async open(): Promise<void> {
    for (const host of this.hosts) await host.start()
    const first = this.hosts[0]!
    const { code, stderr } = await first.tapmesh(['init'])
    if (code !== 0) throw new Error(stderr)
    first.id = (await first.client.cluster())!.nodeId
    this.view = { nodes: await first.client.nodes(), services: [] }
  }

  async close(): Promise<void> {
    for (const host of this.hosts) await host.powerOff()
    rmSync(this.#directory, { recursive: true, force: true })
  }

  /** Takes a step, and lets the cluster react. Null if the step is not possible now. */
  async take(line: string): Promise<Outcome | null> {
    const { host, words } = this.parse(line)
    const action = ACTIONS[words[0]!]
    if (!(action?.isPossible(host, this) ?? this.#mayRun({ host, words }))) return null
    const before = this.view
    const { code, stderr, stdout } = await (action === undefined
      ? host.tapmesh(words.map(word => (/\.(?:yml|tar\.gz)$/.test(word) ? this.pathOf(word) : word)))
      : action.run(host, words.slice(1), this)) ?? { code: 0, stdout: '', stderr: '' }
    if (code === 0 && words[0] === '!join') host.id = (await host.client.cluster())!.nodeId
    if (code === 0 && words[0] === 'restore') host.isCurrent = false
    if (code === 0 && words[0] === 'leave') host.id = ''
    await delay(action?.pauseMs ?? PAUSE_MS)
    await this.observe()
    return { host, words, code, output: stdout + stderr, before }
  }

  /** Keeps to the histories in which the manual promises that no change is lost. */
  #mayRun({ host, words }: Step): boolean {
    const others = this.hosts.filter(one => one !== host && this.nodeOf(one) !== undefined)
    if (words[0] === 'restore')
      return !host.isUp && this.nodeOf(host) !== undefined && others.some(one => one.isCurrent)
    if (words[0] === 'leave') return host.isUp && this.managers.some(one => one !== host)
    return LOCAL_COMMAND.test(words.join(' ')) ? host.isUp : this.informed.includes(host)
  }

  /** Reads the view again, and notes which hosts are current. */
  async observe(): Promise<void> {
    for (const source of new Set([...this.managers, ...this.informed])) {
      if (await source.client.cluster() === null) continue // it was just removed
      this.view = { nodes: await source.client.nodes(), services: await source.client.services() }
      const digests = async ({ client }: Host) =>
        (await client.tables().catch(() => [])).map(({ digest }) => digest).join()
      for (const host of this.hosts.filter(one => one !== source)) {
        host.isCurrent = host.isUp && this.nodeOf(host) !== undefined
          && await this.eventually(async () => await digests(host) === await digests(source))
      }
      return
    }
  }

  /** False if it does not hold in time. */
  async eventually(holds: () => boolean | Promise<boolean>, patienceMs = PATIENCE_MS): Promise<boolean> {
    for (const endMs = performance.now() + patienceMs; !await holds(); await delay(POLL_MS)) {
      if (performance.now() > endMs) return false
    }
    return true
  }
}
