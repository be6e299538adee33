// The way of tasks out of the cluster: a gateway network between each of them and its host, which
// no other node knows of. docs/explanation/load-balancing.md says why it is made of veth pairs.
//
// What it changes on the host stands in the state file before it is changed. The host's side is
// there while a daemon runs, and stays without one as long as a task has a plug in it.
import { makeTaskId } from '../../../base/ids.ts'
import { fromUint32, macOf, parseAddress, parsePrefix, toUint32 } from '../../../base/ip.ts'
import type { Index } from '../../../base/watched-map.ts'
import { AddressPool } from '../../../cluster/networks/ipam.ts'
import { takenByNetwork } from '../../../cluster/networks/subnets.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import type { Ipv6Forwarding } from '../host/ipv6-forwarding.ts'
import { KeptTable } from '../host/kept-table.ts'
import { GATEWAY_DEVICE, HOST_END_PREFIX, INGRESS_DEVICE } from '../host/names.ts'
import { hostSubnets } from '../networks/host-subnets.ts'
import type { NetworkRecord, PlugRecord, TaskRecord, WayOutRecord } from '../../store/state.ts'
import { netnsOf } from '../networks/endpoints.ts'
import type { Needs } from '../parts.ts'
import { leadsElsewhere, removeGatewayDevice, removePlug, setGatewayDevice, setPlug } from './devices.ts'
import { WayOutFaults } from './faults.ts'
import { Ipv6Egress } from './ipv6.ts'
import { leadOutside } from './outside.ts'
import { EGRESS_TABLES, wayOutRules } from './rules.ts'
import { chooseWayOutSubnet, gatewayOf } from './subnet.ts'
import { areOpen, closedUplinks, closeUplinks, openUplinks } from './uplinks.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'state'> & Readonly<{
  ipv6Forwarding: Ipv6Forwarding
  policy: Readonly<{ protect(task: TaskRecord): Promise<void> }>
}>

/** Of the task's id in the name of the host's end: with the prefix it is as long as may be. */
const DEVICE_DIGITS = 12
/** Docker's ingress has the second address on each node, and tasks those from the third on. */
const KEPT_ADDRESS = 2

export class WayOut {
  readonly faults: WayOutFaults
  readonly ipv6: Ipv6Egress
  readonly #parts: Parts
  readonly #host: Rtnetlink
  readonly #plugged: Index<TaskRecord>
  readonly #table = new KeptTable(EGRESS_TABLES[4])
  #pool: AddressPool | null = null
  #opening: Promise<boolean> | undefined
  #making: Promise<void> | undefined
  /** Whether our rules are those for tasks. */
  #isForTasks = false

  /** @param host a netlink socket in the machine's own namespace */
  constructor(parts: Parts, host: Rtnetlink) {
    this.#parts = parts
    this.#plugged = parts.state.tasks.index(task => task.wayOut === null ? null : '')
    this.#host = host
    this.faults = new WayOutFaults(parts.log)
    this.ipv6 = new Ipv6Egress({ ...parts, host })
  }

  /** Whether a task that begins in these networks gets a way out; in none it has nothing else. */
  isFor(networks: readonly NetworkRecord[]): boolean {
    return this.#parts.config.wayOut.enabled && this.#parts.state.wayOut?.isStanding === true
      && (networks.length === 0 || leadOutside(networks))
  }

  /** @throws LimitError when no address is free */
  plan(taskId: string, device: string): PlugRecord {
    const address = this.#poolOf(this.#parts.state.wayOut!).allocate(this.#parts.clock.nowMs())
    this.#update({ lastGiven: toUint32(address) })
    return {
      interface: device, address: address.toString(), mac: macOf(address.toString()),
      device: `${HOST_END_PREFIX}${taskId.slice(0, DEVICE_DIGITS)}`,
    }
  }

  /** Applies the task's network policies to its veth pair. @throws if the pair must stay down */
  protect(task: TaskRecord): Promise<void> {
    return this.#parts.policy.protect(task)
  }

