// Host access: gives this host an endpoint in each exposed network, and keeps its device, rules and resolver in place.
// The rules are written before a device is created and removed after it, so the host never forwards unfiltered.
import type { Cancel } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { macOf, parseAddress, parsePrefix } from '../../../base/ip.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { tapOffload } from '../../../kernel/device/features.ts'
import { isIpv6Enabled } from '../../../kernel/device/ipv6-settings.ts'
import { makeTap } from '../../../kernel/device/tap-device.ts'
import { linkByName } from '../../../kernel/netlink/link.ts'
import type { ExposureRecord, NetworkRecord } from '../../store/state.ts'
import type { DnsServers } from '../dns/servers.ts'
import { checkNotGateway } from '../egress/show.ts'
import type { Ipv6Forwarding } from '../host/ipv6-forwarding.ts'
import { KeptTable } from '../host/kept-table.ts'
import { beginForwarding, isForwarding } from '../ingress/device.ts'
import type { AddressClient } from '../leases/client.ts'
import { hostSubnets } from '../networks/host-subnets.ts'
import type { Networks } from '../networks/networks.ts'
import type { Attachment, NetworkSpec, NetworkView } from '../networks/views.ts'
import type { Needs } from '../parts.ts'
import { checkExposable, checkNoOverlap, checkNoRoutedTasks } from './conflicts.ts'
import { configureDevice, removeDevices } from './device.ts'
import { exposureDevice } from '../host/names.ts'
import { EXPOSURE_TABLES, exposureRules } from './rules.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'state' | 'plane' | 'host' | 'changes'> & Readonly<{
  networks: Networks
  addresses: Pick<AddressClient, 'with'>
  dns: Pick<DnsServers, 'serveHost'>
  ipv6Forwarding: Ipv6Forwarding
}>

type Exposed = Readonly<{ exposure: ExposureRecord; network: NetworkRecord }>

/** The first delay after a failure. It doubles up to the reconciliation interval. */
const RETRY_MS = 300

export class Exposures {
  readonly #parts: Parts
  readonly #tables = { 4: new KeptTable(EXPOSURE_TABLES[4]), 6: new KeptTable(EXPOSURE_TABLES[6]) }
  /** Requests that wait for an address or for their turn, by network ID. */
  readonly #requests = new Map<string, Promise<unknown>>()
  readonly #stops: (() => void)[] = []
  #cancelRetry: Cancel | undefined
  #retryMs = RETRY_MS
  #mayHaveLeftovers = true
  #isPending = false
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Restores the devices. Call it in the queue of changes, before tasks are restored. */
  async restore(): Promise<void> {
    await this.#apply()
  }

