// The way of tasks out of the cluster: a gateway network between each of them and its host, which
// no other node knows of. docs/explanation/load-balancing.md says why it is made of veth pairs.
//
// What it changes on the host stands in the state file before it is changed. The host's side is
// there while a daemon runs, and stays without one as long as a task has a plug in it.
import { AbsentError } from '../../../base/errors.ts'
import { makeTaskId } from '../../../base/ids.ts'
import { fromUint32, macOf, parseAddress, parsePrefix, toUint32 } from '../../../base/ip.ts'
import type { Index } from '../../../base/watched-map.ts'
import { AddressPool } from '../../../cluster/networks/ipam.ts'
import { takenByNetwork } from '../../../cluster/networks/subnets.ts'
import { changeNft, nftGeneration, openNftables } from '../../../kernel/firewall/nft.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { INGRESS_DEVICE } from '../ingress/device.ts'
import { hostSubnets } from '../networks/host-subnets.ts'
import type { NetworkRecord, PlugRecord, TaskRecord, WayOutRecord } from '../../store/state.ts'
import { netnsOf } from '../networks/endpoints.ts'
import type { Needs } from '../parts.ts'
import {
  GATEWAY_DEVICE, type GatewayAddress, leadsElsewhere, removeGatewayDevice, removePlug, setGatewayDevice, setPlug,
} from './devices.ts'
import { WayOutFaults } from './faults.ts'
import { leadOutside } from './outside.ts'
import { HOST_END_PREFIX, noRules, wayOutRules } from './rules.ts'
import { chooseWayOutSubnet } from './subnet.ts'
import { areOpen, closedUplinks, closeUplinks, openUplinks } from './uplinks.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'state'>

/** Of the task's id in the name of the host's end: with the prefix it is as long as may be. */
const DEVICE_DIGITS = 12
/** Docker's ingress has the second address on each node, and tasks those from the third on. */
const KEPT_ADDRESS = 2

export class WayOut {
  readonly faults: WayOutFaults
  readonly #parts: Parts
  readonly #host: Rtnetlink
  readonly #plugged: Index<TaskRecord>
  #pool: AddressPool | null = null
  #nftables: Rtnetlink | undefined
  /** Of the packet filter, after our last change of it. */
  #generation = -1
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
      // Whoever made the namespace may lead it outside, too.
      const isLed = task.givenNetns !== null && await leadsElsewhere(netnsOf(task), task.wayOut.interface)
      await setPlug(this.#host, netnsOf(task), task.wayOut, gatewayOf(wayOut),
        isLed ? Promise.resolve(false) : this.#opening!)
    } catch (error) {
      this.faults.tell('devices', error)
    }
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
    if (this.#opening !== undefined && await this.#isOpen(wayOut)) await this.#hold(wayOut)
    else await this.#makeOpen(wayOut)
    await this.#opening
  }

  /** A change: the daemon ends. */
  async end(): Promise<void> {
    // Routing into exposed networks depends on the opened uplinks.
    if (!this.#isUsed() && this.#parts.state.exposures.size === 0) await this.#takeDown()
    this.#nftables?.close()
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

  async #isOpen(wayOut: WayOutRecord): Promise<boolean> {
    const { opened } = wayOut
    if (this.faults.has('filter') || this.#isForTasks !== this.#isUsed()) return false
    try {
      const wanted = await closedUplinks(this.#host, opened, gatewayOf(wayOut).address)
      return wanted.length === opened.length && areOpen(opened)
        && await nftGeneration(this.#filter()) === this.#generation
    } catch {
      return false // it is tried again from the beginning, which tells what is wrong
    }
  }

  /** Let packets through. @returns false, and the reason is told, when that cannot be */
  async #open(): Promise<boolean> {
    try {
      const { subnet, opened: before } = this.#parts.state.wayOut!
      const opened = await closedUplinks(this.#host, before, gatewayOf(this.#parts.state.wayOut!).address)
      this.#update({ opened })
      const generation = await nftGeneration(this.#filter())
      const { port: udpPort } = this.#parts.config.underlay
      await changeNft(wayOutRules({ subnet, opened, ingressDevice: INGRESS_DEVICE, udpPort,
        isUsed: this.#isForTasks }))
      this.#generation = generation + 1
      openUplinks(opened) // after the rules, which keep others out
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
      await removeGatewayDevice(this.#host)
      closeUplinks(this.#parts.state.wayOut!.opened)
      await changeNft(noRules()).catch(error => {
        if (!(error instanceof AbsentError)) throw error // else we have made no rules either
      })
      this.#update({ opened: [], isStanding: false })
    } catch (error) {
      this.faults.tell('filter', error)
    }
  }

  #filter(): Rtnetlink {
    this.#nftables ??= openNftables()
    return this.#nftables
  }

  #poolOf({ lastGiven, subnet }: WayOutRecord): AddressPool {
    this.#pool ??= makePool(subnet, lastGiven, this.#parts)
    return this.#pool
  }
}

export function gatewayOf({ subnet }: Pick<WayOutRecord, 'subnet'>): GatewayAddress {
  const address = parsePrefix(subnet).first.plus(1).toString()
  return { subnet, address, mac: macOf(address) }
}

function makePool(text: string, lastGiven: number | null, { config, state }: Parts): AddressPool {
  const subnet = parsePrefix(text)
  const inUse = state.tasks.list().flatMap(task =>
    task.wayOut === null ? [] : [parseAddress(task.wayOut.address)])
  const last = lastGiven === null ? subnet.first : fromUint32(lastGiven)
  return new AddressPool(subnet, subnet.first.plus(1), { last, taken: [subnet.first.plus(KEPT_ADDRESS), ...inUse] },
    config.addresses.restSeconds * 1000)
}
