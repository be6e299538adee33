// Which copies of volumes the services use, and what users should know when a command separates a service from one.
import type { ClusterFacts, NodeFact, ServiceFact } from '../facts.ts'
import { tombstoneKey } from '../removals.ts'
import type { ServiceTemplate } from '../rows.ts'
import { fits } from '../spec/constraints.ts'
import { namedVolumesOf, type TaskMount } from '../spec/mounts.ts'
import { isExclusive } from '../spec/node-loss.ts'
import { STORAGE_LABEL, storageOf } from '../spec/volume-storage.ts'
import type { VolumeFact } from '../volume-rows.ts'
import { formerSlots } from './former-slots.ts'
import { shortList } from './minority.ts'
import { slotKey } from './vacancies.ts'
import { volumeOf } from './volume-homes.ts'
import { isSharedName, slotsWithData, volumeNamesOf, volumeNamesOn } from './volume-names.ts'
import { type Copies, copiesFor, isGivenUp, lastUsedBy, lastUseMs, locate, newestOf, rankOf } from './volume-rule.ts'

/** A command prints this many warnings of one kind. */
const WARNINGS_MAX = 10

/** One volume of one slot. */
type Use = Readonly<{
  slot: string
  /** The slot runs with any one of these. Empty: it gets a new volume. */
  copies: Copies
  /** The copies that were not given up. */
  eligible: Copies
  /** The copies that have its latest data. */
  newest: Copies
}>

/** Only for the volumes that exist on some node. */
function* usesOf(facts: ClusterFacts, service: ServiceFact, slots = slotsWithData(service)): Iterable<Use> {
  if (volumeOf(service.spec, '') === null) return
  const unconstrained = withTask(service, { constraints: [] })
  const perNode = namedVolumesOf(service.spec.task.mounts).some(source => source.includes('.Node'))
    ? copiesFor(facts, service) : []
  for (const slot of slots) {
    const key = slotKey(service.id, slot)
    const { apart, external, homes, local } = locate(facts, service, slot, null)
    for (const all of locate(facts, unconstrained, slot, null).local) {
      const { name } = all[0]!
      if (isSharedName(service, slot, name) && lastUsedBy(all, key) === undefined) continue
      const kept = [...local, ...external].find(copies => copies[0]!.name === name) ?? []
      const isHome = ({ node, storage }: VolumeFact): boolean =>
        storage !== undefined || homes.some(home => home.node === node)
      yield { slot, copies: apart.length > 0 ? kept : kept.filter(isHome), eligible: kept, newest: newestOf(all, key) }
    }
    for (const copies of external)
      if (copies[0]!.storage === 'shared') yield { slot, copies, eligible: copies, newest: copies }
    yield* usesByNode(facts, service, slot, perNode)
  }
}

/** A volume whose name depends on the node belongs to the slot that used it last. */
function usesByNode({ nodes }: ClusterFacts, service: ServiceFact, slot: string, used: Copies): Use[] {
  const key = slotKey(service.id, slot)
  const own = used.filter(({ name, node, storage, uses }) =>
    key in uses && storage === undefined && nodes.has(node)
    && !volumeNamesOf(service, slot).includes(name) && volumeNamesOn(service, slot, nodes.get(node)).includes(name)
  )
  const last = lastUsedBy(own, key)
  return own.filter(({ node }) => node === last?.node).map(copy => ({ slot, eligible: [], newest: [copy],
    copies: isGivenUp(service, nodes.get(copy.node), lastUseMs(service, copy)) ? [] : [copy] })
  )
}

/** The names of the services that would lose their data with a copy. A shared volume counts only on its last node. */
export function volumeUsers(facts: ClusterFacts): Map<VolumeFact, Set<string>> {
  const users = new Map<VolumeFact, Set<string>>()
  for (const service of facts.services.values()) {
    for (const { copies } of usesOf(facts, service)) {
      if (copies.length > 1 && copies.every(({ storage }) => storage !== undefined)) continue
      for (const copy of copies) users.getOrInsertComputed(copy, () => new Set()).add(service.spec.name)
    }
  }
  return users
}

