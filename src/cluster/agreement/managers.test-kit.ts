// Managers in virtual time: the real agreement on the real tables, with simulated connections, disks and clocks.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { sleep } from '../../base/clock.ts'
import { NotManagerError } from '../../base/errors.ts'
import { makeRandom } from '../../base/prng.ts'
import { QUIET_NETWORK, SPECS, World } from '../tables/simulation.test-kit.ts'
import { Agreement } from './agreement.ts'
import { BackgroundWrites } from './background.ts'
import { compareBallots, emptyVotes, replyShape, requestShape } from './messages.ts'
import { DismissedError, UnreachableError } from './parts.ts'
import { AgreedRows } from './rows.ts'

/** As in the daemon, a silent connection fails after this. */
const SILENCE_MS = 4000
const PENDING_MS = 400
const STEP_MS = 4
const CANCELED = Symbol('canceled')

const parsed = new WeakMap()

export const writeOf = (key, value) => ({
  table: SPECS,
  key,
  value: value === null ? null : Buffer.from(JSON.stringify(value)),
})

export class Manager {
  /** What survives a crash besides the rows: the votes, and the record that it voted. */
  votes = null
  wasVoter = false
  agreement = null
  counters = { entries: 0, forwarded: 0, ballots: 0 }
  /** How long a vote takes to reach the disk. */
  syncMs = 0
  /** For each save that is not synced yet, what was stored before it. */
  #unsynced = []

  constructor(cluster, node) {
    this.cluster = cluster
    this.node = node
    this.id = node.id
  }

  get isUp() {
    return this.node.tables !== null
  }

  read(key) {
    const value = this.node.tables.get(SPECS, key)?.value
    if (value == null) return null
    if (!parsed.has(value)) parsed.set(value, JSON.parse(Buffer.from(value).toString()))
    return parsed.get(value)
  }

  roleOf(id, writes = []) {
    const written = writes.findLast(({ key }) => key === `role/${id}`)
    return written === undefined
      ? this.read(`role/${id}`) ?? this.cluster.firstRoles.get(id)
      : JSON.parse(written.value.toString())
  }

  start() {
    const { cluster, cluster: { world }, id, node } = this
    world.start(node)
    // A start syncs the database, because it writes rows.
    this.#unsynced = []
    const { life, tables } = node
    const alive = run => (...values) => {
      if (node.life !== life) throw new Error('killed')
      return run(...values)
    }
    const later = run => () => {
      if (node.life !== life) return
      if (node.isPaused) node.inbox.push(later(run))
      else cluster.hasActed = run() !== CANCELED || cluster.hasActed
    }
    const clock = {
      nowMs: () => world.nowMs,
      after: (ms, run) => {
        let isCanceled = false
        world.at(world.nowMs + ms, later(() => isCanceled ? CANCELED : run()))
        return () => isCanceled = true
      },
    }
    const step = alive(event => world.step(node, event))
    const isManager = alive(() => this.roleOf(id) === 'manager')
    const rows = new AgreedRows({ tables, step, nowMs: () => world.nowMs, names: [SPECS] })
    const isDown = other => other !== id && node.peers.get(cluster.byId(other).node.name)?.state !== 'alive'
    this.clock = clock
    this.later = later
    const agreement = this.agreement = new Agreement({
      node: id,
      clock,
      random: makeRandom(world.random()),
      rows,
      votes: this.votes,
      wasVoter: this.wasVoter,
      save: alive(votes => {
        if (this.isDiskFull) throw new Error('the disk is full')
        step({ type: 'flush' })
        this.#unsynced.push({ votes: this.votes, wasVoter: this.wasVoter })
        this.votes = votes
        if (votes.head.position > 0) this.wasVoter = votes.head.voters.length > 0
        cluster.noteHead(votes.head)
      }),
      syncVotes: async () => {
        const last = this.#unsynced.at(-1)
        if (this.syncMs > 0) await sleep(clock, this.syncMs)
        this.#unsynced.splice(0, this.#unsynced.indexOf(last) + 1)
      },
      syncRows: async () => {},
      call: async (...request) => alive(() => cluster.call(this, ...request))(),
      acceptsEntries: () => true,
      counters: this.counters,
      copy: async () => {},
      write: writes => step({ type: 'write', writes }),
      isManager,
      checkManager: () => {
        if (!isManager()) throw new NotManagerError('this node is a worker')
      },
      electorate: alive(writes => ({
        isEnabled: cluster.isEnabled ?? (writes.some(({ key }) => key === 'mode') || this.read('mode') !== null),
        allowsPositions: cluster.allowsPositions,
        managers: cluster.all.map(one => one.id).filter(one => this.roleOf(one, writes) === 'manager'),
        isExcluded: one => this.roleOf(one, writes) !== 'manager',
      })),
      votersRow: alive(() => this.read('voters')),
      votersWrite: row => writeOf('voters', row),
      isDown,
      isUp: other => !isDown(other),
      nameOf: other => cluster.byId(other).node.name,
      mayVote: () => !tables.hasStaleRows && !tables.wasAway,
      whyNotAlone: () => null,
    })
    this.background = new BackgroundWrites({ agreement, rows, clock, closing: new AbortController().signal,
      onError() {} })
    const maintain = () => {
      clock.after(1000, maintain)
      if (isManager()) agreement.maintain().catch(() => {})
    }
    clock.after(world.random() % 400, maintain)
  }

  kill() {
    this.cluster.world.kill(this.node)
  }

