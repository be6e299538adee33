// Egress: a gateway network between each task and its host, which no other node knows of.
// src/daemon/network/README.md explains why it consists of veth pairs.
//
// The host's side exists while a daemon runs, and stays without one as long as a task uses it.
import { messageOf } from '../../../base/errors.ts'
import { makeTaskId } from '../../../base/ids.ts'
import { type Family, IpAddress, macOf, parseAddress, parseIpPrefix, parsePrefix } from '../../../base/ip.ts'
import { requireModules } from '../../../base/requirements.ts'
import type { Index } from '../../../base/watched-map.ts'
import { DOCKER_GATEWAY } from '../../../cluster/networks/bridge.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { AddressPool } from '../../../cluster/networks/ipam.ts'
import { INGRESS_NETWORK, takenByNetwork, VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { writeSysctl } from '../../../kernel/device/sysctl.ts'
import { deleteLink } from '../../../kernel/netlink/link.ts'
import type { EndpointRecord, NetworkRecord, PlugRecord, TaskRecord, WayOutRecord } from '../../store/state.ts'
import { sharedNetworkOf } from '../../store/task-record.ts'
import type { HostFacts } from '../host/facts.ts'
import { GATEWAY_DEVICE, HOST_END_PREFIX, tapOf } from '../host/names.ts'
import type { HostFeature, HostPlan } from '../host/plan.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import { RouteCache } from '../host/route-cache.ts'
import { type Applied, withApplied } from '../endpoints/applied.ts'
import { netnsOf } from '../endpoints/endpoints.ts'
import { hostSubnets, subnetsOf } from '../networks/host-subnets.ts'
import type { SelectedRoutes } from '../networks/route-subnets.ts'
import type { Needs } from '../parts.ts'
import { clearPlugIpv6, removePlug, setPlug, setPlugIpv6, settingOf } from './devices.ts'
import { WayOutFaults } from './faults.ts'
import { uplinkMtu } from './mtu.ts'
import { leadOutside, leadOutsideByIpv6 } from '../endpoints/outside.ts'
import { planEgress } from './plan.ts'
import { mayShareInterfaces, plugAddresses, preferredBridge } from '../networks/plugs.ts'
import { hasPublicRoute } from './reach.ts'
import { leadsElsewhere, type Reach, releaseRoutes } from './routes.ts'
import type { Sender } from './rules.ts'
import { foreignSubnets, type ServicePort, StaleFlows } from './stale-flows.ts'
import { CANDIDATES, chooseWayOutSubnet, egressMtuOf } from '../networks/gateway-subnet.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'loops' | 'state' | 'plane' | 'host' | 'changes' | 'modules'>
  & Readonly<{
    reconciler: HostReconciler
    /** `protect` throws if the task's veth pair must stay down. */
    policy: Readonly<{ protect(task: TaskRecord): Promise<void> }>
  }>

/** Of the task's ID in the name of the host's end, which then has the greatest possible length. */
const DEVICE_DIGITS = 12
/** Docker's ingress has the second address on each node, and tasks those from the third on. */
const KEPT_ADDRESS = 2
const IPV6_DISABLED = 'IPv6 is disabled on this host (net.ipv6.conf.all.disable_ipv6, or ipv6.disable on the kernel '
  + 'command line); enable it, or let tasks use IPv4'

const hostEndOf = (taskId: string): string => `${HOST_END_PREFIX}${taskId.slice(0, DEVICE_DIGITS)}`

export class Egress implements HostFeature {
  readonly name = 'egress'
  /** Whether the host routes each family beyond the private ranges, as of the last pass. */
  isPublic: Readonly<Record<Family, boolean>> = { 4: true, 6: false }
  readonly #parts: Parts
  readonly #faults: Readonly<Record<Family, WayOutFaults>>
  readonly #attached: Index<TaskRecord>
  readonly #flows: StaleFlows
  readonly #routes = new RouteCache<SelectedRoutes>()
  #pool: AddressPool | null = null
  #phase: 'created' | 'running' | 'stopped' = 'created'
  #isPending = false
  /** As of the last pass. The end of the last task does not start one, because another task often follows. */
  #isUsed = { 4: false, 6: false }
  /** Likewise. */
  #senders6: readonly Sender[] = []
  /** Likewise: the bridge networks through which tasks have egress, or would get it. */
  #bridges: readonly NetworkRecord[] = []
  #hasIpv6 = true
  #hostAddresses: HostFacts['addresses'] = []

  constructor(parts: Parts) {
    this.#parts = parts
    this.#attached = parts.state.tasks.index(task => task.wayOut === null ? null : '')
    this.#flows = new StaleFlows({ ...parts, hostAddresses: () => this.#hostAddresses })
    this.#faults = { 4: new WayOutFaults(parts.log), 6: new WayOutFaults(parts.log, 'IPv6 egress') }
    parts.state.networks.watch((_, after, before) => {
      const { bridge, name } = (after ?? before)!
      const isAddedOrRemoved = after === undefined || before === undefined
      if ((bridge !== undefined && isAddedOrRemoved) || name === DOCKER_GATEWAY) parts.reconciler.request()
    })
    parts.state.tasks.watch((_, after, before) => {
      if (before === undefined || (after?.boundPorts ?? before.boundPorts) === undefined) return
      if (after?.wayOut !== before.wayOut) parts.reconciler.request()
    })
  }

  /** Call it once the tasks are adopted. New tasks wait for the subnet; the caller does not. */
  start(): void {
    this.#queueSubnet()
  }

  /** Call it after the last change. Routing into exposed networks depends on the forwarding that egress needs. */
  stop(): void {
    const { state } = this.#parts
    this.#phase = 'stopped'
    this.#flows.stop()
    if (!this.#hasTasks() && state.exposures.size === 0 && state.wayOut !== null) this.#update({ isStanding: false })
  }

  /** Call it when the host has started to route these ports to the ingress device. */
  notePublished(ports: readonly ServicePort[]): void {
    this.#flows.notePublished(ports)
  }

  refresh(): void {
    if (this.#phase === 'running' && !this.#hasTasks()) this.#queueSubnet()
  }

  prepare(host: HostFacts): void {
    const { config, state } = this.#parts
    const dualStack = [...this.#attached('').values()].filter(task => this.hasIpv6(task))
    const hasDualStack = dualStack.length > 0
    // Only the rules for a kernel without that module depend on each task.
    this.#senders6 = host.missingModules.has('fib6') ? dualStack.map(task => this.#sender6(task)) : []
    this.#isUsed = { 4: this.#hasTasks(), 6: hasDualStack }
    this.#hasIpv6 = host.hasIpv6
    this.#hostAddresses = host.addresses
    // Servers and published ports can be bound to the gateway before the first container starts.
    const bridges = new Set([...Array.from(this.#attached('').values(), task => task.wayOut!.bridge),
      ...this.#usableBridges(state.networks.list()).map(({ id }) => id)])
    this.#bridges = state.networks.list().filter(({ id }) => bridges.has(id))
    const hasIpv4 = hasPublicRoute(host, 4)
    this.isPublic = { 4: hasIpv4, 6: (hasDualStack || !hasIpv4) && hasPublicRoute(host, 6) }
    if (hasDualStack && !host.hasIpv6) this.#faults[6].tell('host', IPV6_DISABLED)
    else this.#faults[6].heal('host')
    if (state.wayOut === null) return
    // Docker's users set the MTU by creating that network.
    const dockers = state.networks.list().filter(({ name }) => name === DOCKER_GATEWAY)
    const mtu = config.egress.mtu ?? egressMtuOf({ mtu: uplinkMtu(host) }, dockers)
    const isOnDemand = config.egress.onDemand || state.exposures.list().some(({ isForPods }) => isForPods)
    const isIdle = (isOnDemand && !this.#isUsed[4]) || undefined
    this.#update({ hasIpv6: (hasDualStack && host.hasIpv6) || undefined, mtu, isIdle })
  }

  plan(host: HostFacts, family: Family): HostPlan | null {
    const { config, plane, state: { networks, wayOut } } = this.#parts
    const ingress = networks.named(INGRESS_NETWORK)
    // The host may have started to use the stored subnet.
    if (this.#phase === 'created' && !this.#isUsed[4]) return null
    return planEgress({
      network: wayOut?.isStanding === true ? wayOut : null,
      isUsed: { 4: this.#isUsed[4], 6: this.#isUsed[6] && host.hasIpv6 },
      tunnelPort: config.underlay.port,
      gossipPort: config.mesh.port,
      ingressMtu: ingress && plane.inUse(ingress).mtu,
      forwarded: [...this.#attached('').values()]
        .flatMap(task =>
          task.boundPorts?.map(port => ({ ...port, address: task.wayOut!.address,
            isInBridge: task.wayOut!.bridge !== undefined })
          ) ?? []
        ),
      bridges: this.#bridges.flatMap(one => [{ address: one.gateway, subnet: one.subnet },
        ...one.subnet6 === undefined ? [] : [{ address: ipv6Of(one, one.gateway)!, subnet: one.subnet6 }]]
      ),
      senders6: this.#senders6,
    }, host, family)
  }

  taskDevices(): { name: string; why: string }[] {
    return [...this.#attached('').values()].flatMap(task => [
      { name: task.wayOut!.device, why: `veth pair to task ${task.name}, with a route to ${task.wayOut!.address}` },
      ...sharedNetworkOf(task) === undefined ? []
        : [{ name: tapOf(task),
          why: `passes the frames of task ${task.name} that are not egress to the packet workers` }],
    ])
  }

  /** Why tasks have no egress in this family; null if they have. */
  problem(family: Family): string | null {
    const error = this.#parts.reconciler.errorOf(this.name, family)
    return error === null ? this.#faults[family].reason : messageOf(error)
  }

  /** A new round of repairs starts, which reports the tasks that still fail. */
  forgetTaskFaults(): void {
    for (const faults of Object.values(this.#faults)) faults.retry('devices')
  }

  /** Whether a task that starts in these networks gets egress. One without networks has nothing else. */
  isFor(networks: readonly NetworkRecord[]): boolean {
    const { config, state } = this.#parts
    return config.wayOut.enabled && state.wayOut?.isStanding === true
      && (networks.length === 0 || leadOutside(networks))
  }

  hasIpv6({ endpoints, wayOut }: TaskRecord): boolean {
    const { networks } = this.#parts.state
    return wayOut !== null && leadOutsideByIpv6(endpoints.flatMap(({ network }) => networks.get(network) ?? []))
  }

  /** Which of a new task's networks, if any, shares its egress interface. @param hasHostPort in `host` mode */
  sharedAmong(networks: readonly NetworkRecord[], hasHostPort = false): NetworkRecord | undefined {
    if (!hasHostPort) return preferredBridge(this.#usableBridges(networks))
    // Without IPv6 egress, such a task could not reply to the IPv6 clients of other nodes.
    const canReply = this.#hasIpv6 || !leadOutsideByIpv6(networks)
    return canReply && this.#canShare() ? networks.find(({ vni }) => vni === VNI_INGRESS) : undefined
  }

  /** The egress interface that is also this endpoint's. @throws LimitError as allocate() */
  share(taskId: string, { address, interface: name, mac, network }: EndpointRecord): PlugRecord {
    return this.#parts.state.networks.get(network)!.bridge === undefined
      ? { ...this.allocate(taskId, name), mac, ingress: network }
      : { interface: name, address, mac, device: hostEndOf(taskId), bridge: network }
  }

  /** A container gets its last address if that is free. @throws LimitError when no address is free */
  allocate(taskId: string, device: string): PlugRecord {
    const { clock, state: { tasks, wayOut } } = this.#parts
    const pool = this.#poolOf(wayOut!)
    const remembered = new Set(tasks.list().flatMap(({ container }) => container?.lastEgressAddress ?? []))
    const address = pool.allocatePreferring(clock.nowMs(), tasks.get(taskId)?.container?.lastEgressAddress, remembered)
    this.#update({ lastGiven: Number(pool.last.value) })
    return {
      interface: device,
      address: address.toString(),
      mac: macOf(address.toString()),
      device: hostEndOf(taskId),
    }
  }

  /** Frees an address that no task has. */
  release(plug: PlugRecord | null): void {
    const { clock, state } = this.#parts
    if (plug !== null && plug.bridge === undefined)
      this.#poolOf(state.wayOut!).release(parseAddress(plug.address), clock.nowMs())
  }

  /** Creates or repairs the task's veth pair. After a failure, which `problem()` reports, the task runs without egress. */
  async attach(task: TaskRecord, applied: Applied): Promise<void> {
    const { host, plane, policy, reconciler, state } = this.#parts
    if (task.wayOut === null || state.wayOut === null) return this.#flows.clearFor(task)
    const [netns, plug, addresses, wantsIpv6] = [netnsOf(task), task.wayOut, plugAddresses(state, task)!,
      this.hasIpv6(task)]
    const lacksGateway = plug.bridge !== undefined && !this.#bridges.some(({ id }) => id === plug.bridge)
    if (!this.#isUsed[4] || lacksGateway || (wantsIpv6 && !this.#hasRules6(task))) reconciler.request()
    await reconciler.settled()
    await this.#flows.clearFor(task)
    const isOpen = (family: Family): boolean => reconciler.errorOf(this.name, family) === null
    const isDualStack = wantsIpv6 && this.#hasIpv6 && isOpen(6)
    // The namespace's creator may have given it a default route.
    const reach = async (family: Family, isPublic: boolean): Promise<Reach> =>
      !isOpen(family) || (task.givenNetns !== null && await leadsElsewhere(netns, plug.interface, family))
        ? 'none'
        : isPublic || plug.ingress !== undefined // its clients may have any address
        ? 'all'
        : 'private'
    const networks = task.endpoints.flatMap(one => state.networks.get(one.network) ?? [])
    const mtu = egressMtuOf(state.wayOut, networks)
    const shared = task.endpoints.find(({ network }) => network === sharedNetworkOf(task))
    const sized = { ...plug, mac: shared?.mac ?? plug.mac, mtu, isDualStack,
      routeMtu: Math.min(mtu, ...networks.filter(({ id }) => id === plug.ingress).map(one => plane.inUse(one).mtu)) }
    try {
      await policy.protect(task)
      const isIpv6Only = isDualStack && this.isPublic[6] && !this.isPublic[4]
      if (!isDualStack) await this.#releaseRoutes(task, [6], applied) // before a lower MTU removes them
      await setPlug(host, netns, sized, addresses[4].gateway, await reach(4, !isIpv6Only), applied,
        () => this.#releaseRoutes(task, [4, 6], applied))
      if (task.boundPorts !== undefined && isOpen(4)) writeSysctl(['ipv4', 'conf', plug.device, 'route_localnet'], 1)
    } catch (error) {
      return this.#faults[4].tell('devices', error)
    }
    try {
      const { address, gateway } = addresses[6]
      const isEndpoints = state.networks.get(plug.bridge ?? '')?.subnet6 !== undefined
      if (!isDualStack) return await clearPlugIpv6(netns, plug, { gateway, address: isEndpoints ? null : address })
      const isDeclined = task.sysctls?.[`net.ipv6.conf.${plug.interface}.disable_ipv6`] === '1'
      await setPlugIpv6(host, netns, { ...sized, address }, gateway, await reach(6, this.isPublic[6]), isDeclined,
        applied)
    } catch (error) {
      this.#faults[6].tell('devices', error)
    }
  }

  /** What attach() depends on, apart from the task's networks and the kernel. */
  inputsOf(task: TaskRecord): unknown {
    const { reconciler, state } = this.#parts
    return [task.wayOut, state.wayOut && { ...state.wayOut, freedAddresses: undefined }, this.isPublic, this.#hasIpv6,
      this.#isUsed, reconciler.failures.length]
  }

  /** Whether attach() can wait until its inputs or the devices change. The kernel does not report route_localnet. */
  isSettled(task: TaskRecord): boolean {
    return task.boundPorts === undefined && this.problem(4) === null && this.problem(6) === null
  }

  /** As detach(), for a task that keeps running. If it has changed its routes, a later interface gets none. */
  async disconnect(task: TaskRecord): Promise<void> {
    await withApplied(this.#parts.state, task, applied => this.#releaseRoutes(task, [4, 6], applied))
    await this.detach(task)
  }

  /** As disconnect(), for an interface in a bridge network. The caller replaces it in the record, with its endpoint. */
  async leaveBridge(task: TaskRecord): Promise<void> {
    await withApplied(this.#parts.state, task, applied => this.#releaseRoutes(task, [4, 6], applied))
    await this.#removeDevices(task)
  }

  async detach(task: TaskRecord): Promise<void> {
    const { state } = this.#parts
    const plug = task.wayOut
    if (plug === null || state.wayOut === null) return
    await this.#removeDevices(task)
    const container = plug.bridge === undefined && task.container
      && { ...task.container, lastEgressAddress: plug.address }
    state.tasks.update(task, { wayOut: null, ...container && { container } })
    this.release(plug)
    if (task.boundPorts !== undefined) await this.#parts.reconciler.settled()
  }

  #canShare(): boolean {
    return !this.#parts.modules.missing.has('redirect') && mayShareInterfaces(this.#parts.state)
  }

  /** Those that can give a new task egress. Another program, such as Docker, may have taken a subnet in the meantime. */
  #usableBridges(networks: readonly NetworkRecord[]): NetworkRecord[] {
    const bridges = this.#canShare() ? networks.filter(({ bridge, internal }) => bridge !== undefined && !internal) : []
    const foreign = bridges.length === 0 ? [] : foreignSubnets(this.#hostAddresses)
    return bridges.filter(one =>
      !subnetsOf([one]).some(subnet => foreign.some(taken => taken.overlaps(parseIpPrefix(subnet))))
    )
  }

  async #removeDevices(task: TaskRecord): Promise<void> {
    const { host } = this.#parts
    await removePlug(host, task.wayOut!)
    if (sharedNetworkOf(task) !== undefined) await deleteLink(host, tapOf(task))
  }

  /** Records that the daemon is about to remove the task's egress in these families. */
  async #releaseRoutes(task: TaskRecord, families: readonly Family[], applied: Applied): Promise<void> {
    const [plug, addresses] = [task.wayOut, plugAddresses(this.#parts.state, task)]
    if (plug === null || addresses === null) return
    for (const family of families) {
      const { address: gateway } = addresses[family].gateway
      await releaseRoutes(netnsOf(task), plug.interface, { family, gateway }, applied)
      const setting = settingOf(plug, family)
      if (applied.get(setting) === undefined) continue
      applied.forget(setting)
      applied.save()
    }
  }

  #queueSubnet(): void {
    const { changes, log, reconciler, state } = this.#parts
    if (this.#isPending || changes.isClosed) return
    this.#isPending = true
    changes.runSurely(async () => {
      this.#isPending = false
      const before = state.wayOut
      if (!this.#hasTasks()) await this.#chooseSubnet()
      const isSame = state.wayOut?.subnet === before?.subnet && state.wayOut?.isStanding === before?.isStanding
      if (isSame && this.#phase === 'running') return
      this.#phase = 'running'
      await reconciler.apply()
      this.#flows.start()
    }).catch(err => log.error({ err }, 'failed to set up egress; will retry'))
  }

  /** While no task uses the subnet, it yields to whatever the host uses. */
  async #chooseSubnet(): Promise<void> {
    const { clock, config, host, modules, state } = this.#parts
    let subnet: string | null = null
    try {
      if (config.wayOut.enabled) {
        requireModules(modules.missing, 'nftables', 'nat', 'veth')
        const networks = state.networks.list().map(one => takenByNetwork(one.subnet, one.name))
        const ranges = config.wayOut.subnet === undefined ? CANDIDATES : [config.wayOut.subnet]
        const ofHost = await hostSubnets(host, ranges, { exceptDevice: GATEWAY_DEVICE, cache: this.#routes })
        subnet = chooseWayOutSubnet([...ofHost, ...networks], config.wayOut.subnet)
      }
      this.#faults[4].heal('subnet')
    } catch (error) {
      this.#faults[4].tell('subnet', error)
    }
    if (subnet === null || subnet === state.wayOut?.subnet) {
      if (state.wayOut !== null) this.#update({ isStanding: subnet !== null })
      return
    }
    this.#pool = null
    const createdAt = new Date(clock.wallMs()).toISOString()
    const opened = state.wayOut?.opened ?? []
    state.set({ wayOut: { id: makeTaskId(), createdAt, subnet, lastGiven: null, isStanding: true, opened } })
  }

  #update(patch: Partial<WayOutRecord>): void {
    const { state } = this.#parts
    state.set({ wayOut: { ...state.wayOut!, ...patch } })
  }

  #sender6(task: TaskRecord): Sender {
    return { device: task.wayOut!.device, address: plugAddresses(this.#parts.state, task)![6].address }
  }

  #hasRules6(task: TaskRecord): boolean {
    if (!this.#parts.modules.missing.has('fib6')) return this.#isUsed[6]
    const { address, device } = this.#sender6(task)
    return this.#senders6.some(sender => sender.device === device && sender.address === address)
  }

  #hasTasks(): boolean {
    return this.#attached('').size > 0
  }

  #poolOf({ lastGiven, subnet: text }: WayOutRecord): AddressPool {
    if (this.#pool !== null) return this.#pool
    const subnet = parsePrefix(text)
    const inUse = [...this.#attached('').values()].filter(task => task.wayOut!.bridge === undefined)
      .map(task => parseAddress(task.wayOut!.address))
    const last = lastGiven === null ? subnet.first : new IpAddress(4, BigInt(lastGiven))
    const restMs = this.#parts.config.addresses.restSeconds * 1000
    const taken = [subnet.first.plus(KEPT_ADDRESS), ...inUse]
    return this.#pool = new AddressPool(subnet, subnet.first.plus(1), { last, taken }, restMs)
  }
}
