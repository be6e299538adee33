// Who wants an address of a network, and the order in which they get one: nodes on the ingress network, then by age
// services, each its own address before those of its slots, and requests.
import { compareText } from '../../base/text.ts'
import type { ClusterFacts, ServiceFact } from '../services/facts.ts'
import { isJob } from '../services/jobs.ts'
import { existingRow, serviceOfKey, tombstoneKey } from '../services/removals.ts'
import { type Holder, leaseKey, type ServiceRow } from '../services/rows.ts'
import {
  compareSlots, isWantedSlot, leaseSides, leaseSlot, replaceOrder, scaledSlots, wantedSlots,
} from '../services/slots.ts'

export type Want = Readonly<{
  /** leaseKey() of the holder */
  key: string
  /** The address that was named, or null for the next one. */
  named: string | null
  /** Id of the node whose own task it is for; null for services. */
  node: string | null
  /** Whoever wants it is not here: it keeps what it has, and gets nothing new. */
  isAway: boolean
  /** When the service or request was created, in milliseconds since 1970; -1 for nodes. */
  createdAt: number
  /** Orders wants of the same age. */
  owner: string
  /** As leaseSlot() calls it; empty if the holder is not a slot. */
  slot: string
}>

/** Whether workers may request addresses in a network, for standalone tasks and for their hosts. */
export function isOpenToWorkers(network: Readonly<{ attachable: boolean; expose?: boolean | undefined }>): boolean {
  return network.attachable || network.expose === true
}

/** The VIP that a service has chosen. Unlike the address of a request, it replaces one that is already held. */
export const chosenBy = (want: Want | undefined): string | null => want?.node === null ? want.named : null

export function compareWants(a: Want, b: Want): number {
  return a.createdAt - b.createdAt || compareText(a.owner, b.owner) || compareSlots(a.slot, b.slot)
}

/** `want` is undefined if the holder wants no address. */
type SetWant = (network: string, key: string, want: Want | undefined) => void
type Wanting = Pick<ServiceFact, 'generation' | 'id' | 'slots' | 'spec'> & Readonly<{ row: ServiceRow }>

/** Reports which addresses services want, now and after each change of the facts. */
export function watchServiceWants(facts: ClusterFacts, setWant: SetWant): void {
  const services = new Map<string, Wanting>()
  const globals = new Set<string>()
  const tasksIn = facts.tasks.index(({ service, slot }) => `${service}/${slot}`)

  function set({ id, row, spec }: Wanting, holder: Holder, isWanted: boolean): void {
    for (const { id: network, vip = null } of spec.task.networks) {
      const key = leaseKey(network, holder)
      setWant(network, key, !isWanted ? undefined : { key, named: holder.kind === 'vip' ? vip : null, node: null,
        isAway: false, createdAt: row.createdAt, owner: id, slot: holder.kind === 'slot' ? holder.slot : '' })
    }
  }

  function setSlots(service: Wanting | undefined, slots: Iterable<string>, exists = true): void {
    if (service === undefined) return
    for (const slot of slots) {
      // A slot of a job has an address only while it has a live task.
      const isWanted = !isJob(service) && isWantedSlot(service, slot, facts.nodes.get(slot))
      const sides = !exists ? [] : leaseSides([...tasksIn(`${service.id}/${slot}`).values()],
        isWanted, replaceOrder(service, facts.rollouts.get(service.id), slot))
      for (const side of [0, 1]) {
        set(service, { kind: 'slot', service: service.id, slot: leaseSlot(slot, side) }, sides.includes(side))
      }
    }
  }

  function setAll(service: Wanting | undefined, exists: boolean): void {
    if (service === undefined) return
    set(service, { kind: 'vip', service: service.id }, exists && service.spec.endpointMode === 'vip')
    const used = [...facts.tasksOf(service.id).values()].map(task => task.slot)
    setSlots(service, new Set([...wantedSlots(service, facts.nodes.values()), ...used]), exists)
  }

  /** A removed service keeps its addresses until its tasks have ended. */
  function followService(id: string): void {
    const existing = existingRow(facts.rows, id)
    const row = existing ?? (facts.liveTasksOf(id).size > 0 ? facts.rows.get(tombstoneKey(id)) : undefined)
    const before = services.get(id)
    if (row === before?.row) return
    const after: Wanting | undefined = row && { id, row, generation: row.generation, slots: row.slots,
      spec: existing?.spec ?? { ...row.spec, mode: 'replicated', replicas: 0 } }
    if (after === undefined) services.delete(id)
    else services.set(id, after)
    if (after?.spec.mode === 'global') globals.add(id)
    else globals.delete(id)
    const scaled = row?.createdAt === before?.row.createdAt ? scaledSlots(after, before) : null
    if (scaled !== null) return setSlots(after, scaled)
    setAll(before, false)
    setAll(after, true)
  }

  facts.rows.watch(key => followService(serviceOfKey(key)))
  facts.rollouts.watch((id, after, before) =>
    setSlots(services.get(id), [...before?.slots ?? [], ...after?.slots ?? []]))
  facts.nodes.watch(node => {
    for (const id of globals) setSlots(services.get(id), [node])
  })
  facts.tasks.watch((_, after, before) => {
    const isSameSlot = before?.service === after?.service && before?.slot === after?.slot
    const tasks = (isSameSlot ? [after] : [before, after]).filter(task => task !== undefined)
    for (const task of tasks) setSlots(services.get(task.service), [task.slot])
    for (const task of tasks) followService(task.service)
  })
}