/** For a version of a service that is being written. `facts` has the version before it. */
export function leftBehindWarnings(facts: ClusterFacts, service: ServiceFact): string[] {
  const subject = `service ${service.spec.name}`
  const before = facts.services.get(service.id)
  const known = new Set(before === undefined ? [] : [...usesOf(facts, before)].flatMap(({ eligible }) => eligible))
  const uses = before === undefined ? firstUses(facts, service) : [...usesOf(facts, service)]
  const ofSlots = uses.flatMap(use => {
    const { copies, eligible, newest, slot } = use
    const { name } = newest[0]!
    const [volume, from, to] = [`volume "${name}"`, nodesOf(facts, newest), nodesOf(facts, copies)]
    const continues = `${subject} continues with the copy of ${volume} on ${to}`
    if (!isLeft(use)) {
      // The user may expect a copy that this change permits, such as a restored one or that of an undone constraint.
      const others = eligible.filter(copy => !known.has(copy) && !copies.includes(copy) && copy.isBlank !== true)
      return others.length === 0 || isSharedName(service, slot, name) ? []
        : `${continues}; to use the copy on ${nodesOf(facts, others)} instead, add the constraint ${
          pinTo(facts, others)
        }`
    }
    const rank = Math.max(-1, ...copies.map(rankOf))
    // No task has used such a copy, so a user has imported or created it.
    if (rank === 0) return `${continues}; the copy on ${from} stays behind`
    if (rank > 0) {
      const advice = eligible.includes(newest[0]!) ? `; to use that data, add the constraint ${pinTo(facts, newest)}`
        : ''
      return `${subject} returns to the older copy of ${volume} on ${to}, without its data on ${from}${advice}`
    }
    return `${subject} starts without its data: ${volume} stays on ${from}, which its constraints exclude; `
      + `to return to the data, replace them with ${pinTo(facts, newest)}`
  })
  const ofFormerSlots = newlyLeftByFormerSlots(facts, service).map(({ newest, slot }) =>
    `if ${subject} is scaled up, slot ${slot} starts without its data: `
    + `volume "${newest[0]!.name}" stays on ${nodesOf(facts, newest)}, which its constraints exclude`
  )
  const ofMounts = unmounted(facts, service).map(copies =>
    `${subject} runs without its data: it no longer mounts the files of volume "${copies[0]!.name}", `
    + `which stay on ${nodesOf(facts, copies)}`
  )
  return limited([...ofSlots, ...ofFormerSlots, ...ofMounts])
}

/** The only slot of a new service should have the newest data of each volume, whichever slot or service wrote it. */
function firstUses(facts: ClusterFacts, service: ServiceFact): Use[] {
  const uses = [...usesOf(facts, service)]
  if ((service.spec.replicas ?? 0) > 1) return uses
  const former = formerSlots(facts, service).map(({ slot }) => String(slot))
  const prefix = slotKey(service.id, '')
  return uses.map(use => {
    const { name, storage } = use.newest[0]!
    if (storage !== undefined || !volumeNamesOf(service, use.slot).includes(name)) return use
    const all = [...facts.volumesNamed(name).values()].filter(copy => copy.storage === undefined)
    // Slots that were removed together have equally new data.
    const lastSlot = facts.rows.has(tombstoneKey(service.id)) && former.includes(use.slot) ? use.slot : former[0]
    const own = lastUsedBy(all, slotKey(service.id, lastSlot ?? use.slot))
    if (own === undefined) return use
    const isUsedSince = (copy: VolumeFact): boolean =>
      Object.entries(copy.uses).some(([key, atMs]) => !key.startsWith(prefix) && atMs > rankOf(own))
    const later = all.filter(isUsedSince).sort((a, b) => rankOf(b) - rankOf(a))
    return { ...use, newest: [later[0] ?? own] }
  })
}

