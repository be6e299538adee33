// The one owner of the question whether this node can trust its tables. It gathers the evidence for state.ts, and asks
// other nodes for what is missing. Everything else calls may().
//
// A copy can be wrong in two ways. It can lack rows that it once had, which history.ts finds out from the files. Or it can
// have rows that the cluster no longer has, which the tables find out from other nodes (see watermarks.ts and
// log-order.ts). Such a copy reports itself as incomplete. A peer that is up and does not is a source.
//
// Only evidence restores trust: tables that equal those of a source, tables that equal those of every other node if
// there is no source, or a forced new cluster. Time does not, and neither does a majority of incomplete copies, because
// the one node that is down may have what all of them lack.
//
// Absence takes no trust away. A node without a source is `isolated`, and goes on with its copy. It only holds back while
// a source is up that it has not compared yet, and that wait ends when the source replies or fails. So nodes that are
// down block no voter, however long they stay down.
//
// Evidence about other writers expires. Equal tables show what a manager had at that moment, so they count only since the
// running managers last changed: one that has come may bring rows, and one that has gone may have left its last rows
// with another node.
//
// The files never claim more than cluster.db holds. The mark of a complete copy is written after the rows are synced, so
// a crash in between repeats the wait.
import type { Clock } from '../../../base/clock.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { Throttle } from '../../../base/throttle.ts'
import type { TablesEvent } from '../../../cluster/tables/events.ts'
import type { PeerView, Tables } from '../../../cluster/tables/tables.ts'
import type { ClusterRecords } from '../records/records.ts'
import type { History } from './history.ts'
import { permits, type Purpose, type ReplicaState, stateOf } from './state.ts'

const ASK_MS = 200
/** Of the nodes that are not managers, so many are asked at once. */
const ASKED_MAX = 2

export interface ReplicaView {
  readonly state: ReplicaState
  may(purpose: Purpose): boolean
}

type Parts = Readonly<{
  clock: Clock
  nodeId: string
  history: History
  records: Pick<ClusterRecords, 'nodes' | 'restarting' | 'suspended'>
  tables: Tables
  step: (event: TablesEvent) => void
  /** Resolves when the tables are on disk. */
  save: () => Promise<void>
  /** The other nodes that gossip knows. */
  peerIds: () => readonly string[]
  onChange: () => void
}>

export class Replica implements ReplicaView {
  readonly #parts: Parts
  readonly #asks: Throttle
  readonly #waiting = new Set<() => void>()
  readonly #earlierStates = new Set<ReplicaState>()
  #state: ReplicaState = 'fetching'
  /** The IDs of the other managers that run, and when they last changed. One that stops may have just written. */
  #managers = ''
  #managersSinceMs = -Infinity
  #isSoleWriter = true
  #hasManagersRows = false
  #hasAllRows = false
  #isManagerMissing = false
  #hasPeers: boolean | undefined
  #isDue = true
  #asked: readonly string[] = []
  #turn = 0
  #isClosed = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#asks = new Throttle(parts.clock, () => parts.step({ type: 'ask', peers: this.#asked }))
    const { nodes, restarting, suspended } = parts.records
    for (const map of [nodes, restarting, suspended]) map.watch(() => this.#isDue = true)
  }

  get state(): ReplicaState {
    return this.#state
  }

