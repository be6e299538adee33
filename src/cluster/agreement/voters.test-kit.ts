// Managers without gossip or delays, so that a test decides which request reaches whom. Each name is a letter.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { NotManagerError } from '../../base/errors.ts'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { makeRandom } from '../../base/prng.ts'
import { Bench } from '../tables/pair.test-kit.ts'
import { SPECS } from '../tables/simulation.test-kit.ts'
import { Acceptor } from './acceptor.ts'
import { Agreement } from './agreement.ts'
import { Leader } from './leader.ts'
import { writeOf } from './managers.test-kit.ts'
import { emptyVotes, type Entry, type Head, type Request, type Votes } from './messages.ts'
import { UnreachableError } from './parts.ts'
import { Proposer } from './proposer.ts'
import { AgreedRows } from './rows.ts'

export const ballot = (round: number, by = 'x') => ({ round, by })
export const votersOf = (names: string) => Array.from(names, node => ({ node, token: `${node}1` }))
export const headOf = (names: string, position = 1): Head => ({ position, voters: votersOf(names), ids: [] })
export const refused = () => Promise.reject(new UnreachableError('connection refused'))
export const silent = () => new Promise(() => {})

/** It is its own AgreementParts, so a test can replace any of them. */
class Voter {
  counters = { entries: 0, forwarded: 0, ballots: 0 }
  wasVoter = false
  copied: string[] = []
  /** What a power failure would leave of `votes`. */
  synced: Votes | null = null
  /** As in the daemon, an unchanged row is the same object. */
  readonly #parsed = new Map()

  constructor(group: Group, node: string, head: Head) {
    const isManagers = ({ table }) => table === SPECS
    const bench = new Bench(node, { order: { table: SPECS, key: 'voters', needsMajority: isManagers, isManagers } })
    const rows = new AgreedRows({ tables: bench.tables, step: event => bench.step(event), nowMs: () => 0,
      names: [SPECS] })
    const votes = { ...emptyVotes(`${node}1`), head }
    Object.assign(this, { group, node, bench, rows, votes, clock: group.clock, random: makeRandom(node.charCodeAt(0)) })
    this.acceptor = new Acceptor(this)
    this.proposer = new Proposer(this, this.acceptor)
    this.leader = new Leader(this, this.acceptor, this.proposer)
  }

  save = (votes: Votes) => this.votes = votes
  syncVotes = async () => this.synced = this.votes
  syncRows = async () => {}
  acceptsEntries = () => true
  copy = async (from: string, what: string) => this.copied.push(`${what} from ${from}`)
  write = writes => this.bench.step({ type: 'write', writes })
  isManager = () => true
  votersRow = () => this.read('voters')
  votersWrite = row => writeOf('voters', row)
  isDown = (node: string) => this.group.down.includes(node)
  isUp = (node: string) => !this.isDown(node)
  nameOf = (node: string) => node.toUpperCase()
  mayVote = () => true
  whyNotAlone = () => null
  electorate = () => this.group.electorate
  checkManager = () => {
    if (!this.isManager()) throw new NotManagerError('this node is a worker')
  }
  call = async (to: string, request: Request) => {
    await Promise.resolve()
    this.group.requests.push(`${request.type} ${to}`)
    if (this.isDown(to)) return refused()
    return this.group.intercept(to, request) ?? this.group[to].handle(this.node, request)
  }

  handle(from: string, request: Request) {
    if (this.agreement !== undefined) return this.agreement.handle(from, request)
    if (request.type === 'turn') return this.leader.grant(from)
    return request.type === 'propose' ? this.leader.propose(from, request) : this.acceptor.handle(from, request)
  }

  /** From now on a whole agreement, with the saved votes, takes the place of its parts. */
  start(): Agreement {
    return this.agreement = new Agreement(this)
  }

  get head(): Head {
    return this.acceptor.votes.head
  }

  read(key: string) {
    const text = this.bench.text(SPECS, key)
    if (!this.#parsed.has(text)) this.#parsed.set(text, JSON.parse(text))
    return this.#parsed.get(text)
  }

  /** An entry that writes the row with its ID. */
  entry(id: string, voters = this.head.voters): Entry {
    return { id, proposer: this.node, voters, rows: this.rows.encode([writeOf(id, 1)]) }
  }

  /** Learns that these entries were chosen. */
  learn(...ids: string[]): void {
    for (const id of ids) this.acceptor.learn(this.head, this.entry(id))
  }

  prepare(round: number, from = this.node) {
    return this.handle(from, { type: 'prepare', ballot: ballot(round) })
  }

  accept(round: number, entry: Entry, base = this.head) {
    return this.handle(entry.proposer, { type: 'accept', ballot: ballot(round), base, entry })
  }

  put(key: string) {
    return this.agreement.change(() => ({ writes: [writeOf(key, 1)], result: () => key }))
  }
}

export class Group {
  readonly group = this
  readonly clock = new FakeClock(100_000)
  /** The names of the managers that are known to be down, and refuse connections. */
  down = ''
  requests: string[] = []
  /** A promise takes the place of the reply. */
  intercept = (_to: string, _request: Request): Promise<unknown> | undefined => undefined
  /** Of the last finish(). */
  tookMs = 0

  constructor(names = 'abc', head = headOf(names)) {
    this.electorate = { isEnabled: true, allowsPositions: false, managers: [...names], isExcluded: () => false }
    for (const name of names) this[name] = new Voter(this, name, head)
  }

  start(): this {
    for (const name of this.electorate.managers) this[name].start()
    return this
  }

  /** Time passes until the promise settles. */
  async finish<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    void promise.catch(() => {}).then(() => isSettled = true)
    await nextTurn()
    for (this.tookMs = 0; !isSettled; this.tookMs += 250) {
      if (this.tookMs > 200_000) throw new Error('it did not settle')
      this.clock.advance(250)
      await nextTurn()
    }
    return promise
  }
}

/** Whether it needs more than this turn of the event loop. */
export const isPending = (promise: Promise<unknown>) => Promise.race([promise.then(() => false), nextTurn(true)])