/** A user may expect that scaling down removes the highest slots, so it is reported when data of a lower one goes unused. */
export function removedSlotWarnings(facts: ClusterFacts, service: ServiceFact): string[] {
  const before = facts.services.get(service.id)
  if (before === undefined || service.slots === undefined || service.spec.replicas === 0) return []
  const staying = slotsWithData(service)
  const removed = slotsWithData(before).filter(slot => !staying.includes(slot) && Number(slot) < Number(staying.at(-1)))
  const used = new Set([...usesOf(facts, service)].flatMap(({ copies }) => copies))
  const unused = [...usesOf(facts, before, removed)].filter(({ newest }) => !newest.some(copy => used.has(copy)))
  return limited(
    unused.map(({ newest, slot }) =>
      `service ${service.spec.name} continues without slot ${slot}: its volume "${newest[0]!.name}" stays on `
      + `${nodesOf(facts, newest)}, and is used again if the service is scaled up`
    ),
  )
}

const pinTo = (facts: ClusterFacts, copies: Copies): string => `node.hostname==${nodesOf(facts, copies.slice(0, 1))}`

const withTask = (service: ServiceFact, change: Partial<ServiceTemplate>): ServiceFact => ({ ...service,
  spec: { ...service.spec, task: { ...service.spec.task, ...change } } })

const byName = (mount: TaskMount): TaskMount => ({ ...mount, labels: undefined, driverOptions: undefined })

const isLeft = ({ copies, newest }: Use): boolean => !copies.some(copy => newest.includes(copy))

/** @param key slotKey() */
const hasService = ({ services }: ClusterFacts, key: string): boolean => services.has(key.slice(0, key.indexOf('/')))

/** The slots that were scaled away may never return, so only the change that leaves their data behind reports it. */
function newlyLeftByFormerSlots(facts: ClusterFacts, service: ServiceFact): Use[] {
  const prefix = slotKey(service.id, '')
  const used = copiesFor(facts, service).flatMap(({ uses }) => Object.keys(uses).filter(key => key.startsWith(prefix)))
  const wanted = new Set(slotsWithData(service))
  const slots = [...new Set(used.map(key => key.slice(prefix.length)))].filter(slot => !wanted.has(slot))
  const leftBy = (version: ServiceFact | undefined): Use[] =>
    version === undefined || slots.length === 0 ? [] : [...usesOf(facts, version, slots)].filter(isLeft)
  const known = new Set(leftBy(facts.services.get(service.id)).flatMap(({ newest }) => newest))
  return leftBy(service).filter(({ newest }) => !known.has(newest[0]!))
}

/** The volumes with data that a slot has, and does not have in the next version. */
function unmounted(facts: ClusterFacts, service: ServiceFact): Copies[] {
  const before = facts.services.get(service.id)
  if (before === undefined) return []
  // A mount that is now declared disposable, or shared with the device that it had, still mounts its data.
  const hadDevice = ({ driverOptions, source }: TaskMount): boolean =>
    driverOptions !== undefined
    && before.spec.task.mounts?.some(old => old.source === source && old.driverOptions?.device === driverOptions.device)
      === true
  const mounts = service.spec.task.mounts?.map(mount =>
    mount.labels?.[STORAGE_LABEL] === 'disposable' || hadDevice(mount) ? byName(mount) : mount
  )
  const next = withTask(service, { mounts })
  return [...usesOf(facts, before)].flatMap(({ copies, slot }) => {
    const lost = copies.filter(({ name, node }) => !volumeNamesOn(next, slot, facts.nodes.get(node)).includes(name))
    return lost.some(copy => lastUseMs(service, copy) > 0) ? [lost] : []
  })
}

