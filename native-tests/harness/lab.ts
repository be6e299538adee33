// The lab of a test process: up before its first test, removed after its last (docs/reference/lab.md).
import { spawn, type ChildProcess } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { type Client, makeClient, type NetworkCreate, type TaskRun } from '../../src/api/client.ts'
import { askJson } from '../../src/api/http-client.ts'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import type { Config } from '../../src/daemon/common/config.ts'
import type { StatusView } from '../../src/daemon/diagnostics/status/views.ts'
import type { TaskView } from '../../src/daemon/runtime/tasks/views.ts'
import { isProcess } from '../../src/kernel/process/processes.ts'
import { lacking, type Needs } from './needs.ts'
import { removeObjects } from './reset.ts'
import { Running } from './running.ts'
import { DEADLINE_MS } from './wait.ts'

/** This working tree. */
export const ROOT = join(import.meta.dirname, '..', '..')
/** What labs run by default: this working tree, or its packaged form (scripts/test.d/packaged-tree.ts). */
export const OWN_TREE = process.env['PACKAGED_TREE'] ?? ROOT
/** Where the API of a node answers. */
export const SOCKET = '/run/tapmesh/tapmesh.sock'
const CONFIG = '/etc/tapmesh/tapmesh.yaml'
/** A daemon that other tests starve of CPU must not be declared dead. */
const TEST_TIMERS: Timers = { failureDetectionMultiplier: 20 }
const LAST_LINES = 25
const UP_TIMEOUT_MS = 240_000
/** As scripts/lab has them. */
const TOOLS_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const ENTER = join(ROOT, 'scripts', 'lab.d', 'enter')

/** How the nodes know each other: docs/reference/lab.md. */
export type Peers = 'cluster' | 'vteps' | 'none'
/** As in `scripts/lab --help`. */
export type DaemonAction = 'start' | 'stop' | 'kill' | 'restart' | 'hand-over' | 'planned-restart' | 'crash-restart'
export type Timers = Partial<Config['timers']>
export type LabOptions = Readonly<{
  nodes: number
  peers?: Peers
  needs?: Needs
  /** false: hosts only. */
  daemons?: boolean
  /** false: with stand-in images and `DOCKER_HOST`, as users get it. */
  bare?: boolean
  /** A registry of images on the client, in which nodes look for short names. */
  registry?: boolean
  /** The nodes behind 1:1 NAT, as for `scripts/lab up --nat`. Commands can run in their routers ("router2"). */
  nat?: string
  /** true: `scripts/lab up --ipv6`. A string lists the IPv6-only nodes, such as "2,3". */
  ipv6?: true | string
  /** Whose daemons and commands run in the hosts: of this working tree, or of another one. */
  tree?: string
  /**
   * The `timers` setting of every daemon that this object starts. Failure detection is 20 times slower than in
   * production unless this overrides it. false: no such setting, as for another `tree`.
   */
  timers?: Timers | false
  /** A letter or digit for the name, which lets a process have several labs at once. */
  suffix?: string
}>

/** The lab of the previous file in this process. */
let previous: Lab | undefined

/** A lab for the calling file. Files with the same "// job:" line share it. */
export function useLab(options: LabOptions): Lab {
  const lab = new Lab(options)
  if (lab.lacks !== false) return lab
  const before = previous
  previous = lab
  // tap ignores the rejection of a `before` that follows a test.
  t.before(() => (before === undefined ? lab.up() : lab.takeOver(before)).catch(error => lab.failSetUp(error)))
  if (before === undefined) t.teardown(() => previous!.down())
  return lab
}

/** Appends the logs of a lab's daemons, which are deleted with the lab, to files in the directory TEST_LOGS. */
const KEEP_LOGS = `keep_logs() {
  for log in /run/tapmesh-lab/"$1"/*/daemon.log; do
    [ -z "$TEST_LOGS" ] || [ ! -e "$log" ] || cat "$log" >>"$TEST_LOGS/$(basename "\${log%/*}").log"
  done
}`

/** Takes the lab down if this process is killed, by a time-out for one, before it could do so. */
function downAfter(pid: number, name: string): ChildProcess {
  const guard = spawn('sh', ['-c', `${KEEP_LOGS}; tail --pid="$1" -f /dev/null && keep_logs "$2" && shift 2 && exec "$@"`,
    'sh', String(pid), name, ...scriptOf(ROOT), 'down', '--name', name], { detached: true, stdio: 'ignore' })
  guard.unref()
  return guard
}