  may(purpose: Purpose): boolean {
    return permits(this.#state, purpose, this.#isManagerMissing, this.#earlierStates)
  }

  /** @returns whether the purpose is permitted; it waits for that until the timeout */
  async until(purpose: Purpose, timeoutMs: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const check = (): void => {
      if (this.#isClosed || this.may(purpose)) resolve()
    }
    this.#waiting.add(check)
    check()
    await settlesWithin(promise, timeoutMs, this.#parts.clock)
    this.#waiting.delete(check)
    return this.may(purpose)
  }

  /** Call it after every step of the tables. @param hasNewPeers the step has changed the members */
  follow(hasNewPeers: boolean): void {
    const { tables } = this.#parts
    if (this.#isClosed) return
    if (hasNewPeers || this.#isDue || this.#state !== 'current' || tables.hasStaleRows || tables.wasAway) this.#update()
  }

  /** For a forced new cluster: this copy is the cluster's state, whatever it lacks. */
  trust(): void {
    this.#parts.history.complete()
    this.#isDue = true
    this.#parts.step({ type: 'trust' })
  }

  close(): void {
    this.#isClosed = true
    this.#asks.close()
    for (const check of this.#waiting) check()
  }

  #update(): void {
    const { clock, history, nodeId, onChange, peerIds, records: { nodes, suspended }, tables } = this.#parts
    this.#isDue = false
    const peers = tables.peers().filter(({ node, state }) => state === 'alive' && !suspended.has(node))
    const sources = peers.filter(({ isComplete }) => isComplete)
    const others = [...nodes.keys()].filter(id => id !== nodeId)
    const hasPeers = others.length > 0 || peerIds().length > 0
    const hasSource = sources.length > 0 || [...tables.restarts(clock.nowMs()).values()].some(one => one.isAssumed)
    const hasMatched = sources.some(({ allEqualMs }) => allEqualMs > -Infinity)
    if (history.state !== 'intact' && hasMatched) history.complete()
    else if (sources.length === 0) this.#completeTogether(peers, others)
    this.#hasAllRows = hasMatched || !hasPeers || (this.#hasAllRows && peers.length > 0)
    const awaited = this.#compareManagers(sources, others)
    this.#save(hasPeers)
    const before = this.#state
    this.#state = stateOf({ history: history.state, hasStaleRows: tables.hasStaleRows, wasAway: tables.wasAway,
      hasPeers, hasSource, hasManagersRows: this.#hasManagersRows, hasAllRows: this.#hasAllRows })
    this.#earlierStates.add(this.#state)
    if (this.#state === 'current') this.#asks.cancel()
    else if (peers.length > 0) {
      const candidates = sources.length > 0 ? sources : peers
      const at = this.#turn++ % candidates.length
      this.#asked = (awaited.length > 0 ? awaited : candidates.slice(at, at + ASKED_MAX)).map(({ name }) => name)
      this.#asks.callIn(this.#state === before ? ASK_MS : 0)
    }
    if (this.#state === before) return
    onChange()
    for (const check of this.#waiting) check()
  }

  /**
   * Nothing better can come when every other node has the same incomplete copy. An outdated node takes no part: its digests
   * omit the rows in question, and the node that has found it outdated becomes its source.
   */
  #completeTogether(peers: readonly PeerView[], others: readonly string[]): void {
    const { history, step, tables } = this.#parts
    if (tables.isOutdated || (history.state === 'intact' && !tables.hasStaleRows)) return
    const isEqual = (id: string): boolean => peers.some(peer => peer.node === id && peer.isEqual === true)
    if (others.length === 0 || !others.every(isEqual)) return
    history.complete()
    step({ type: 'settle' })
  }

  /** @returns the managers whose rows this one has not seen since the managers changed */
  #compareManagers(sources: readonly PeerView[], others: readonly string[]): PeerView[] {
    const { clock, nodeId, records: { nodes, restarting, suspended } } = this.#parts
    const managers = others.filter(id => nodes.get(id)!.role === 'manager')
    const running = managers.filter(id => !nodes.get(id)!.hidden && !restarting.has(id) && !suspended.has(id))
    const isManager = nodes.get(nodeId)?.role === 'manager'
    // While its own disk fails, this node cannot ask for the rows that it misses.
    const key = `${running.toSorted().join()} ${suspended.has(nodeId)}`
    if (key !== this.#managers || sources.length === 0) {
      this.#managers = key
      this.#managersSinceMs = clock.nowMs()
      this.#hasManagersRows = false
    }
    this.#isManagerMissing = running.length < managers.length
    this.#isSoleWriter &&= managers.length === 0 && (isManager || !nodes.has(nodeId))
    const isSeen = ({ sharedEqualMs }: PeerView): boolean => sharedEqualMs >= this.#managersSinceMs
    const asked = isManager ? sources.filter(({ node }) => running.includes(node)) : []
    this.#hasManagersRows ||= this.#isSoleWriter || (asked.length > 0 ? asked.every(isSeen) : sources.some(isSeen))
    return asked.filter(peer => !isSeen(peer))
  }

  #save(hasPeers: boolean): void {
    const { history, save } = this.#parts
    if (history.state !== 'intact' || hasPeers === this.#hasPeers) return
    // A node that has gained a peer must never again pass for a cluster of its own, so that does not wait.
    if (hasPeers && this.#hasPeers === false) history.save(true)
    else void save().then(() => this.#isClosed || history.save(this.#hasPeers!), () => this.#hasPeers = undefined)
    this.#hasPeers = hasPeers
  }
}