  start(): void {
    const { clock, config, plane, state } = this.#parts
    const look = (): void => this.#look()
    const retry = (): void => this.#look(true)
    this.#stops.push(
      clock.every(config.timers.reconcileSeconds * 1000, retry),
      state.networks.watch(look), state.watch('pathMtu', look), state.watch('link', look),
      state.watch('hasIpv6Nodes', look), state.vteps.watch(look),
      state.exposures.watch((_, after) => {
        this.#mayHaveLeftovers ||= after === undefined
        look()
      }),
      state.taps.watch((portId, tap) => { if (tap === undefined && state.exposureAt(portId) !== undefined) look() }),
      plane.addressWatch.listen(({ address }) => {
        if (state.exposures.list().some(one => one.address === address)) look()
      }))
  }

  /** The devices and rules stay, like those of tasks. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const stop of this.#stops) stop()
    this.#cancelRetry?.()
    await this.#parts.changes.runSurely(() => { for (const table of Object.values(this.#tables)) table.close() })
  }

  /** Creates a network. If it is to be exposed and cannot be on this node, it is removed again. */
  async create(spec: NetworkSpec): Promise<NetworkView> {
    const { changes, networks } = this.#parts
    const view = await changes.run(() => networks.create(spec))
    if (spec.expose !== true) return view
    return this.expose(view.id).catch(async error => {
      await changes.runSurely(() => networks.remove(view.id)).catch(() => {})
      throw error
    })
  }

  /** @param route undefined keeps the current setting */
  async expose(which: string, route?: boolean): Promise<NetworkView> {
    const { networks, state } = this.#parts
    checkNotGateway(this.#parts, which, 'exposed')
    const network = networks.find(which)
    while (this.#requests.has(network.id)) await this.#requests.get(network.id)
    await this.#request(network, given => this.#expose(given, route), route)
    state.networks.update(network, { isHiddenHere: undefined })
    return networks.view(network)
  }

  hide(which: string): Promise<NetworkView> {
    const { changes, log, networks, state } = this.#parts
    return changes.run(async () => {
      checkNotGateway(this.#parts, which, 'hidden')
      const network = networks.find(which)
      checkNoRoutedTasks(state, network)
      if (network.expose === true) state.networks.commit(network, { isHiddenHere: true })
      if (networks.dropExposure(network.id)) log.info({ network: network.name }, 'network hidden from the host')
      await this.#apply()
      return networks.view(network)
    })
  }

  /** Gets an address if the host needs one, and then makes the change in its turn. */
  #request(network: NetworkRecord, change: (given: Attachment) => unknown, route?: boolean): Promise<void> {
    const { addresses, changes, host, state } = this.#parts
    const request = (async () => {
      checkExposable(state, network, route === true)
      const known = state.exposures.get(network.id)
      const hasAddress = known !== undefined && fits(known, network)
      if (!hasAddress) checkNoOverlap(state, network, await hostSubnets(host))
      await addresses.with(hasAddress ? [] : [{ network: network.id }], ([given = { network: network.id }]) =>
        changes.run(() => change(given)))
    })().finally(() => this.#requests.delete(network.id))
    this.#requests.set(network.id, request.catch(() => {}))
    return request
  }

  #record(given: Attachment, route?: boolean): void {
    const { config, log, networks, state } = this.#parts
    const network = networks.find(given.network)
    checkExposable(state, network, route === true)
    const known = state.exposures.get(network.id)
    const routeBefore = known?.route ?? false
    if (known !== undefined && fits(known, network)) state.exposures.commit(known, { route: route ?? routeBefore })
    else {
      const port = state.nextPort()
      const { address, lease } = networks.takeAddress(network, given)
      networks.dropExposure(network.id)
      try {
        state.exposures.add({ ...port, address, lease, network: network.id, mac: macOf(address),
          interface: exposureDevice(network.id), name: `${config.node.name.slice(0, 58)}-host`,
          route: route ?? routeBefore })
      } catch (error) {
        networks.releaseAddress(network.id, address)
        throw error
      }
    }
    log.info({ network: network.name, route: route ?? routeBefore }, 'exposing a network')
  }

  /** A user's request. If it fails, it is undone. */
  async #expose(given: Attachment, route: boolean | undefined): Promise<void> {
    const { networks, state } = this.#parts
    const id = given.network
    const routeBefore = state.exposures.get(id)?.route
    this.#record(given, route)
    const failures = await this.#apply()
    if (!failures.has(id)) return
    const exposure = state.exposures.get(id)
    if (routeBefore === undefined) networks.dropExposure(id)
    else if (exposure !== undefined) state.exposures.update(exposure, { route: routeBefore && exposure.route })
    await this.#apply()
    throw failures.get(id)
  }

  /** @param retries also repeats requests that have failed */
  #look(retries = false): void {
    const { changes, log, state } = this.#parts
    if (this.#isStopped) return
    for (const network of state.networks.list()) {
      const isWanted = (): boolean => {
        const known = state.exposures.get(network.id)
        return known === undefined ? network.expose === true && network.isHiddenHere !== true : !fits(known, network)
      }
      if (!isWanted() || this.#requests.has(network.id) || (network.scope === 'swarm' && state.link === null)) continue
      if (!retries && state.exposureErrors.has(network.id)) continue
      this.#request(network, given => isWanted() && this.#record(given))
        .catch(error => { if (isWanted()) this.#failed(network, error) })
    }
    if (this.#isPending || (!state.hasHostRules && state.exposures.size === 0)) return
    this.#isPending = true
    changes.runSurely(async () => {
      this.#isPending = false
      if (!this.#isStopped) await this.#apply()
    }).catch(err => log.error({ err }, 'failed to repair host access'))
  }

  /** Makes the kernel follow the records. @returns the errors, by network ID */
  async #apply(): Promise<Map<string, unknown>> {
    const { host, log, plane, state } = this.#parts
    const failures = new Map<string, unknown>()
    if (!state.hasHostRules && state.exposures.size === 0) return failures
    // Copies, because the cluster changes networks outside the queue.
    const exposed = state.exposures.list().flatMap(exposure => {
      const network = state.networks.get(exposure.network)
      return network === undefined ? [] : [{ exposure, network: plane.inUse(network) }]
    })
    state.set({ hasHostRules: true })
    try {
      if (this.#mayHaveLeftovers) {
        this.#mayHaveLeftovers = false
        await removeDevices(host, state.exposures.list().map(one => one.interface))
      }
      await this.#setRules(exposed)
      if (exposed.length === 0 && !this.#mayHaveLeftovers) state.set({ hasHostRules: false })
    } catch (err) {
      this.#mayHaveLeftovers = true
      if (exposed.length === 0) log.warn({ err }, 'failed to remove host access; will retry')
      for (const { network } of exposed) failures.set(network.id, err)
    }
    for (const { exposure, network } of exposed) {
      if (!fits(exposure, network)) continue
      if (!failures.has(network.id)) await this.#attach(exposure, network).catch(err => failures.set(network.id, err))
      if (failures.has(network.id)) this.#failed(network, failures.get(network.id))
      else state.exposureErrors.delete(network.id)
    }
    if (state.exposureErrors.size === 0) this.#retryMs = RETRY_MS
    return failures
  }

  async #setRules(exposed: readonly Exposed[]): Promise<void> {
    const { config, dns, ipv6Forwarding, state } = this.#parts
    const ownPorts = [config.underlay.port, config.mesh.port]
    const resolverPort = dns.serveHost(exposed.length > 0)
    const ipv4 = exposed.map(({ exposure, network: { internal, subnet } }) => ({ ...exposure, internal, subnet }))
    await (ipv4.length === 0 ? this.#tables[4].remove()
      : this.#tables[4].set(exposureRules(4, ipv4, resolverPort, ownPorts)))
    const ipv6 = exposed.flatMap(({ exposure, network }) =>
      network.subnet6 === undefined || !fits(exposure, network) || !isIpv6Enabled() ? []
        : [{ ...exposure, address: ipv6Of(network, exposure.address)!, subnet: network.subnet6,
          internal: network.internal }])
    if (ipv6.length > 0) {
      state.set({ hasHostRules6: true })
      await this.#tables[6].set(exposureRules(6, ipv6, null, ownPorts))
      await ipv6Forwarding.set('exposure', true)
    } else if (state.hasHostRules6) {
      await ipv6Forwarding.set('exposure', false)
      await this.#tables[6].remove()
      state.set({ hasHostRules6: false })
    }
  }

  async #attach(exposure: ExposureRecord, network: NetworkRecord): Promise<void> {
    const { config, host, log, plane: { tapKind }, state } = this.#parts
    if (!state.taps.has(exposure.portId)) {
      if (await linkByName(host, exposure.interface) === null) checkNoOverlap(state, network, await hostSubnets(host))
      if (!state.exposures.has(exposure)) return
      state.taps.set(exposure.portId,
        makeTap({ ...tapKind, name: exposure.interface, offload: tapOffload(tapKind.offload) }))
    }
    await configureDevice(host, exposure, network)
    // Egress enables forwarding on the uplinks, and limits it to tapmesh.
    if (exposure.route && !config.wayOut.enabled && !isForwarding()) {
      beginForwarding()
      log.warn('enabled net.ipv4.ip_forward, which --route requires when egress is disabled')
    }
  }

  #failed(network: NetworkRecord, error: unknown): void {
    const { clock, config, log, state } = this.#parts
    if (this.#isStopped || state.networks.get(network.id) === undefined) return
    if (state.exposureErrors.get(network.id) !== messageOf(error)) {
      log.warn({ network: network.name, reason: messageOf(error) }, 'failed to expose a network')
    }
    state.exposureErrors.set(network.id, messageOf(error))
    if (this.#cancelRetry !== undefined || this.#retryMs > config.timers.reconcileSeconds * 1000) return
    this.#cancelRetry = clock.after(this.#retryMs, () => {
      this.#cancelRetry = undefined
      this.#look(true)
    })
    this.#retryMs *= 2
  }
}

/** False if the network was recreated with another subnet while this node was away. */
function fits({ address }: ExposureRecord, { subnet }: NetworkRecord): boolean {
  return parsePrefix(subnet).hasHost(parseAddress(address))
}
