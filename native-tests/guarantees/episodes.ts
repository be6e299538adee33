// Seeded episodes: a few overlapping faults, and then their repair.
import { setTimeout as pause } from 'node:timers/promises'
import { pick, type Random32 } from '../../src/base/prng.ts'
import { untilWhole } from '../harness/cluster.ts'
import type { Lab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'
import type { FaultyHosts } from './faulty-hosts.ts'
import type { TaskRecorder } from './task-recorder.ts'

export const MANAGERS = 3
const FAULTS_MAX = 3
/** After a fault: within one change, within failure detection, or until tasks have moved. */
const GAPS_MS = [100, 2000, 2000, 5000, 12_000]
const CALM_MS = [500, 2000, 6000]
const CLOCK_STEPS_MS = [20_000, -20_000, 90_000, -90_000]

export type Event = Readonly<{ atMs: number; fault: string; nodes: readonly string[] }>

/** `nodes` are all nodes in a random order, and the first one is up. */
type Fault = (nodes: readonly [string, string, ...string[]]) => unknown

export class Episodes {
  readonly events: Event[] = []
  readonly #lab: Lab
  readonly #hosts: FaultyHosts
  readonly #random: Random32
  readonly #faults: Readonly<Record<string, Fault>>
  /** Faults that have not happened in this round. Each round has them all, so even a short run has many kinds. */
  #deck: string[] = []
  /** When the cluster last settled. */
  #voters: readonly string[] = []
  #hasLostState = false
  #roleChange: Promise<unknown> | null = null

  constructor(lab: Lab, hosts: FaultyHosts, tasks: TaskRecorder, random: Random32) {
    this.#lab = lab
    this.#hosts = hosts
    this.#random = random
    this.#faults = {
      'one node is cut off': ([one, ...others]) => hosts.split([one], others),
      'two nodes are cut off': ([one, two, ...others]) => hosts.split([one, two], others),
      'a node cannot send': ([one, ...others]) => hosts.cut([one], others),
      'a node cannot receive': ([one, ...others]) => hosts.cut(others, [one]),
      'one node bridges two sides': ([, ...others]) => hosts.split(others.slice(0, 2), others.slice(2)),
      'a node reaches only one other': ([one, , ...others]) => hosts.split([one], others),
      'a daemon is killed': ([one]) => hosts.kill(one),
      'a daemon is killed and starts again': ([one]) => hosts.kill(one).then(() => hosts.start(one)),
      'a node loses power': ([one]) => hosts.kill(one).then(() => tasks.fail(one)),
      'a daemon is paused': ([one]) => hosts.pause(one),
      'the tasks of a node fail': ([one]) => tasks.fail(one),
      'a clock steps': ([one]) => hosts.stepClock(one, this.#oneOf(CLOCK_STEPS_MS)),
      'cluster.db is lost': ([one]) => this.#loseState(() => hosts.loseTables(one)),
      'a backup is restored': ([one]) => this.#loseState(() => hosts.restore(one)),
      'a role changes': nodes => this.#changeRole(nodes),
    }
  }

  get hasHadEveryFault(): boolean {
    return Object.keys(this.#faults).every(name => this.events.some(({ fault }) => fault === name))
  }

  async run(): Promise<void> {
    for (let left = 1 + pick(this.#random, FAULTS_MAX); left > 0; left -= 1) {
      if (this.#deck.length === 0) this.#deck = this.#shuffled(Object.keys(this.#faults))
      const fault = this.#deck.at(-1)!
      // A second loss could take the votes of a majority, and a second demotion could leave two voters.
      if (/cluster\.db|backup/.test(fault) ? this.#hasLostState : /role/.test(fault) && this.#roleChange !== null) break
      this.#deck.pop()
      const one = this.#oneOf(this.#hosts.up)
      const [two, ...others] = this.#shuffled(this.#lab.nodes.filter(node => node !== one))
      this.#note(fault, [one, two!, ...others])
      await this.#faults[fault]!([one, two!, ...others])
      await pause(this.#oneOf(GAPS_MS))
    }
    this.#note('repair')
    await this.#hosts.repair()
    if (this.#hasLostState || this.#roleChange !== null) {
      await this.settle()
      const node = this.#oneOf(this.#lab.nodes)
      this.#note('backup', [node])
      await this.#hosts.backUp(node)
    }
    await pause(this.#oneOf(CALM_MS))
  }

  /** Waits until all nodes agree on the voters, and each voter has made a change, which shows that its vote counts. */
  async settle(): Promise<void> {
    const lab = this.#lab
    await this.#roleChange
    await untilWhole(lab)
    let problem = ''
    const look = async (): Promise<string[]> => {
      const views = await Promise.all(lab.nodes.map(async node => (await lab.client(node).cluster())!))
      const managers = views.filter(({ role }) => role === 'manager').map(({ nodeName }) => nodeName)
      for (const node of managers) await lab.client(node).updateNode(node, { labelsAdd: { settled: `${Date.now()}` } })
      for (const node of managers) {
        const { voters } = (await lab.client(node).cluster())!
        if (String(voters) !== String(managers)) throw new Error(`${node} has the voters ${voters}, not ${managers}`)
      }
      const pending = (await lab.client(managers[0]!).nodes()).find(({ pendingRole }) => pendingRole !== undefined)
      if (pending !== undefined) throw new Error(`${pending.name} has not become a ${pending.pendingRole}`)
      return managers
    }
    this.#voters = await until('the cluster recovers', () => look().catch(error => void (problem = String(error))))
      .catch((error: Error) => Promise.reject(new Error(`${error.message}: ${problem}`)))
    this.#hasLostState = false
    this.#roleChange = null
    this.#note('settled', this.#voters)
  }

  #loseState(lose: () => Promise<void>): Promise<void> {
    this.#hasLostState = true
    return lose()
  }

  /** Promotes a fourth manager, or demotes one of four. The faults go on meanwhile, so it may fail. */
  #changeRole(nodes: readonly string[]): void {
    const isDemotion = this.#voters.length > MANAGERS
    const target = nodes.find(node => this.#voters.includes(node) === isDemotion)!
    const role = isDemotion ? 'worker' : 'manager'
    this.#roleChange = this.#lab.client(this.#oneOf(this.#voters)).updateNode(target, { role }).then(
      () => this.#note(`became a ${role}`, [target]),
      () => this.#note(`may not have become a ${role}`, [target]),
    )
  }

  #note(fault: string, nodes: readonly string[] = []): void {
    this.events.push({ atMs: performance.now(), fault, nodes })
  }

  #oneOf<T>(all: readonly T[]): T {
    return all[pick(this.#random, all.length)]!
  }

  #shuffled<T>(all: readonly T[]): T[] {
    return all.map(item => ({ item, rank: this.#random() })).sort((a, b) => a.rank - b.rank).map(({ item }) => item)
  }
}
