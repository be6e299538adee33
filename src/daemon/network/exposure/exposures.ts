// Host access: gives this host an endpoint in each exposed network, and holds its TAP and the host's resolver.
import { messageOf } from '../../../base/errors.ts'
import { type Family, macOf, parseAddress, parsePrefix } from '../../../base/ip.ts'
import { closeTap } from '../../../kernel/device/tap-device.ts'
import { linkByName } from '../../../kernel/netlink/link.ts'
import type { ExposureRecord, NetworkRecord } from '../../store/state.ts'
import type { DnsServers } from '../dns/servers.ts'
import { checkNotGateway } from '../networks/gateway.ts'
import type { HostFacts } from '../host/facts.ts'
import { exposureDevice } from '../host/names.ts'
import type { HostFeature, HostPlan } from '../host/plan.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import { openHostTap } from '../host/tap.ts'
import type { AddressClient } from '../leases/client.ts'
import { hostSubnets, subnetsOf } from '../networks/host-subnets.ts'
import type { Networks } from '../networks/networks.ts'
import type { Attachment, NetworkSpec, NetworkView } from '../networks/views.ts'
import type { Needs } from '../parts.ts'
import { checkExposable, checkNoOverlap, checkNoRoutedTasks } from './conflicts.ts'
import { type Exposed, planExposures } from './plan.ts'

type Parts = Needs<'config' | 'log' | 'state' | 'plane' | 'host' | 'changes'> & Readonly<{
  networks: Networks
  addresses: Pick<AddressClient, 'with'>
  dns: Pick<DnsServers, 'serveHost'>
  reconciler: HostReconciler
}>

export class Exposures implements HostFeature {
  readonly name = 'host access'
  readonly #parts: Parts
  /** Requests that wait for an address or for their turn, by network ID. */
  readonly #requests = new Map<string, Promise<unknown>>()
  readonly #stops: (() => void)[] = []
  #phase: 'created' | 'restored' | 'running' | 'stopped' = 'created'
  #resolverPort: number | null = null
  #isPending = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Restores the devices. Call it in the queue of changes, before tasks are restored. */
  async restore(): Promise<void> {
    await this.#open()
    this.#phase = 'restored'
    await this.#parts.reconciler.apply()
  }

