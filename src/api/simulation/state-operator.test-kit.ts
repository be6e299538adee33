// Random faults and commands for a StateCluster. A single fault is rarely enough to break the cluster state, so most
// moves combine several. The cluster skips the steps that would leave what the manual promises.
import { makeRandom, pick, type Random32 } from '../../base/prng.ts'
import { OBJECTS } from './clients.test-kit.ts'
import type { Kind } from './history.test-kit.ts'
import type { Host } from './host.test-kit.ts'
import { StateChecker } from './state-checker.test-kit.ts'
import { StateCluster, VOLUME } from './state-cluster.test-kit.ts'
import { VolumeChecker } from './volume-checker.test-kit.ts'

type Steps = Iterable<string>

export const STATE: Kind<StateCluster> = { Cluster: StateCluster, checkers: [StateChecker, VolumeChecker] }

const MOVES = Number(process.env['SIMULATION_MOVES'] ?? 6)
/** Each has its own allocating manager. */
const NETWORKS = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']
const ON_NETWORKS = NETWORKS.map(name => `--network ${name}`).join(' ')
const SETTLE = 'node1: !settle'
const HEAL = 'node1: !heal'
const FILES = ['cluster.db', 'cluster.db-wal', 'voter', 'has-peers']

export class StateOperator {
  readonly #cluster: StateCluster
  readonly #random: Random32
  /** For new names. */
  #count = 0

  constructor(cluster: StateCluster, seed: number) {
    this.#cluster = cluster
    this.#random = makeRandom(seed)
  }

