// Random histories for an AbsenceCluster. In each move some nodes go away, the others go on for a while, and the nodes
// return in any order.
import { makeRandom, pick, type Random32 } from '../../base/prng.ts'
import { AbsenceChecker } from './absence-checker.test-kit.ts'
import { AbsenceCluster, VALUE_FILE } from './absence-cluster.test-kit.ts'
import type { Kind } from './history.test-kit.ts'
import type { Host } from './host.test-kit.ts'
import { StateChecker } from './state-checker.test-kit.ts'
import { VOLUME } from './state-cluster.test-kit.ts'
import { VolumeChecker } from './volume-checker.test-kit.ts'

type Steps = Iterable<string>

export const ABSENCE: Kind<AbsenceCluster> = { Cluster: AbsenceCluster,
  checkers: [AbsenceChecker, StateChecker, VolumeChecker] }

const MOVES = Number(process.env['SIMULATION_MOVES'] ?? 2)
const PROGRESS = 'node1: !progress'
const SETTLE = 'node1: !settle'
const HEAL = 'node1: !heal'
/** The roles of the nodes that join node1. */
const SHAPES = [['worker', 'worker'], ['manager', 'manager'], ['manager', 'manager', 'worker'],
  ['manager', 'manager', 'worker'], ['manager', 'manager', 'worker', 'worker'], ['manager', 'manager', 'manager',
  'manager']]

export class AbsenceOperator {
  readonly #cluster: AbsenceCluster
  readonly #random: Random32
  /** Of the application's objects. */
  #version = 0

  constructor(cluster: AbsenceCluster, seed: number) {
    this.#cluster = cluster
    this.#random = makeRandom(seed)
  }