  start(): void {
    const { reconciler, state } = this.#parts
    const look = (): void => {
      this.#look()
      if (state.exposures.size > 0) reconciler.request()
    }
    this.#phase = 'running'
    this.#stops.push(
      state.networks.watch(look), state.watch('pathMtu', look), state.watch('link', look),
      state.watch('hasIpv6Nodes', look), state.vteps.watch(look),
      state.exposures.watch(() => {
        this.#look()
        reconciler.request()
      }),
      state.taps.watch((portId, tap) => { if (tap === undefined && state.exposureAt(portId) !== undefined) look() }))
  }

  /** The devices and rules stay, like those of tasks. */
  stop(): void {
    this.#phase = 'stopped'
    for (const stop of this.#stops) stop()
  }

  refresh(): void {
    this.#look(true)
  }

  prepare({ hasIpv6 }: HostFacts): void {
    if (this.#phase === 'created') return
    const exposed = this.#exposed()
    // Older releases remove only what these settings name.
    this.#parts.state.set({ hasHostRules: exposed.length > 0,
      hasHostRules6: hasIpv6 && exposed.some(({ network }) => network.subnet6 !== undefined) })
  }

  plan(host: HostFacts, family: Family): HostPlan | null {
    const { config } = this.#parts
    if (this.#phase === 'created') return null
    return planExposures({ exposed: this.#exposed(), resolverPort: this.#resolverPort,
      ownPorts: [config.underlay.port, config.mesh.port], hasEgress: config.wayOut.enabled }, host, family)
  }

  applied(): void {
    for (const { exposure, isOpen, network } of this.#exposed()) {
      if (!isOpen) continue
      const error = this.#errorOf(exposure)
      if (error === null) this.#parts.state.exposureErrors.delete(network.id)
      else this.#failed(network, error)
    }
  }

  /** Creates a network. If it is to be exposed and cannot be on this node, it is removed again. */
  async create(spec: NetworkSpec): Promise<NetworkView> {
    const { changes, networks, reconciler } = this.#parts
    const view = await changes.run(() => networks.create(spec))
    if (view.driver === 'bridge') await reconciler.settled() // the host gets its gateway address
    if (spec.expose !== true || spec.dryRun === true) return view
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
      if (!hasAddress) checkNoOverlap(state, network, await hostSubnets(host, subnetsOf([network])))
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
    if (this.#phase !== 'running') return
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
    if (this.#isPending || (state.exposures.size === 0 && this.#resolverPort === null)) return
    this.#isPending = true
    changes.runSurely(async () => {
      this.#isPending = false
      if (this.#phase === 'running') await this.#open()
    }).catch(err => log.error({ err }, 'failed to repair host access'))
  }

  /** With copies of the networks, because the cluster changes them outside the queue. */
  #exposed(): Exposed[] {
    const { plane, state } = this.#parts
    return state.exposures.list().flatMap(exposure => {
      const network = state.networks.get(exposure.network)
      if (network === undefined) return []
      const isOpen = state.taps.has(exposure.portId) && fits(exposure, network)
      return [{ exposure, network: plane.inUse(network), isOpen }]
    })
  }

  /** Makes the host follow the records. @returns the errors, by network ID */
  async #apply(): Promise<Map<string, unknown>> {
    const failures = await this.#open()
    await this.#parts.reconciler.apply()
    for (const { exposure, isOpen } of this.#exposed()) {
      if (isOpen && this.#errorOf(exposure) !== null) failures.set(exposure.network, this.#errorOf(exposure))
    }
    return failures
  }

  /** Starts or stops the resolver, and opens the missing TAPs. @returns the errors, by network ID */
  async #open(): Promise<Map<string, unknown>> {
    const { dns, host, plane, reconciler, state } = this.#parts
    const failures = new Map<string, unknown>()
    const resolverPort = dns.serveHost(state.exposures.size > 0)
    if (resolverPort !== this.#resolverPort) reconciler.request()
    this.#resolverPort = resolverPort
    for (const { exposure, isOpen, network } of this.#exposed()) {
      if (isOpen || !fits(exposure, network)) continue
      try {
        if (await linkByName(host, exposure.interface) === null) {
          checkNoOverlap(state, network, await hostSubnets(host, subnetsOf([network])))
        }
        const tap = await openHostTap(host, exposure.interface, plane.tapKind)
        if (state.exposures.has(exposure)) state.taps.set(exposure.portId, tap)
        else closeTap(tap)
        reconciler.request()
      } catch (error) {
        failures.set(network.id, error)
        this.#failed(network, error)
      }
    }
    return failures
  }

  #errorOf({ interface: device }: ExposureRecord): unknown {
    const { reconciler } = this.#parts
    return reconciler.errorOf(this.name, 4, device) ?? reconciler.errorOf(this.name, 6, device)
  }

  #failed(network: NetworkRecord, error: unknown): void {
    const { log, reconciler, state } = this.#parts
    if (this.#phase === 'stopped' || state.networks.get(network.id) === undefined) return
    if (state.exposureErrors.get(network.id) !== messageOf(error)) {
      log.warn({ network: network.name, reason: messageOf(error) }, 'failed to expose a network')
    }
    state.exposureErrors.set(network.id, messageOf(error))
    reconciler.retryLater()
  }
}

/** False if the network was recreated with another subnet while this node was away. */
function fits({ address }: ExposureRecord, { subnet }: NetworkRecord): boolean {
  return parsePrefix(subnet).hasHost(parseAddress(address))
}
