// Keeps the volume table true: this node's rows follow its volumes directory, and managers delete those of removed nodes.
// It lives for one membership.
//
// After a restore or on a new disk, the cluster knows better than the directory which volumes the node had. So until the
// node has the cluster's rows, it overwrites none of them, and counts each volume that they list and it lacks as lost.
import { isDeepStrictEqual } from 'node:util'
import type { Loop } from '../../../base/loop.ts'
import type { ClusterFacts } from '../../../cluster/services/facts.ts'
import { isRemovedSlot } from '../../../cluster/services/placement/former-slots.ts'
import { slotKey, slotOfKey } from '../../../cluster/services/placement/vacancies.ts'
import { serviceIdOf, taskKey } from '../../../cluster/services/rows.ts'
import { storageOf } from '../../../cluster/services/spec/volume-storage.ts'
import { isKept } from '../../../cluster/services/templates.ts'
import { DECLARED_USE_MS, SLOTS_LABEL, TABLE_VOLUME, VOLUME_USES_MAX, volumeFactOf, volumeKey, type VolumeRow,
  type VolumeUses } from '../../../cluster/services/volume-rows.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { Needs } from '../../network/parts.ts'
import type { VolumeFacts, VolumeStore } from '../../runtime/volumes/store.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import type { TaskRecord } from '../../store/state.ts'
import { phaseOf } from '../../store/task-phase.ts'

const LOST_POLL_MS = 5000

type Parts = Needs<'log' | 'loops' | 'state'>

/** Not a closure of the publisher, which would keep the tables of a former cluster in memory. */
const ignore = (): void => {}

const mountedBy = ({ mounts }: TaskRecord): string[] =>
  mounts.flatMap(({ source, type }) => (type === 'volume' && source !== undefined ? [source] : []))

function declaredUses(labels: VolumeFacts['labels']): VolumeUses {
  return Object.fromEntries((labels[SLOTS_LABEL] ?? '').split(',').flatMap(entry => {
    const [, service, slot] = /^([\w-]+)\.(\d{1,4})$/.exec(entry) ?? []
    return service === undefined ? [] : [[slotKey(serviceIdOf(service), slot!), DECLARED_USE_MS]]
  }))
}

/** When a copy was last used by a slot, or by one of the same service that it has outlasted; -1: never. */
function rivalUseMs(facts: ClusterFacts, key: string, uses: VolumeUses): number {
  const prefix = slotKey(slotOfKey(key).service, '')
  const isOutlasted = (other: string): boolean =>
    other.startsWith(prefix) && isRemovedSlot(facts, other) && !isRemovedSlot(facts, key)
  return Math.max(-1,
    ...Object.keys(uses).filter(other => other === key || isOutlasted(other)).map(other => uses[other]!))
}

export class VolumePublisher {
  readonly #parts: Parts
  readonly #store: VolumeStore
  /** The named volumes of this node. */
  readonly #local = new Map<string, VolumeRow>()
  /** Names to read from the disk again. */
  readonly #stale = new Set<string>()
  readonly #lost = new Set<string>()
  readonly #passes: Loop
  readonly #link: ClusterLink
  readonly #ended: AbortSignal
  #isWatching = false
  #isListed = false
  /** Set while the cluster may have rows of this node that it has not seen. `removed`: by a user, in that time. */
  #recovery: Readonly<{ removed: Set<string>; unwatch: () => void }> | null = null

  constructor(parts: Parts, store: VolumeStore, link: ClusterLink, ended: AbortSignal) {
    this.#parts = parts
    this.#store = store
    this.#link = link
    this.#ended = ended
    this.#passes = parts.loops.add({ what: 'publish the volumes of this node', everyMs: LOST_POLL_MS, signal: ended },
      () => this.#pass())
  }

  /** The first call must follow the loading of the stored rows. */
  follow(): void {
    if (!this.#isWatching && !this.#ended.aborted) {
      this.#isWatching = true
      this.#watchNode()
      this.#watchRivals(this.#link)
      this.#startRecovery(this.#link)
    }
    this.#passes.run()
  }