/** `--on-node-loss wait` keeps one task in each slot, which is not one writer if several slots mount the same files. */
export function sharedWriterWarnings(facts: ClusterFacts, service: ServiceFact): string[] {
  const { name, replicas, task } = service.spec
  if (!isExclusive(service) || (replicas ?? 0) < 2 || (task.job?.maxConcurrent ?? Infinity) < 2) return []
  const { external } = locate(facts, service, '1', null)
  return limited((task.mounts ?? []).flatMap(({ driverOptions, labels, readOnly, source = '' }) => {
    const storage = storageOf(driverOptions, labels)
      ?? external.find(copies => copies[0]!.name === source)?.[0]!.storage
    const isPerSlot = `${driverOptions?.device} ${driverOptions?.o}`.includes('{{')
    return storage !== 'shared' || readOnly === true || isPerSlot ? []
      : `the ${replicas} replicas of service ${name} all write to shared volume "${source}", despite --on-node-loss wait; `
        + 'for a single writer, run one replica'
  }))
}

/** @param changed nodes as a command leaves them, with other labels or another role */
export function strandedWarnings(facts: ClusterFacts, changed: readonly NodeFact[]): string[] {
  const nodes = new Map([...facts.nodes, ...changed.map(node => [node.id, node] as const)])
  return limited([...facts.services.values()].flatMap(service => {
    const { name, task } = service.spec
    const unfit = new Set(changed.filter(node => !fits(task, node)).map(({ id }) => id))
    const isStranded = ({ copies }: Use): boolean =>
      copies.some(({ node }) => unfit.has(node))
      && copies.every(({ node }) => !nodes.has(node) || !fits(task, nodes.get(node)!))
    return unfit.size === 0 ? [] : [...usesOf(facts, service)].filter(isStranded).map(({ copies }) => {
      const where = nodesOf(facts, copies)
      return `service ${name} stops and waits: volume "${copies[0]!.name}" is on ${where}, which does not meet its `
        + `constraints; change ${where} or the constraints, or move the volume`
    })
  }))
}

export type OlderCopy = Readonly<{ service: string; current: VolumeFact; older: VolumeFact }>

/** Copies that no service uses, of volumes that a slot has since used on another node. */
export function olderCopies(facts: ClusterFacts): OlderCopy[] {
  const users = volumeUsers(facts)
  const found = new Map<VolumeFact, OlderCopy>()
  for (const service of facts.services.values()) {
    // A volume that was local before its mount got shared storage is an older copy too.
    const mounts = service.spec.task.mounts
      ?.map(mount => storageOf(mount.driverOptions, mount.labels) === 'shared' ? byName(mount) : mount)
    for (const { copies, slot } of usesOf(facts, withTask(service, { mounts }))) {
      const key = slotKey(service.id, slot)
      const current = lastUsedBy(copies, key)
      if (current === undefined) continue
      // A copy of another slot has the data of that slot, even while it is scaled away.
      const isFormer = (use: string): boolean =>
        use === key
        || (!hasService(facts, use) && !isSharedName(service, slot, current.name))
      for (const older of facts.volumesNamed(current.name).values()) {
        const isOlder = older.storage === undefined && rankOf(older) > 0 && rankOf(older) < rankOf(current)
        if (!isOlder || users.has(older) || !Object.keys(older.uses).every(isFormer)) continue
        found.set(older, { service: service.spec.name, current, older })
      }
    }
  }
  return [...found.values()]
}

function nodesOf({ nodes }: ClusterFacts, copies: Copies): string {
  return shortList(copies.map(({ node }) => nodes.get(node)?.name ?? node).sort())
}

function limited(all: readonly string[]): string[] {
  const texts = [...new Set(all)]
  const more = texts.length - WARNINGS_MAX
  return [...texts.slice(0, WARNINGS_MAX), ...more > 0 ? [`the same applies to ${more} more of the volumes`] : []]
    .map(text => `warning: ${text}`)
}
