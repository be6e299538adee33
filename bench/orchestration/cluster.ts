// A cluster of three managers. Swarm and tapmesh get the same commands, from the same docker CLI.
import { setTimeout as sleep } from 'node:timers/promises'
import { askJson } from '../../src/api/http-client.ts'
import { descends, takeSnapshot } from '../common/cpu.ts'
import { BenchError } from '../common/error.ts'
import { type Memory, memoryOf, programName } from '../common/memory.ts'
import { type Lab, run } from './lab.ts'
import { MANY_REPLICAS, REPLICAS, type Subject, UPDATE_PARALLELISM } from './report.ts'

type Task = Readonly<{ NodeID: string; Status: { State: string }; Spec: { ContainerSpec: { Env?: string[] } } }>
type Node = Readonly<{
  ID: string
  Description: { Hostname: string }
  Status: { State: string }
  ManagerStatus?: { Leader?: boolean; Reachability: string }
}>

const REPOSITORY = 'localhost/whoami'
const SOCKETS = { swarm: '/run/docker.sock', tapmesh: '/run/tapmesh/docker.sock' }
const NODES = { swarm: ['node1', 'node2', 'node3'], tapmesh: ['node4', 'node5', 'node6'] }
/** As the docker CLI polls while it waits for a service. */
const POLL_MS = 200
const TIMEOUT_MS = 300_000
/** The tasks' own program, and what keeps a lab host alive. */
const UNCOUNTED = ['httpd', 'sleep']

export class Cluster {
  readonly subject: Subject
  readonly #nodes: readonly string[]
  readonly #lab: Lab
  readonly #engine: string
  #tag = 0

  /** @param engine the directory of Docker Engine */
  constructor(subject: Subject, lab: Lab, engine: string) {
    this.subject = subject
    this.#nodes = NODES[subject]
    this.#lab = lab
    this.#engine = engine
  }

  /** The processes from which all those of the nodes descend. */
  get roots(): number[] {
    return this.#nodes.map(node => this.#lab.pidOf(node))
  }

