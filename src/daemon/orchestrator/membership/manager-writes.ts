// Connects the agreement of the managers to this node's tables, disk and connections.
import { randomInt } from 'node:crypto'
import { EVERY_SECOND, LONG_STUCK_MS, type Loop } from '../../../base/loop.ts'
import { Agreement } from '../../../cluster/agreement/agreement.ts'
import { BackgroundWrites } from '../../../cluster/agreement/background.ts'
import { AGREEMENT_COUNTERS } from '../../../cluster/agreement/parts.ts'
import { AgreedRows } from '../../../cluster/agreement/rows.ts'
import { supports } from '../../../cluster/features/level.ts'
import type { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { zeroCounters } from '../../../cluster/swim/context.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { ClusterNode } from '../../../overlay/gossip.ts'
import { KEY_VOTERS } from '../../store/records/cluster-rows.ts'
import { AGREED_TABLES, needsMajority } from '../../store/records/kinds.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { encodeRow, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import { WAITS_FOR } from '../../store/replica/state.ts'
import type { VoteStore } from '../../store/votes.ts'
import { AgreementCalls } from './agreement-calls.ts'
import { electorateOf } from './electorate.ts'
import type { ClusterHost } from './host.ts'
import type { ClusterTrust } from './trust.ts'
import { mustUnmark } from './unmark.ts'

const MAINTAIN_MS = 1000
/** While the agreement is idle, in case a change is not reported. */
const IDLE_MAINTAIN_MS = 10_000

type Membership =
  & ClusterLink
  & Readonly<{ node: ClusterNode; trust: ClusterTrust; sync(): Promise<void>; checkDiskResponds(): void }>

export class ManagerWrites {
  readonly agreement: Agreement
  readonly counters = zeroCounters(AGREEMENT_COUNTERS)
  readonly #cluster: Membership
  readonly #background: BackgroundWrites
  readonly #closing = new AbortController()
  readonly #maintenance: Loop
  #isIdle = false

  constructor(host: ClusterHost, cluster: Membership, store: VoteStore, handlers: RpcHandlers) {
    const { clock, log } = host
    const { node, nodeId, records, rpc } = cluster
    const closing = this.#closing.signal
    this.#cluster = cluster
    this.#maintenance = host.loops.add({ what: 'agree with the other managers', severity: 'warning',
      backoff: EVERY_SECOND, callsPeers: true, signal: closing }, () => this.#maintain())
    const calls = new AgreementCalls({ nodeId, rpc, closing,
      handle: async (from, request) => {
        cluster.checkDiskResponds()
        return this.agreement.handle(from, request).finally(() => this.#wake())
      } })
    handlers.register('agreement', calls.serve)
    const rows = new AgreedRows({
      tables: node.tables,
      step: event => node.step(event),
      nowMs: () => clock.nowMs(),
      names: AGREED_TABLES,
    })
    const isDown = (id: string): boolean => id !== nodeId && !records.isWorking(id)
    this.agreement = new Agreement({
      node: nodeId,
      clock,
      random: () => randomInt(2 ** 32),
      rows,
      votes: store.votes,
      wasVoter: store.wasVoter,
      save: votes => {
        this.#wake()
        store.save(votes)
      },
      syncVotes: () => store.sync(),
      syncRows: () => cluster.sync(),
      call: (...request) => {
        this.#wake()
        return cluster.trust.savingKeys?.then(() => calls.call(...request)) ?? calls.call(...request)
      },
      acceptsEntries: id => supports(records.nodes.get(id), 'forwarding'),
      counters: this.counters,
      copy: async (from, what) => {
        if (from !== nodeId)
          await (what === 'keys' ? cluster.trust.keys.fetchFrom(from) : host.copyContents(from, false))
        await cluster.trust.saved()
      },
      write: writes => node.write(writes),
      isManager: () => cluster.isManager && !node.tables.hasLeft,
      checkManager: () => cluster.checkManager('change the cluster'),
      electorate: writes => electorateOf(records, writes, cluster.peerIds),
      votersRow: () => records.voters.get(KEY_VOTERS) ?? null,
      votersWrite: row => ({ table: TABLE_CLUSTER, key: KEY_VOTERS, value: encodeRow(row) }),
      isDown,
      isUp: id => !isDown(id) && node.tables.restarts(clock.nowMs()).get(id)?.isAssumed !== true,
      nameOf: id => records.nodes.get(id)?.name ?? id,
      mayVote: () => cluster.replica.may('vote'),
      whyNotAlone: () => cluster.replica.may('change alone') ? null : WAITS_FOR[cluster.replica.state]!,
    })
    this.#background = new BackgroundWrites({
      agreement: this.agreement,
      rows,
      clock,
      closing,
      onError: err => log.warn({ err }, 'failed to write cluster state'),
    })
  }

  start(): void {
    const { nodes, removed, roles, settings, voters } = this.#cluster.records
    this.#maintenance.request(MAINTAIN_MS)
    for (const table of [removed, voters]) table.watch(() => this.#wake())
    for (const table of [nodes, roles, settings]) table.watch(() => this.#maintenance.request(0))
  }

  /** See ClusterLink.write(). */
  write(writes: readonly Write[]): void {
    const { node } = this.#cluster
    const isDirect = !this.agreement.isRequired && this.#cluster.replica.may('change alone')
    if (isDirect || !writes.some(needsMajority)) return node.write(writes)
    node.write(writes.filter(write => !needsMajority(write)))
    this.#background.add(writes.filter(needsMajority))
  }

  flush(): Promise<void> {
    return this.#background.flush()
  }

  /** Call it before the tables close. */
  close(): void {
    this.#closing.abort()
    this.agreement.close()
  }

  /** The delay is random, so that the managers do not all complete the same entry at once. */
  #wake(): void {
    if (this.#isIdle) this.#maintenance.request(randomInt(MAINTAIN_MS))
    this.#isIdle = false
  }

  async #maintain(): Promise<void> {
    const isActive = this.#cluster.isManager && !this.#cluster.node.tables.hasLeft
    this.#isIdle = false
    const maintained = isActive ? this.agreement.maintain() : undefined
    this.#isIdle = isActive && this.agreement.isIdle
    this.#maintenance.request(this.#isIdle ? IDLE_MAINTAIN_MS : MAINTAIN_MS)
    await maintained
    if (!isActive || !mustUnmark(this.#cluster, this.#cluster.node.tables)) return
    this.#maintenance.noteProgress(LONG_STUCK_MS)
    await this.#cluster.unmarkRows()
  }
}