/** Without what tap adds to every Node that a test starts: a lab runs as it does elsewhere. */
const PLAINLY = ['env', '-u', 'NODE_OPTIONS']
const scriptOf = (tree: string): string[] => [...PLAINLY, join(tree, 'scripts', 'lab')]

/** All of a process are one lab: another `tree` finds the same hosts. */
export class Lab {
  readonly name: string
  readonly lacks: string | false
  readonly nodes: readonly string[]
  readonly #tree: string
  readonly #script: readonly string[]
  readonly #up: readonly string[]
  readonly #peers: Peers | null
  readonly #timers: Timers | false
  readonly #running: Running[] = []
  #guard: ChildProcess | undefined
  #hasFailed = false
  #setUpError: unknown

  /** Without a word about peers, each node is told the VTEPs of the others. */
  constructor({
    nodes, peers = 'vteps', needs = {}, daemons = true, registry = false, nat, ipv6, tree = OWN_TREE,
    timers = [ROOT, OWN_TREE].includes(tree) && {}, suffix = '', bare = true,
  }: LabOptions) {
    this.name = `t${process.pid.toString(36)}${suffix}`
    this.#tree = tree
    this.#script = scriptOf(tree)
    this.#up = ['up', '--nodes', String(nodes), ...registry ? ['--registry'] : [], ...nat ? ['--nat', nat] : [],
      // The labs of older trees are always bare, and lack the option.
      ...bare && existsSync(join(tree, 'scripts/lab.d/stand-ins')) ? ['--bare'] : [],
      ...ipv6 === undefined ? [] : [ipv6 === true ? '--ipv6' : `--ipv6-only=${ipv6}`]]
    this.#peers = daemons ? peers : null
    this.#timers = timers && { ...TEST_TIMERS, ...timers }
    this.lacks = lacking(needs)
    this.nodes = Array.from({ length: nodes }, (_, i) => `node${i + 1}`)
  }

  /** A test that is skipped when the machine lacks what this lab, or `needs`, ask for. */
  test(name: string, body: (t: Test) => Promise<void>, needs: Needs = {}): void {
    t.test(name, { skip: this.lacks === false ? lacking(needs) : this.lacks }, async t => {
      if (this.#setUpError !== undefined) throw this.#setUpError
      try {
        await body(t)
      } catch (error) {
        await this.#noteFailure(t)
        throw error
      }
      if (!t.passing()) await this.#noteFailure(t)
    })
  }

  /** Makes every test of this lab fail with `error`. */
  failSetUp(error: unknown): void {
    this.#hasFailed = true
    this.#setUpError ??= error
  }

  /** Prints the end of each daemon's log. */
  async #noteFailure(t: Test): Promise<void> {
    this.#hasFailed = true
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
    await this.#lab([...this.#up, '--no-daemon'], UP_TIMEOUT_MS)
    for (const node of this.nodes) this.#writeTimers(node)
    if (this.#peers !== null) await this.#lab([...this.#up, '--peers', this.#peers], UP_TIMEOUT_MS)
  }

  /**
   * Continues with the hosts and daemons of the previous file, without the objects that it created. After a failure
   * the lab is rebuilt, so that one failure does not cause others.
   */
  async takeOver(other: Lab): Promise<void> {
    const shapeOf = (lab: Lab) => JSON.stringify([lab.#up, lab.#peers, lab.#timers])
    if (shapeOf(this) !== shapeOf(other)) {
      throw new Error(`files that share a lab need the same options: ${shapeOf(other)} and ${shapeOf(this)}`)
    }
    if (other.#hasFailed) return other.down().then(() => this.up())
    this.#guard = other.#guard
    await Promise.all(other.#running.map(one => one.stop('SIGKILL')))
    await removeObjects(this)
  }

  /** The setting is the file's first line, so tests can still append to the last section. */
  #writeTimers(node: string): void {
    const path = this.path(node, CONFIG)
    const rest = readFileSync(path, 'utf8').replace(/^timers: .*\n/, '')
    writeFileSync(path, this.#timers === false ? rest : `timers: ${JSON.stringify(this.#timers)}\n${rest}`)
  }

  /** Where this process finds a file of a host. */
  path(host: string, path: string): string {
    const pid = this.#initOf(host)
    if (pid === null) throw new Error(`host ${host} of lab ${this.name} is not running`)
    return `/proc/${pid}/root${path}`
  }

  async down(): Promise<void> {
    await Promise.all(this.#running.map(one => one.stop('SIGKILL')))
    // A daemon writes its coverage only when it exits by itself. The test may have stopped it already.
    if (process.env['NODE_V8_COVERAGE']) for (const node of this.nodes) await this.daemon(node, 'stop').catch(() => {})
    await exec(['sh', '-c', `${KEEP_LOGS}; keep_logs "$0"`, this.name], UP_TIMEOUT_MS)
    await this.#lab(['down'], UP_TIMEOUT_MS)
    if (this.#guard?.pid !== undefined) process.kill(-this.#guard.pid) // with what it waits by
    this.#guard = undefined
  }

  /** Returns once the daemon has exited or, after a start, once its API responds. */
  async daemon(node: string, what: DaemonAction): Promise<void> {
    if (what.endsWith('start')) this.#writeTimers(node)
    await this.#lab(['daemon', node, what], UP_TIMEOUT_MS)
  }

  /** Sets the node's port of the LAN switch, so that its eth1 stays up and loses its carrier. */
  async setCable(node: string, isPlugged: boolean): Promise<void> {
    const { code, stderr } = await exec(['nsenter', '--target', this.#initOf('')!, '--net', 'ip', 'link', 'set', 'dev', node,
      isPlugged ? 'up' : 'down'], DEADLINE_MS)
    if (code !== 0) throw new Error(`cannot set the switch port of ${node}: ${stderr}`)
  }

  /** Connects two hosts with a veth pair, whose ends are down. */
  async addCable(host: string, device: string, otherHost: string, otherDevice: string): Promise<void> {
    const { code, stderr } = await exec(['nsenter', '--target', this.#initOf(host)!, '--net', 'ip', 'link', 'add', 'name', device,
      'type', 'veth', 'peer', 'name', otherDevice, 'netns', this.#initOf(otherHost)!], DEADLINE_MS)
    if (code !== 0) throw new Error(`cannot connect ${host} to ${otherHost}: ${stderr}`)
  }

  /** The PIDs of the standby processes of a node, as the node counts them. */
  async standbys(node: string): Promise<number[]> {
    const pids = await this.sh(node, 'grep -slx tapmesh-standby /proc/[0-9]*/comm | cut -d/ -f3')
    return pids.split('\n').filter(pid => pid !== '').map(Number)
  }

  /** Runs a script while the daemon of `node` is paused, so that the daemon cannot repair a half-made change. */
  async shWithDaemonPaused(node: string, script: string): Promise<string> {
    return this.sh(node, `pid=$(cat /run/tapmesh/tapmesh.pid); trap 'kill -CONT "$pid"' EXIT; kill -STOP "$pid"
      until grep -q '^State:.T' "/proc/$pid/status"; do sleep 0.01; done
      ${script}`)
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
    return exec(this.words(where, command), 2 * DEADLINE_MS)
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

  /** The typed API client of a node. Use it instead of `tapmesh` unless the CLI is under test. */
  client(node: string): Client {
    return makeClient({ socketPath: this.path(node, SOCKET), timeoutMs: DEADLINE_MS })
  }

  /** The response to GET /v1/PATH. */
  async api<T>(node: string, path: string): Promise<T> {
    return await askJson(this.path(node, SOCKET), { method: 'GET', path: `/v1/${path}`, timeoutMs: DEADLINE_MS }) as T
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
  async createNetwork(name: string, nodes: readonly string[], options: Partial<NetworkCreate> = {}): Promise<void> {
    for (const node of nodes) await this.client(node).createNetwork({ name, ...options })
  }

  /** Starts a task. @param network "NAME" or "NAME,ip=ADDRESS" @returns its id */
  runTask(node: string, name: string, network: string, ...command: string[]): Promise<string> {
    return this.bareTask(node, name, network, { command })
  }

  /** A namespace without a process, unless `options` has a command. @returns its id */
  async bareTask(node: string, name: string, network: string, options: Partial<TaskRun> = {}): Promise<string> {
    const [which = '', address] = network.split(',ip=')
    return (await this.client(node).runTask({ name, networks: [{ network: which, address }], ...options })).id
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
