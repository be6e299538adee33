// The nodes of a lab as one cluster: what runs on them, and the faults that bench/cluster causes.
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeCall } from '../../src/api/http-client.ts'
import { descends, readOrEmpty, takeSnapshot } from '../common/cpu.ts'
import type { Lab } from '../orchestration/lab.ts'
import { Quota } from './quota.ts'

const CALL_TIMEOUT_MS = 60_000
/** The switch that partitioned nodes are moved to. */
const ISLAND = 'island'

export class Cluster {
  readonly nodes: readonly string[]
  readonly #lab: Lab
  readonly #tree: string
  #quota: Quota | undefined

  constructor(lab: Lab, size: number, tree: string) {
    this.nodes = Array.from({ length: size }, (_, n) => `node${n + 1}`)
    this.#lab = lab
    this.#tree = tree
  }

  /** Calls the API of node1. */
  get call(): ReturnType<typeof makeCall> {
    return makeCall(`/proc/${this.#lab.pidOf('node1')}/root/run/tapmesh/tapmesh.sock`, CALL_TIMEOUT_MS)
  }

  /** The processes from which all those of the nodes descend. */
  rootsOf(nodes: readonly string[]): number[] {
    return nodes.map(node => this.#lab.pidOf(node))
  }

  async form(): Promise<void> {
    await this.#lab.script(['up', '--nodes', String(this.nodes.length), '--bare', '--no-daemon'])
    await this.#lab.link('add', 'name', ISLAND, 'up', 'type', 'bridge', 'mcast_snooping', '0')
    await this.#startDaemons('none')
    // The lab of an older tree would make all nodes managers.
    await this.#lab.script(['up', '--bare'])
  }

  async close(): Promise<void> {
    await this.#lab.script(['down'])
    this.#quota?.remove()
    this.#quota = undefined
  }

  /** All daemons together get only so many cores during this time. */
  async starve(cores: number, durationMs: number): Promise<void> {
    this.#quota = new Quota(this.#processes(this.nodes, line => line.includes('\0daemon\0--config\0')))
    this.#quota.set(cores)
    await sleep(durationMs)
    this.#quota.set(availableParallelism())
  }

  async killAndStartDaemons(): Promise<void> {
    await Promise.all(this.nodes.map(node => this.#lab.script(['daemon', node, 'kill'])))
    await this.#startDaemons('cluster')
  }

  async partition(nodes: readonly string[]): Promise<void> {
    for (const node of nodes) await this.#lab.link('set', 'dev', node, 'master', ISLAND)
  }

  async heal(nodes: readonly string[]): Promise<void> {
    for (const node of nodes) await this.#lab.link('set', 'dev', node, 'master', 'lan')
  }

  /** How many processes on these nodes run one of the commands. */
  running(commands: readonly (readonly string[])[], nodes = this.nodes): number {
    const wanted = commands.map(command => `${command.join('\0')}\0`)
    return this.#processes(nodes, line => wanted.includes(line)).length
  }

  /** Of all nodes, since the lab was created. */
  starts(): number {
    return this.nodes.reduce((sum, node) => sum + this.#lab.logOf(node).split('"task started"').length - 1, 0)
  }

  sentBytes(node: string): number {
    const devices = readFileSync(`/proc/${this.#lab.pidOf(node)}/net/dev`, 'utf8')
    return Number(/eth1:(?:\s*\d+){8}\s+(\d+)/.exec(devices)![1])
  }

  #processes(nodes: readonly string[], matches: (commandLine: string) => boolean): number[] {
    const snapshot = takeSnapshot()
    const roots = this.rootsOf(nodes)
    return [...snapshot.processes.keys()].filter(pid =>
      descends(snapshot, pid, ancestor => roots.includes(ancestor)) && matches(readOrEmpty(`/proc/${pid}/cmdline`))
    )
  }

  #startDaemons(peers: 'none' | 'cluster'): Promise<void> {
    return this.#lab.script(['up', '--bare', '--peers', peers], this.#tree)
  }
}