  /** Each history favors other moves, which reaches states that an even mix rarely does. */
  *steps(): Steps {
    const weights = [[2, this.#partition], [2, this.#crash], [7, this.#forget], [2, this.#force], [3, this.#join],
      [2, this.#changeRole], [1, this.#slowDown], [1, this.#skew], [1, this.#deploy], [1, this.#backUp], [4,
      this.#cutPower]] as const
    const favored = weights.flatMap(([weight, move]) => Array<typeof move>(weight * this.#oneOf([1, 1, 3])).fill(move))
    yield* this.#setUp()
    for (let n = 0; n < MOVES; n += 1) {
      if (this.#chance(25)) yield* this.#oneOf([this.#slowDown, this.#skew, this.#backUp, this.#deploy]).call(this)
      yield* this.#oneOf(favored).call(this)
      if (n < MOVES - 1 && this.#cluster.period.hasVoters && this.#chance(30)) continue
      yield SETTLE
      if (n < MOVES - 1 && this.#managers.length < 3 && this.#chance(85)) yield* this.#promote()
    }
  }

  #oneOf<T>(choices: readonly T[]): T {
    return choices[pick(this.#random, Math.max(1, choices.length))]!
  }

  #chance(percent: number): boolean {
    return pick(this.#random, 100) < percent
  }

  #shuffled(hosts: readonly Host[]): Host[] {
    return hosts.map(host => ({ host, rank: this.#random() })).sort((a, b) => a.rank - b.rank).map(({ host }) => host)
  }

  /** When the cluster last settled; in random order. */
  get #managers(): Host[] {
    return this.#shuffled(this.#cluster.members.filter(host => this.#cluster.nodeOf(host)?.role === 'manager'))
  }

  get #workers(): Host[] {
    return this.#cluster.members.filter(host => this.#cluster.nodeOf(host)?.role === 'worker')
  }

  #manage(command: string): string {
    return `${(this.#cluster.period.writer ?? this.#managers[0]!).name}: ${command}`
  }

  #wait(...seconds: number[]): string {
    return `node1: !wait ${this.#oneOf(seconds)}`
  }

  #takeDown({ name }: Host): string {
    return `${name}: ${this.#oneOf(['!kill', '!kill', '!kill', '!power-off', '!stop'])}`
  }

  /** Cuts these hosts off from all others. A worker is on either side. */
  #isolate(...hosts: Host[]): Steps {
    const [first, ...others] = [...hosts, ...this.#workers.filter(() => this.#chance(30))].map(({ name }) => name)
    return [[`${first}: !isolate`, ...others].join(' ')]
  }

  /** Concurrent requests, mostly on one object; it waits for the last, unless `end` is "&". */
  *#write(hosts: readonly Host[] = this.#managers, end = ''): Steps {
    for (let left = this.#oneOf([1, 2, 4, 6]); left > 0; left -= 1) {
      const kind = this.#oneOf(['add', 'add', 'add', 'add', 'add', 'create', 'create', 'remove'])
      yield `${this.#oneOf(hosts).name}: !${kind} ${this.#chance(60) ? OBJECTS[0] : this.#oneOf(OBJECTS)} ${
        left > 1 ? '&' : end
      }`.trim()
    }
  }

  *#setUp(): Steps {
    // This backup knows of no other node.
    if (this.#chance(30)) yield* this.#backUp()
    for (const name of NETWORKS) yield `node1: network create ${name}`
    yield 'node2: !join manager'
    yield 'node3: !join manager'
    if (this.#chance(60)) yield `node4: !join ${this.#oneOf(['worker', 'worker', 'manager'])}`
    yield SETTLE
    if (this.#chance(50)) yield* this.#backUp()
    yield this.#manage(`service create -d --name db --mount src=${VOLUME},dst=/mnt/data ${ON_NETWORKS} -- sleep 600`)
    yield* this.#deploy()
    for (const object of OBJECTS) yield this.#manage(`!create ${object}`)
    yield this.#wait(6)
    yield SETTLE
    yield* this.#backUp()
  }

  *#deploy(): Steps {
    const [old] = this.#cluster.view.services.filter(({ name }) => name.startsWith('web'))
    if (old !== undefined && this.#chance(60)) yield this.#manage(`service rm ${old.name}`)
    yield this.#manage(`service create -d --name web${this.#count += 1} --replicas 2 ${ON_NETWORKS} -- sleep 600`)
  }

  *#backUp(): Steps {
    for (const { name } of this.#cluster.members.filter(() => this.#chance(70))) {
      yield `${name}: ${this.#oneOf(['backup', '!tar'])} ${name}-${this.#count += 1}.tar.gz`
    }
  }

  *#promote(): Steps {
    for (const { name } of this.#shuffled(this.#workers).slice(0, 3 - this.#managers.length)) {
      yield this.#manage(`node promote ${name}`)
    }
    yield SETTLE
  }

  *#partition(): Steps {
    const [one, other = one] = this.#managers
    yield* this.#write(this.#managers, '&')
    yield this.#wait(0, 0.02, 0.05, 0.1)
    yield* this.#chance(25) ? [`${one!.name}: !cut ${other!.name}`] : this.#isolate(one!)
    yield* this.#write()
    yield this.#wait(1, 10, 20)
    if (this.#chance(40)) yield* this.#deploy()
    yield* this.#write()
    if (this.#chance(50)) yield HEAL
  }

  /** In the middle of changes. */
  *#crash(): Steps {
    const hosts = this.#shuffled(this.#cluster.members).slice(0, this.#oneOf([1, 1, 2, 4]))
    yield* this.#write(this.#managers, '&')
    yield this.#wait(0, 0.02, 0.05, 0.1, 0.2)
    for (const host of hosts) yield this.#takeDown(host)
    yield* this.#write()
    for (const { name } of this.#shuffled(hosts)) yield `${name}: !start`
    yield* this.#write()
  }

  /**
   * A manager with a slow disk loses power just after a change that needed its vote was acknowledged. Then it forms a
   * majority with a manager that has missed the change.
   */
  *#cutPower(): Steps {
    const [victim, witness = victim!, ...others] = this.#managers
    yield* this.#isolate(witness)
    yield `${victim!.name}: !slow-disk ${this.#oneOf([0.3, 1, 1])}`
    const writer = this.#oneOf([victim!, ...others, ...others])
    // One of the two is a change, whether or not the object exists.
    const change = ({ name }: Host): Steps => [`${name}: !create ${OBJECTS[0]}`, `${name}: !add ${OBJECTS[0]}`]
    yield* change(writer)
    yield `${victim!.name}: !power-off`
    yield* this.#isolate(victim!, witness, ...others.slice(1))
    yield `${victim!.name}: !start`
    yield this.#wait(3, 8)
    yield* change(witness)
  }

  *#harm(host: Host): Steps {
    const { backups } = this.#cluster
    const archive = this.#oneOf([...backups.keys()].filter(name => backups.get(name) === host.id))
    const some = FILES.filter(() => this.#chance(50))
    const restore = `${this.#oneOf(['restore', '!untar'])} ${archive}`
    yield* this.#oneOf([
      ['!delete cluster.db-wal'],
      ['!delete cluster.db-wal'],
      [`!damage cluster.db-wal ${this.#oneOf([0, 1, 50, 80, 90, 95, 99])}`],
      [`!damage ${this.#oneOf(FILES)} ${pick(this.#random, 100)}`],
      [`!delete ${FILES.join(' ')}`],
      [`!delete ${FILES.join(' ')}`],
      [`!delete ${some.join(' ')}`.trim()],
      ...archive === undefined ? [] : [[restore], [`!delete ${some.join(' ')}`.trim(), restore]],
    ]).map(step => `${host.name}: ${step}`)
  }

  /**
   * A node loses what it has stored, and often returns to a manager that has missed the same changes, or to no running
   * node.
   */
  *#forget(): Steps {
    const [first, witness = first!, ...others] = this.#managers
    const victim = this.#chance(15) ? this.#oneOf(this.#cluster.members) : first!
    if (this.#chance(75)) yield `${victim.name}: !checkpoint`
    if (this.#chance(75)) yield* this.#isolate(witness)
    yield* this.#write([first!, ...others])
    const victims = this.#chance(15) ? [victim, witness] : [victim]
    for (const host of victims) yield this.#takeDown(host)
    for (const host of victims) yield* this.#harm(host)
    const side = this.#oneOf([[victim, witness], [victim, witness], [victim, witness], [victim], [victim], []])
    yield* side.length > 0 ? this.#isolate(...side) : [HEAL]
    for (const { name } of victims) yield `${name}: !start`
    yield this.#wait(0, 3, 8, 15)
    if (this.#chance(30))
      yield `${victim.name}: ${this.#oneOf(['volume prune --all', 'system prune --all --volumes'])} --force`
    yield* this.#write([victim, witness])
    // Only a node that misses the object would accept the first, and only one that has it the second.
    yield* [`${victim.name}: !create ${OBJECTS[0]}`, `${witness.name}: !add ${OBJECTS[0]}`]
    if (this.#chance(50)) yield* this.#write()
  }

  /** The other managers are down or only cut off, and often go on by themselves. */
  *#force(): Steps {
    const [survivor, ...lost] = this.#managers
    if (lost.length === 0) return
    yield* this.#write()
    if (this.#chance(50)) yield* this.#isolate(survivor!)
    else for (const host of lost) yield this.#takeDown(host)
    if (this.#chance(30)) yield* this.#write(lost)
    yield this.#wait(10)
    yield `${survivor!.name}: !force`
    yield* this.#write([survivor!])
    if (this.#chance(25) || !this.#cluster.period.isForced) return
    yield* this.#isolate(survivor!)
    for (const { name } of lost) yield `${name}: !start`
    yield this.#wait(3, 8)
    yield* this.#write(lost)
    const { name } = this.#oneOf(lost)
    if (this.#chance(50)) yield `${name}: service rm db`
    if (this.#chance(15)) yield `${name}: node demote ${survivor!.name}`
    if (this.#chance(30)) yield* this.#write([survivor!])
    yield this.#wait(0, 3)
  }

  /** A node is removed first if all hosts are members. */
  *#join(): Steps {
    const cluster = this.#cluster
    if (!cluster.isWhole) yield SETTLE
    if (cluster.members.length === cluster.hosts.length) {
      const host = this.#oneOf([...cluster.hosts, ...this.#workers])
      if (this.#chance(30)) yield `${host.name}: leave --force`
      else {
        if (this.#chance(60)) yield this.#takeDown(host)
        yield `${(this.#managers.find(one => one !== host) ?? host).name}: node rm --force ${host.name}`
      }
      yield* this.#write()
      yield SETTLE
    }
    for (const { name } of cluster.hosts.filter(({ id }) => id === '')) {
      if (this.#chance(80)) yield `${name}: !lose-gossip ${this.#oneOf([3, 6, 8, 12])}`
      yield* this.#write(this.#managers, '&')
      yield `${name}: !join ${this.#oneOf(['manager', 'manager', 'manager', 'worker'])}`
      yield this.#wait(3, 10)
      yield* this.#write(cluster.members)
    }
  }

  *#changeRole(): Steps {
    const host = this.#oneOf(this.#cluster.members)
    if (this.#chance(30)) yield* this.#isolate(this.#oneOf(this.#cluster.members))
    yield* this.#write(this.#managers, '&')
    yield this.#manage(`node ${this.#workers.includes(host) ? 'promote' : 'demote'} ${host.name}`)
    if (this.#chance(30)) yield this.#takeDown(this.#oneOf(this.#cluster.members))
    yield* this.#write(this.#cluster.members)
  }

  *#slowDown(): Steps {
    for (const { name } of this.#managers.slice(0, this.#oneOf([1, 4]))) {
      yield `${name}: !slow-disk ${this.#oneOf([0.05, 0.3, 1, 3])}`
    }
    yield* this.#write()
  }

  *#skew(): Steps {
    yield `${this.#oneOf(this.#cluster.members).name}: !skew ${this.#oneOf([-3600, -25, -25, -2, 2, 25, 25, 3600])}`
    yield* this.#write()
  }
}