  /** Give the task its plug. A host that does not let us is told of, and the task does without. */
  async attach(task: TaskRecord): Promise<void> {
    const { wayOut } = this.#parts.state
    if (task.wayOut === null || wayOut === null) return
    if (this.#opening === undefined || !this.#isForTasks) {
      // Once for all tasks that are attached at the same time.
      this.#making ??= this.#makeOpen(wayOut).finally(() => { this.#making = undefined })
      await this.#making
    }
    try {
      await this.protect(task)
      // Whoever made the namespace may lead it outside, too.
      const isLed = task.givenNetns !== null && await leadsElsewhere(netnsOf(task), task.wayOut.interface)
      const reach = Promise.all([this.#opening!, this.ipv6.prepare(task)])
        .then(([isOpen, wanted]) => isOpen && !isLed ? wanted : 'none' as const)
      await setPlug(this.#host, netnsOf(task), task.wayOut, gatewayOf(wayOut), reach)
    } catch (error) {
      return this.faults.tell('devices', error)
    }
    await this.ipv6.attach(task)
  }

  /** Take it away. */
  async detach(task: TaskRecord): Promise<void> {
    const plug = task.wayOut
    if (plug === null || this.#parts.state.wayOut === null) return
    await removePlug(this.#host, plug)
    this.#parts.state.tasks.update(task, { wayOut: null })
    this.release(plug)
  }

  /** Frees the address of a plug that no task has. */
  release(plug: PlugRecord | null): void {
    const { clock, state } = this.#parts
    if (plug !== null) this.#poolOf(state.wayOut!).release(parseAddress(plug.address), clock.nowMs())
  }

  /** A change: the host's side is made, or what somebody took away of it is made again. */
  async look(): Promise<void> {
    this.faults.retry('devices')
    if (!this.#isUsed()) await this.#choose()
    const { wayOut } = this.#parts.state
    if (wayOut === null || !wayOut.isStanding) return
    await this.#makeOpen(wayOut)
    await this.#opening
    await this.ipv6.look()
  }

  /** A change: the daemon ends. */
  async end(): Promise<void> {
    // Routing into exposed networks depends on the opened uplinks.
    if (!this.#isUsed() && this.#parts.state.exposures.size === 0) await this.#takeDown()
    this.#table.close()
    this.ipv6.close()
  }

  /** Choose a subnet while none is in use, by what the machine uses itself now. */
  async #choose(): Promise<void> {
    const { config, state } = this.#parts
    if (!config.wayOut.enabled) return this.#takeDown()
    try {
      const subnet = chooseWayOutSubnet([...await hostSubnets(this.#host, GATEWAY_DEVICE),
        ...state.networks.list().map(({ name, subnet: one }) => takenByNetwork(one, name))],
      config.wayOut.subnet)
      this.faults.heal('subnet')
      if (state.wayOut?.isStanding === true && state.wayOut.subnet === subnet) return
      await this.#takeDown()
      this.#stand(subnet)
    } catch (error) {
      await this.#takeDown()
      this.faults.tell('subnet', error)
    }
  }

  /** From here on things of it may be in the kernel. */
  #stand(subnet: string): void {
    const { state } = this.#parts
    if (state.wayOut?.subnet === subnet) return this.#update({ isStanding: true })
    this.#pool = null
    state.set({ wayOut: { id: makeTaskId(), createdAt: new Date(this.#parts.clock.wallMs()).toISOString(),
      subnet, lastGiven: null, isStanding: true, opened: [] } })
  }

  #update(patch: Partial<WayOutRecord>): void {
    const { state } = this.#parts
    state.set({ wayOut: { ...state.wayOut!, ...patch } })
  }

  /** Routes to tasks name the gateway's address; the packet filter may come a little later. */
  async #makeOpen(wayOut: WayOutRecord): Promise<void> {
    await this.#hold(wayOut)
    this.#isForTasks = this.#isUsed()
    // One after the other, so that the rules of the last one stay.
    this.#opening = Promise.resolve(this.#opening).then(() => this.#open())
  }

  async #hold(wayOut: WayOutRecord): Promise<void> {
    try {
      await setGatewayDevice(this.#host, gatewayOf(wayOut))
    } catch (error) {
      this.faults.tell('devices', error)
    }
  }

  #isUsed(): boolean {
    return this.#plugged('').size > 0
  }

  /** Let packets through. @returns false, and the reason is told, when that cannot be */
  async #open(): Promise<boolean> {
    try {
      const { subnet, opened: before } = this.#parts.state.wayOut!
      const opened = await closedUplinks(this.#host, before, gatewayOf(this.#parts.state.wayOut!).address)
      this.#update({ opened })
      const { mesh: { port: gossipPort }, underlay: { port: udpPort } } = this.#parts.config
      await this.#table.set(wayOutRules({ subnet, opened, ingressDevice: INGRESS_DEVICE, udpPort, gossipPort,
        isUsed: this.#isForTasks }))
      if (!areOpen(opened)) openUplinks(opened) // after the rules, which keep others out
      this.faults.heal('filter')
      return true
    } catch (error) {
      this.faults.tell('filter', error)
      return false
    }
  }

  async #takeDown(): Promise<void> {
    const { wayOut } = this.#parts.state
    this.#opening = undefined
    if (wayOut === null || !wayOut.isStanding) return
    try {
      await this.ipv6.takeDown()
      await removeGatewayDevice(this.#host)
      closeUplinks(this.#parts.state.wayOut!.opened)
      await this.#table.remove()
      this.#update({ opened: [], isStanding: false })
    } catch (error) {
      this.faults.tell('filter', error)
    }
  }

  #poolOf({ lastGiven, subnet }: WayOutRecord): AddressPool {
    this.#pool ??= makePool(subnet, lastGiven, this.#parts)
    return this.#pool
  }
}

function makePool(text: string, lastGiven: number | null, { config, state }: Parts): AddressPool {
  const subnet = parsePrefix(text)
  const inUse = state.tasks.list().flatMap(task =>
    task.wayOut === null ? [] : [parseAddress(task.wayOut.address)])
  const last = lastGiven === null ? subnet.first : fromUint32(lastGiven)
  return new AddressPool(subnet, subnet.first.plus(1), { last, taken: [subnet.first.plus(KEPT_ADDRESS), ...inUse] },
    config.addresses.restSeconds * 1000)
}
