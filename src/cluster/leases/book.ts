// The addresses of all networks according to the tables: which endpoints request one, which have one, and why a request
// is refused. Every node keeps this book up to date; the allocator of a network acts on it.
import { Agenda } from '../../base/agenda.ts'
import { parsePrefix } from '../../base/ip.ts'
import type { Watched } from '../../base/watched-map.ts'
import type { PoolUsage } from '../networks/ipam.ts'
import { VNI_INGRESS } from '../networks/subnets.ts'
import type { ClusterFacts, NodeFact } from '../services/facts.ts'
import { leaseKey, parseLeaseKey, type RequestRow } from '../services/rows.ts'
import { isHeld, type LeaseFacts, type LeaseStep, leaseStep, NetworkLeases } from './allocator.ts'
import { allocatorOf, missingManagers, shareOf } from './share.ts'
import { COUNTER_BITS, type Lease } from './space.ts'
import { isOpenToWorkers, type Want, watchServiceWants } from './wants.ts'

/** Keys of requests and endpoints begin with "NODE/". */
export type LeaseTables = Readonly<{
  networks: Watched<Readonly<{
    name: string; subnet: string; gateway: string; vni: number; attachable: boolean; expose?: boolean | undefined
    subnet6?: string | undefined; ipRange?: string | undefined
  }>>
  leases: Watched<Lease>
  requests: Watched<RequestRow & Readonly<{ hidden: boolean; stamp: bigint }>>
  endpoints: Watched<Readonly<{ network: string; address: string; stamp: bigint; permitted?: string[] | undefined }>>
}>

type BookStep = Pick<LeaseStep, 'moved' | 'nextMs' | 'writes'> & Readonly<{
  /** Errors by network id. The other networks are not affected. */
  failures: ReadonlyMap<string, unknown>
}>

export class LeaseBook {
  readonly #facts: ClusterFacts
  readonly #tables: LeaseTables
  /** By network id. A removed network stays while it has leases. */
  readonly #networks = new Map<string, NetworkLeases>()
  readonly #due = new Agenda()

  constructor(facts: ClusterFacts, tables: LeaseTables) {
    this.#facts = facts
    this.#tables = tables
    const ingress = new Set<string>()
    tables.networks.watch((id, after) => {
      this.#change(id, leases => leases.setNetwork(after ?? null))
      if (after?.vni === VNI_INGRESS) ingress.add(id)
      else if (!ingress.delete(id)) return
      for (const node of facts.nodes.values()) this.#setNodeWant(id, node.id, ingress.has(id) ? node : undefined)
    })
    facts.nodes.watch((id, after, before) => {
      for (const network of ingress) this.#setNodeWant(network, id, after)
      if (after?.role !== 'manager' && before?.role !== 'manager') return
      for (const network of this.#networks.keys()) this.#due.mark(network)
    })
    watchServiceWants(facts, (network, key, want) => this.#setWant(network, key, want))
    tables.requests.watch((owner, after, before) => {
      const [node = '', request = ''] = owner.split('/')
      const holder = { kind: 'ask', node, request } as const
      if (before !== undefined) this.#setWant(before.network, leaseKey(before.network, holder), undefined)
      if (after === undefined) return
      const key = leaseKey(after.network, holder)
      this.#setWant(after.network, key, { key, named: after.wanted, node, isAway: after.hidden,
        createdAt: Number(after.stamp >> COUNTER_BITS), owner, slot: '' })
    })
    facts.services.watch((id, after, before) => {
      for (const service of [before, after]) {
        const { networks = [], permittedAddresses } = service?.spec.task ?? {}
        if (!permittedAddresses?.length) continue
        for (const network of networks.filter(one => !ingress.has(one.id))) {
          this.#setPermitted(network.id, `service ${id}`, service === after ? permittedAddresses : undefined)
        }
      }
    })
    for (const kind of ['requests', 'endpoints'] as const) {
      tables[kind].watch((key, after, before) => {
        if (before?.permitted !== undefined) this.#setPermitted(before.network, `${kind} ${key}`, undefined)
        if (after?.permitted !== undefined) this.#setPermitted(after.network, `${kind} ${key}`, after.permitted)
      })
    }
    tables.leases.watch((key, after) => {
      const network = parseLeaseKey(key)?.network
      if (network !== undefined) this.#change(network, leases => leases.setLease(key, after))
    })
    tables.endpoints.watch((key, after, before) => {
      if (before !== undefined) this.#change(before.network, leases => leases.setInUse(key, undefined))
      if (after === undefined) return
      const { address, network, stamp } = after
      this.#change(network, leases => leases.setInUse(key, { address, stamp, node: key.split('/', 1)[0]! }))
    })
  }