  *steps(): Steps {
    for (const step of this.#history()) if (this.#cluster.isPossible(step)) yield step
  }

  *#history(): Steps {
    const events = [[80, this.#pass], [40, this.#deploy], [35, this.#remove], [40, this.#replaceManagers], [15,
      this.#join],
      [25, this.#changeAddresses], [15, this.#shutDown]] as const
    yield* this.#setUp()
    for (let left = MOVES; left > 0; left -= 1) {
      yield* this.#goAway()
      for (const [percent, event] of this.#shuffled(events)) if (this.#chance(percent)) yield* event.call(this)
      yield* this.#return()
      if (left > 1 && this.#cluster.working.length > 0 && this.#chance(30)) continue
      yield SETTLE
      if (left > 1 && this.#cluster.members.length < 4) yield* this.#join()
    }
  }

  #oneOf<T>(choices: readonly T[]): T {
    return choices[pick(this.#random, Math.max(1, choices.length))]!
  }

  #chance(percent: number): boolean {
    return pick(this.#random, 100) < percent
  }

  #shuffled<T>(items: readonly T[]): T[] {
    return items.map(item => ({ item, rank: this.#random() })).sort((a, b) => a.rank - b.rank).map(({ item }) => item)
  }

  /** Those that take commands, in random order. */
  get #managers(): Host[] {
    return this.#shuffled(this.#cluster.working.filter(host => this.#cluster.isManager(host)))
  }

  #changeNode(verb: string, target: Host): Steps {
    return this.#managers.filter(host => host !== target).slice(0, 1).map(({ name }) =>
      `${name}: node ${verb} ${target.name}`
    )
  }

  #takeDown({ name }: Host): string {
    return `${name}: ${this.#oneOf(['!power-off', '!kill', '!stop'])}`
  }

  *#setUp(): Steps {
    for (const [n, role] of this.#oneOf(SHAPES).entries()) yield `node${n + 2}: !join ${role}`
    for (const { name } of this.#cluster.hosts) yield `${name}: !drift ${pick(this.#random, 30) / 10}`
    yield 'node1: network create data'
    yield `node1: secret create password ${VALUE_FILE}`
    yield `node1: service create -d --name db --network data --secret password --mount src=${VOLUME},dst=/mnt/data -- sleep 600`
    yield* this.#deploy()
    yield SETTLE
    // Nodes that have run for less than a day are treated differently.
    if (this.#chance(80)) yield* ['node1: !pass 25 hours', PROGRESS]
  }

  /** Mostly a majority of the managers stays. */
  *#goAway(): Steps {
    const cluster = this.#cluster
    const managers = this.#shuffled(cluster.members.filter(host => cluster.isManager(host)))
    const staying = this.#chance(85) ? managers.slice(0, Math.floor(managers.length / 2) + 1) : []
    const away = this.#shuffled(cluster.members.filter(host => !staying.includes(host))).slice(0,
      this.#oneOf([1, 2, 2, 2, 3]))
    const isolated = away.slice(0, this.#oneOf([0, 0, 1, 2, 3]))
    const [first, ...others] = isolated.map(({ name }) => name)
    if (first !== undefined) yield [`${first}: !isolate`, ...others].join(' ')
    for (const host of away.slice(isolated.length)) yield this.#takeDown(host)
    yield PROGRESS
  }

  /** Removed hosts return too. Sometimes a node that has stayed goes first, so that the majority needs one that returns. */
  *#return(): Steps {
    const { hosts, working } = this.#cluster
    const steps = this.#shuffled([HEAL, ...hosts.filter(({ isUp }) => !isUp).map(({ name }) => `${name}: !start`)])
    // Long enough for replaced keys to be forgotten.
    if (this.#chance(70)) yield* ['node1: !pass 1 hours', PROGRESS]
    if (working.length > 0 && this.#chance(30)) yield this.#takeDown(this.#oneOf(working))
    for (const step of steps) {
      yield step
      if (this.#cluster.working.length === 0 && (step === steps.at(-1) || this.#chance(60))) yield PROGRESS
    }
  }

  /** Certificates last for 90 days, and the revocation of a worker for 97. */
  *#pass(): Steps {
    const time = this.#chance(5) ? '100 days' : this.#oneOf(['13 hours', '25 hours', '25 hours', '3 days', '8 days'])
    yield `node1: !pass ${time}${this.#chance(60) ? ' lossy' : ''}`
    yield PROGRESS
  }

  /** All hosts are off. */
  *#shutDown(): Steps {
    const hosts = this.#cluster.hosts.filter(({ isUp }) => isUp)
    for (const { name } of hosts) yield `${name}: !power-off`
    yield `node1: !pass ${this.#oneOf([2, 70, 100, 400])} days`
    for (const { name } of this.#shuffled(hosts)) yield `${name}: !start`
    yield PROGRESS
  }

  /** Replaces one object of each kind. */
  *#deploy(): Steps {
    const [manager] = this.#managers
    if (manager === undefined) return
    const [old, next] = [this.#version, this.#version += 1]
    yield* [
      `network create net${next}`,
      `secret create key${next} ${VALUE_FILE}`,
      `config create conf${next} ${VALUE_FILE}`,
      `service create -d --name app${next} --mode global --network data --secret key${next} -- sleep 600`,
      ...old === 0 ? []
        : [`service rm app${old}`, `network rm net${old}`, `config rm conf${old}`, `secret rm key${old}`],
    ].map(command => `${manager.name}: ${command}`)
    yield PROGRESS
  }

  /** A node that is away, or a worker. */
  *#remove(): Steps {
    const managers = this.#managers
    const [target] = this.#shuffled(this.#cluster.members.filter(host => !managers.includes(host)))
    if (target !== undefined) yield* this.#changeNode('rm --force', target)
  }

  *#join(role = this.#oneOf(['manager', 'worker'])): Steps {
    const [host] = this.#shuffled(this.#cluster.hosts.filter(({ id }) => id === ''))
    if (host === undefined) return
    if (!host.isUp) yield* [`${host.name}: !start`, PROGRESS]
    yield `${host.name}: !join ${role}`
  }

  /** Often all that the absent nodes could ask. */
  *#replaceManagers(): Steps {
    for (const old of this.#managers.slice(0, this.#oneOf([1, 2]))) yield* this.#replaceManager(old)
  }

  *#replaceManager(old: Host): Steps {
    const managers = this.#managers
    const [worker] = this.#cluster.working.filter(host => !managers.includes(host))
    yield* worker === undefined ? this.#join('manager') : this.#changeNode('promote', worker)
    if (this.#managers.length <= managers.length) return
    yield* this.#changeNode('demote', old)
    if (this.#chance(25)) return
    yield* [this.#takeDown(old), PROGRESS]
    yield* this.#changeNode('rm --force', old)
  }

  *#changeAddresses(): Steps {
    const hosts = this.#shuffled(this.#cluster.members).slice(0, this.#oneOf([1, 2, 5]))
    const running = hosts.filter(({ isUp }) => isUp)
    for (const host of running) yield this.#takeDown(host)
    for (const { name } of hosts) yield `${name}: !new-address`
    for (const { name } of running) yield `${name}: !start`
    yield PROGRESS
  }
}