  /** @param tree of tapmesh */
  async form(tree: string): Promise<void> {
    for (const node of this.#nodes) {
      if (this.subject === 'swarm') await this.#lab.script(['swarm', 'start', node])
      else await this.#lab.script(['daemon', node, 'start'], tree)
    }
    await this.#docker(['swarm', 'init', '--advertise-addr', 'eth1'])
    const join = /swarm join --token .*/.exec(await this.#docker(['swarm', 'join-token', 'manager']))![0].split(' ')
    for (const node of this.#nodes.slice(1)) await this.#docker(join, node)
    await this.#docker(['network', 'create', '--driver', 'overlay', 'bench'])
    await this.#untilEmpty()
  }

  async version(): Promise<string> {
    return (await this.#get<{ Version: string }>('version')).Version.replace(/\+.*/, '')
  }

  /** Gives every node an image that it has not run yet, for the following starts. */
  async importImage(): Promise<void> {
    const changes = ['CMD ["httpd", "-f", "-h", "/www"]', 'STOPSIGNAL SIGKILL', `ENV TAG=${++this.#tag}`]
    for (const node of this.#nodes) {
      await this.#docker(['import', ...changes.flatMap(change => ['--change', change]), `${this.#engine}/whoami.tar`,
        `${REPOSITORY}:${this.#tag}`], node)
    }
  }

  async start(): Promise<void> {
    await this.#docker(['service', 'create', '--detach', '--no-resolve-image', '--name', 'web', '--network', 'bench',
      '--replicas', String(REPLICAS), '--update-parallelism', String(UPDATE_PARALLELISM), `${REPOSITORY}:${this.#tag}`])
    await this.#untilRunning('the start', () => true)
  }

  async update(): Promise<void> {
    await this.#docker(['service', 'update', '--detach', '--no-resolve-image', '--env-add', 'NEW=1', 'web'])
    await this.#untilRunning('the update', task => task.Spec.ContainerSpec.Env?.includes('NEW=1') === true)
  }

  async scaleUp(): Promise<void> {
    await this.#docker(['service', 'scale', '--detach', `web=${MANY_REPLICAS}`])
    await this.#untilRunning('the scaling', () => true, MANY_REPLICAS)
  }

  async remove(): Promise<void> {
    await this.#docker(['service', 'rm', 'web'])
    await this.#untilEmpty()
  }

  /** A node with tasks that is neither the leader nor the one that the benchmark polls. */
  async victim(): Promise<Node> {
    const tasks = await this.#tasks()
    const victim = (await this.#get<Node[]>('nodes')).find(({ Description, ID, ManagerStatus }) =>
      ManagerStatus?.Leader !== true && Description.Hostname !== this.#nodes[0]
      && tasks.some(task => task.NodeID === ID)
    )
    if (victim === undefined) throw new BenchError(`${this.subject}: no node that could fail has a task`)
    return victim
  }

  async failOver({ Description, ID }: Node): Promise<void> {
    await this.#lab.setCable(Description.Hostname, 'down')
    await this.#untilRunning('the failover', task => task.NodeID !== ID)
  }

  /** Reconnects the node, and removes the service. */
  async reset({ Description }: Node): Promise<void> {
    await this.#lab.setCable(Description.Hostname, 'up')
    await this.remove()
  }

  /** The mean of the nodes. */
  memory(): Memory {
    const snapshot = takeSnapshot()
    const nodes = this.roots.map(root =>
      memoryOf(
        [...snapshot.processes.keys()].filter(pid =>
          pid !== root && descends(snapshot, pid, ancestor => ancestor === root)
          && !UNCOUNTED.includes(programName(pid))
        ),
      )
    )
    const mean = (key: keyof Memory) => nodes.reduce((sum, node) => sum + node[key], 0) / nodes.length
    return { privateBytes: mean('privateBytes'), fileBytes: mean('fileBytes') }
  }

  #tasks(): Promise<Task[]> {
    return this.#get(`tasks?filters=${encodeURIComponent('{"desired-state":["running"]}')}`)
  }

  #untilRunning(what: string, counts: (task: Task) => boolean, replicas = REPLICAS): Promise<void> {
    return this.#until(what,
      async () =>
        (await this.#tasks()).filter(task => task.Status.State === 'running' && counts(task)).length === replicas)
  }

  #untilEmpty(): Promise<void> {
    return this.#until('the wait for three ready managers without containers', async () => {
      const ready = (await this.#get<Node[]>('nodes'))
        .filter(node => node.Status.State === 'ready' && node.ManagerStatus?.Reachability === 'reachable')
      const containers = await Promise.all(this.#nodes.map(node => this.#get<unknown[]>('containers/json?all=1', node)))
      return ready.length === this.#nodes.length && containers.flat().length === 0
    })
  }

  /** A request can fail while Swarm elects a leader. */
  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    const deadlineMs = performance.now() + TIMEOUT_MS
    let cause = ''
    while (!await holds().catch((error: Error) => void (cause = `; last error: ${error.message}`))) {
      if (performance.now() > deadlineMs) {
        throw new BenchError(`${this.subject}: ${what} did not end within ${TIMEOUT_MS / 1000} s${cause}`)
      }
      await sleep(POLL_MS)
    }
  }

  #socketOf(node = this.#nodes[0]!): string {
    return `/proc/${this.#lab.pidOf(node)}/root${SOCKETS[this.subject]}`
  }

  #docker(words: readonly string[], node?: string): Promise<string> {
    return run([`${this.#engine}/usr/bin/docker`, '--host', `unix://${this.#socketOf(node)}`, ...words])
  }

  async #get<T>(path: string, node?: string): Promise<T> {
    return await askJson(this.#socketOf(node), { method: 'GET', path: `/v1.44/${path}`, timeoutMs: TIMEOUT_MS }) as T
  }
}