  /** Unlike kill(), it loses the votes that were not synced. */
  cutPower() {
    this.kill()
    Object.assign(this, this.#unsynced[0])
    this.#unsynced = []
  }

  /** A random power cut rarely falls between a reply and its sync, so every reply is checked. */
  checkSynced({ promised }) {
    const { votes } = this.#unsynced[0] ?? this
    if (compareBallots((votes ?? emptyVotes('')).promised, promised) < 0)
      this.cluster.lostVote ??= `${this.node.name} sent a promise that a power cut would take back`
  }

  /** @param disk an earlier copy of the rows */
  loseVotes(disk = { meta: null, rows: new Map() }) {
    this.node.disk = disk
    this.votes = null
    this.#unsynced = []
  }
}

export class Managers {
  /** Null: once the row "mode" exists. */
  isEnabled = true
  allowsPositions = true
  /** Returns true for a message that is lost. */
  drops = () => false
  /** The first two entries that were chosen for one position. */
  split = null
  /** The first promise that was sent while a power cut could still take it back. */
  lostVote = null
  #chosen = new Map()
  #cuts = new Set()

  constructor(seed, managers, workers = 0, network = QUIET_NETWORK) {
    this.world = new World(seed, managers + workers, network)
    const isManagers = ({ table }) => table === SPECS
    this.world.order = { table: SPECS, key: 'voters', needsMajority: isManagers, isManagers }
    this.all = this.world.nodes.map(node => new Manager(this, node))
    this.firstRoles = new Map(this.all.map(({ id }, n) => [id, n < managers ? 'manager' : 'worker']))
  }

  start() {
    for (const manager of this.all) manager.start()
    return this
  }

  byId(id) {
    return this.all.find(one => one.id === id)
  }

  /** In one direction. */
  cut(from, to) {
    this.world.cut(from.map(({ node }) => node), to.map(({ node }) => node))
    for (const a of from) for (const b of to) this.#cuts.add(`${a.id} ${b.id}`)
  }

  isolate(...side) {
    const rest = this.all.filter(one => !side.includes(one))
    this.cut(side, rest)
    this.cut(rest, side)
  }

  heal() {
    this.world.heal()
    this.#cuts.clear()
  }

  noteHead({ ids, position }) {
    ids.slice(0, 4).forEach((id, back) => {
      const known = this.#chosen.get(position - back) ?? id
      this.#chosen.set(position - back, known)
      if (known !== id) this.split ??= `entries ${known} and ${id} were both chosen for position ${position - back}`
    })
  }

  /** Unlike TCP, it can deliver a request whose reply cannot return, which is the harder case. */
  call(from, id, request, onPending = () => {}) {
    const to = this.byId(id)
    if (to === from) onPending()
    if (to === from) return Promise.resolve().then(() => from.agreement.handle(id, request))
    const { promise, reject, resolve } = Promise.withResolvers()
    const [back, later] = [from.later, to.later]
    const send = (a, b, message, run) => {
      if (this.#cuts.has(`${a.id} ${b.id}`) || this.drops(a, b, message)) return
      const lateMs = this.world.random() % 1000 < this.world.network.latePerMille ? this.world.random() % 1500 : 0
      this.world.at(this.world.nowMs + this.world.delayMs() + lateMs, run)
    }
    const answer = (message, settle) => send(to, from, message, back(settle))
    const silence = () => from.clock.after(SILENCE_MS, () => reject(new Error('no reply')))
    let cancelSilence = silence()
    const reportPending = () => answer({}, () => {
      cancelSilence()
      cancelSilence = silence()
      onPending()
    })
    if (!to.isUp) answer({}, () => reject(new UnreachableError('connection refused')))
    else {
      send(from, to, request, later(() => {
        if (to.roleOf(from.id) !== 'manager') return answer({}, () => reject(new DismissedError()))
        const { life } = to.node
        const wait = () => to.clock.after(PENDING_MS, () => {
          reportPending()
          cancelPending = wait()
        })
        let cancelPending = wait()
        to.agreement.handle(from.id, requestShape.parse(request)).finally(() => cancelPending()).then(
          reply => {
            if (to.node.life !== life) return
            if ('ballot' in request) to.checkSynced(reply)
            answer(reply, () => resolve(replyShape.parse(reply)))
          },
          error => answer({}, () => reject(error)),
        )
      }))
    }
    return promise
  }

  /** Promises run between steps in which a manager has acted. */
  async runFor(ms) {
    await nextTurn()
    for (const endMs = this.world.nowMs + ms; this.world.nowMs < endMs;) {
      this.hasActed = false
      this.world.runFor(STEP_MS)
      if (this.hasActed) await nextTurn()
    }
  }

  async until(holds, withinMs = 30_000) {
    for (const endMs = this.world.nowMs + withinMs; !holds(); await this.runFor(10 * STEP_MS)) {
      if (this.world.nowMs >= endMs) return false
    }
    return true
  }

  /** Runs until a promise settles. */
  async finish(promise) {
    let isSettled = false
    promise.catch(() => {}).then(() => isSettled = true)
    if (!await this.until(() => isSettled)) throw new Error('it did not settle')
    return promise
  }

  /** Every manager that is up knows that all managers vote, with their present votes. */
  get isSettled() {
    const managers = this.all.filter(one => one.isUp && one.roleOf(one.id) === 'manager')
    const wanted = JSON.stringify(managers.map(({ id, votes }) => ({ node: id, token: votes?.token })))
    return managers.length >= 3
      && managers.every(({ agreement }) => JSON.stringify(agreement.voters) === wanted && !agreement.isUnsettled)
  }
}