  /** Must be called when the state of this node's tables has changed, before the node claims slots. */
  followReplica(): void {
    if (this.#recovery !== null && this.#link.replica.may('run tasks')) this.#passes.run()
  }

  #watchNode(): void {
    const store = this.#store
    store.onChange = name => {
      if (this.#recovery !== null && store.find(name) === null && !store.isLost(name)) this.#recovery.removed.add(name)
      this.#changed(name)
    }
    const unwatch = this.#parts.state.tasks.watch((_, after, before) => {
      if (after?.state !== before?.state) { for (const name of mountedBy((after ?? before)!)) this.#changed(name) }
    })
    this.#ended.addEventListener('abort', () => {
      unwatch()
      store.onChange = ignore
    }, { once: true })
  }

  /** The store learns of each row as it arrives, and so before any task can start. */
  #startRecovery({ nodeId, records: { facts }, replica }: ClusterLink): void {
    if (!this.#store.isNewDisk && replica.state !== 'restored') return
    const unwatch = facts.volumes.watch((_, after, before) => {
      const { name, node } = (after ?? before)!
      if (node !== nodeId || this.#recovery?.removed.has(name) === true) return
      const hadData = after !== undefined && after.storage === undefined && after.isBlank !== true
      this.#store.expect(name, hadData ? after.uses : undefined)
      this.#stale.add(name)
    })
    this.#recovery = { removed: new Set(), unwatch }
  }

  #endRecovery(): void {
    this.#recovery?.unwatch()
    this.#recovery = null
    this.#store.saveExpected()
      .catch(err => this.#parts.log.error({ err }, 'failed to save which volumes are missing'))
  }

  /** See #outrankingMs(). */
  #watchRivals({ nodeId, records: { facts } }: ClusterLink): void {
    facts.volumes.watch((_, copy) => {
      if (copy === undefined || copy.node === nodeId) return
      const own = Object.entries(this.#local.get(copy.name)?.uses ?? {})
      if (own.some(([key, atMs]) => rivalUseMs(facts, key, copy.uses) >= atMs)) this.#changed(copy.name)
    })
    facts.services.watch((id, after, before) => {
      if (after === undefined || before === undefined) return
      if (after.spec.replicas === before.spec.replicas && isDeepStrictEqual(after.slots, before.slots)) return
      for (const [name, { uses }] of this.#local) {
        if (Object.keys(uses).some(key => slotOfKey(key).service === id)) this.#changed(name)
      }
    })
  }

  #changed(name: string): void {
    this.#stale.add(name)
    this.#passes.request()
  }

  #pass(): void {
    this.#passes.stopInterval()
    const link = this.#link
    if (this.#recovery !== null && link.replica.may('run tasks')) this.#endRecovery()
    if (!this.#isListed) this.#list()
    for (const name of this.#lost) this.#stale.add(name)
    this.#read()
    const writes = [...this.#ownWrites(link), ...(link.isManager ? removedWrites(link) : [])]
    if (writes.length > 0) link.write(writes)
    // A user may put a directory back, or mount its disk.
    if (this.#lost.size > 0) this.#passes.start()
  }

  #list(): void {
    for (const name of [...this.#store.names(), ...this.#store.lostNames()]) this.#stale.add(name)
    this.#isListed = true
  }

  #read(): void {
    if (this.#stale.size === 0) return
    const users = Map.groupBy(
      this.#parts.state.tasks.list().flatMap(task => mountedBy(task).map(name => ({ name, task }))),
      ({ name }) => name,
    )
    for (const name of this.#stale) {
      const found = this.#store.find(name)
      this.#lost.delete(name)
      if (this.#store.isLost(name)) {
        // Its slots stay here. Elsewhere they would start on an empty volume.
        const isLost = this.#link.records.facts.allows('lostVolumes')
        this.#local.set(name, { uses: this.#store.usesOf(name), ...isLost && { isLost } })
        this.#lost.add(name)
      } else if (found === null || found.isOwn) this.#local.delete(name)
      else this.#local.set(name, this.#rowOf(name, found, users.get(name)?.map(({ task }) => task) ?? []))
      this.#stale.delete(name)
    }
  }

  #rowOf(name: string, { labels, options }: VolumeFacts, tasks: readonly TaskRecord[]): VolumeRow {
    const uses = this.#recordUses(name, labels, tasks)
    const storage = storageOf(options, labels)
    if (storage !== undefined) return { uses, storage }
    // With options, the files are not in the volume's directory.
    const isBlank = Object.keys(uses).length === 0 && options === undefined && this.#store.isEmpty(name)
    return { uses, ...(isBlank && { isBlank }) }
  }

  /** Adds the slots of these tasks to those that the volume remembers. */
  #recordUses(name: string, labels: VolumeFacts['labels'], tasks: readonly TaskRecord[]): VolumeUses {
    const stored = this.#store.usesOf(name)
    const all = { ...declaredUses(labels), ...stored }
    for (const task of tasks) {
      const { service } = task
      if (service === null || phaseOf(task) === 'starting') continue
      const key = slotKey(service.service, service.slot)
      all[key] = Math.max(all[key] ?? 0, this.#useMs(task), this.#outrankingMs(name, key, task))
    }
    const uses = Object.fromEntries(
      Object.entries(all)
        .sort(([, a], [, b]) => b - a)
        .slice(0, VOLUME_USES_MAX),
    )
    if (!isDeepStrictEqual(uses, stored)) {
      this.#store.setUses(name, uses)
        .catch(err => this.#parts.log.warn({ volume: name, err }, 'failed to save which slots use a volume'))
    }
    return uses
  }

  /**
   * A task starts when the one before it has stopped, which can be long after its assignment. If the owner has given up
   * this node's copy in between, that decision covers the task, so its start must not count as a later use.
   */
  #useMs({ createdAt, service }: TaskRecord): number {
    const { nodeId, records } = this.#link
    const givenUpMs = records.facts.services.get(service!.service)?.givenUp?.[nodeId] ?? -Infinity
    const row = records.tasks.get(taskKey(nodeId, service!.taskId))
    const isCovered = row !== undefined && Math.max(row.createdAt, row.claimedAt) <= givenUpMs
    return Math.min(Date.parse(createdAt), isCovered ? givenUpMs : Infinity)
  }

  /**
   * A node that boots while it is cut off restarts its slot, although the slot may have moved, and so uses an outdated
   * copy last. A slot that was scaled away may have started last too. The copy of the task that keeps running has to be
   * the newest.
   */
  #outrankingMs(name: string, key: string, task: TaskRecord): number {
    const { claim, service } = task
    const { nodeId, records: { facts } } = this.#link
    const current = facts.services.get(service!.service)
    const isRunning = ['running', 'paused'].includes(phaseOf(task))
    if (!isRunning || current === undefined || claim === undefined) return 0
    if (claim.generation !== current.generation && !isKept({ ...claim, slot: service!.slot }, current)) return 0
    const others = [...facts.volumesNamed(name).values()].filter(({ node, storage }) => node !== nodeId && !storage)
    return Math.max(0, ...others.map(({ uses }) => rivalUseMs(facts, key, uses) + 1))
  }

  #ownWrites({ nodeId, records: { facts }, replica }: ClusterLink): Write[] {
    const mayDelete = (name: string): boolean => this.#recovery?.removed.has(name) ?? true
    // A node that is joining has no earlier rows, and the others must learn of its volumes soon.
    const mayWrite = (name: string): boolean =>
      this.#recovery === null || (replica.state === 'fetching' && !this.#lost.has(name))
    const writes: Write[] = []
    for (const [key, { name }] of facts.volumesOn(nodeId)) {
      if (!this.#local.has(name) && mayDelete(name)) writes.push({ table: TABLE_VOLUME, key, value: null })
    }
    for (const [name, row] of this.#local) {
      const key = volumeKey(nodeId, name)
      if (!mayWrite(name) || isDeepStrictEqual(facts.volumes.get(key), volumeFactOf(key, row))) continue
      writes.push({ table: TABLE_VOLUME, key, value: encodeRow(row) })
    }
    return writes
  }
}

function removedWrites({ nodeId, records: { facts, removed } }: ClusterLink): Write[] {
  return [...removed.values()]
    .flatMap(({ id }) => (id === nodeId ? [] : [...facts.volumesOn(id).keys()]))
    .map(key => ({ table: TABLE_VOLUME, key, value: null }))
}