  /**
   * Takes a step over each network that `self` allocates and that has changed or has a deadline.
   * @param limit see NetworkLeases.step(); it holds for all networks together
   */
  step(self: string, wallMs: number, restMs: number, limit = Infinity): BookStep {
    const steps: LeaseStep[] = []
    const failures = new Map<string, unknown>()
    let room = limit
    for (const id of this.#due.take(wallMs)) {
      const leases = this.#networks.get(id)
      if (leases === undefined || this.allocatorOf(id) !== self) {
        leases?.pause()
        continue
      }
      try {
        const step = leases.step({ ...this.#shareOf(id, self), refusalOf: want => this.#refusalOf(id, want) },
          wallMs, restMs, room)
        steps.push(step)
        room -= step.writes.length
        if (step.writes.length > 0) this.#due.mark(id)
        this.#due.markAt(id, step.nextMs)
      } catch (error) {
        leases.pause()
        failures.set(id, error)
      }
    }
    return { writes: steps.flatMap(step => step.writes), moved: steps.flatMap(step => step.moved), failures,
      nextMs: this.#due.nextMs }
  }

  /** Makes the next step visit a network whose last one has failed. */
  retry(networkId: string): void {
    this.#due.mark(networkId)
  }

  /** The manager that gives the addresses of a network now; null if none is here. */
  allocatorOf(networkId: string): string | null {
    return allocatorOf(networkId, [...this.#facts.nodes.values()])
  }

  /** Everything that the allocator of a network goes by. */
  factsOf(networkId: string): LeaseFacts {
    const allocator = this.allocatorOf(networkId)
    return { ...(this.#networks.get(networkId) ?? new NetworkLeases()).facts,
      refusalOf: want => this.#refusalOf(networkId, want),
      ...allocator === null ? { share: null } : this.#shareOf(networkId, allocator) }
  }

  usageOf(networkId: string, wallMs: number, restMs: number): PoolUsage {
    return (this.#networks.get(networkId) ?? new NetworkLeases()).usage(wallMs, restMs)
  }

  /**
   * Who is to have an address of this network and has none: keys of leases, each with the reason. One that is about to
   * get it is not among them.
   */
  lacksOf(networkId: string, wallMs: number, restMs?: number): ReadonlyMap<string, string> {
    const facts = this.factsOf(networkId)
    if (this.allocatorOf(networkId) !== null) {
      return leaseStep(afterFreeing(facts, wallMs), new Map(), wallMs, restMs).lacks
    }
    const name = this.#tables.networks.get(networkId)?.name ?? networkId
    return new Map(facts.wants.filter(({ key }) => !isHeld(this.#tables.leases.get(key))).map(({ key }) =>
      [key, `no manager is reachable to allocate an address on network ${name}; check \`tapmesh node ls\``]))
  }

  /** Services and ingress endpoints follow from signed rows. A request is only the claim of its node. */
  #refusalOf(networkId: string, { key, node }: Want): string | null {
    const network = this.#tables.networks.get(networkId)
    if (network === undefined || isOpenToWorkers(network)) return null
    if (parseLeaseKey(key)?.holder.kind !== 'ask' || this.#facts.nodes.get(node!)?.role === 'manager') return null
    return `network "${network.name}" is not attachable, so a worker can use it only for service tasks; `
      + 'run the command on a manager, or recreate the network with --attachable or --expose'
  }

  #shareOf(networkId: string, allocator: string): Pick<LeaseFacts, 'mayBorrow' | 'share'> {
    const network = this.#tables.networks.get(networkId)
    const managers = [...this.#facts.nodes.values()].filter(node => node.role === 'manager')
    const missing = missingManagers(managers).length
    if (network === undefined || missing === 0) return { share: null }
    return { share: shareOf(networkId, parsePrefix(network.ipRange ?? network.subnet), managers.map(node => node.id), allocator),
      mayBorrow: 2 * missing < managers.length }
  }

  #setNodeWant(network: string, id: string, node: NodeFact | undefined): void {
    const key = leaseKey(network, { kind: 'node', node: id })
    this.#setWant(network, key, node && { key, named: null, node: id, isAway: !node.isAlive, createdAt: -1,
      owner: `${node.joinedAt} ${id}`, slot: '' })
  }

  #setWant(network: string, key: string, want: Want | undefined): void {
    this.#change(network, leases => leases.setWant(key, want))
  }

  #setPermitted(network: string, key: string, list: readonly string[] | undefined): void {
    this.#change(network, leases => leases.setPermitted(key, list))
  }

  /** @param change returns whether the network needs a step */
  #change(id: string, change: (leases: NetworkLeases) => boolean): void {
    const leases = this.#networks.get(id) ?? new NetworkLeases()
    if (change(leases)) this.#due.mark(id)
    if (leases.isEmpty) this.#networks.delete(id)
    else this.#networks.set(id, leases)
  }
}

/** The allocator is about to free the leases that no request refers to, so they are no reason to refuse an address. */
function afterFreeing(facts: LeaseFacts, wallMs: number): LeaseFacts {
  const wanted = new Set(facts.wants.map(({ key }) => key))
  const stamp = BigInt(Math.floor(wallMs)) << COUNTER_BITS
  return { ...facts, leases: facts.leases.map(lease =>
    lease.freed || wanted.has(lease.key) ? lease : { ...lease, freed: true, stamp }) }
}
