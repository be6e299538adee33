// Networks of this node: their subnet, VNI and MTU, and the addresses given in them.
import type { Clock } from '../../../base/clock.ts'
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { makeObjectId } from '../../../base/ids.ts'
import { fromUint32, parseAddress, parsePrefix, Prefix, toUint32 } from '../../../base/ip.ts'
import { hasLabel } from '../../../base/labels.ts'
import { checkNameCase } from '../../../cluster/dns/name-case.ts'
import { BRIDGE_POOL, checkBridge, chooseBridgeSubnet } from '../../../cluster/networks/bridge.ts'
import { deriveSubnet, deriveVni } from '../../../cluster/networks/derived.ts'
import { ipv6Of, requestedAddress } from '../../../cluster/networks/dual-stack.ts'
import { HOST_NETWORK, isHostNetwork } from '../../../cluster/networks/host-network.ts'
import { AddressPool } from '../../../cluster/networks/ipam.ts'
import { reservedRanges } from '../../../cluster/networks/permitted.ts'
import { chooseFromPool, DEFAULT_POOL } from '../../../cluster/networks/subnet-pool.ts'
import {
  checkSubnet, checkVni, chooseIngressSubnet, chooseSubnet, INGRESS_NETWORK, nextVni, type Taken,
  takenByNetwork, VNI_INGRESS,
} from '../../../cluster/networks/subnets.ts'
import { checkSubnet6, chooseSubnet6, uniqueLocalPrefix } from '../../../cluster/networks/subnets6.ts'
import type { Plan } from '../../../cluster/tables/plan.ts'
import { hasCipher } from '../../../cluster/features/node-labels.ts'
import { KEY_SETTINGS } from '../../store/records/cluster-rows.ts'
import { type Holder, parseLeaseKey } from '../../../cluster/services/rows.ts'
import { scanRoutes } from '../../../kernel/netlink/route-scan.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { NETWORKS_MAX } from '../../../path/fib/image.ts'
import { tunnelOverheadOctets } from '../../../wire/sealed.ts'
import type { DirectoryTask } from '../../../cluster/services/directory.ts'
import { checkMembers, vtepsOf } from '../dataplane/remotes.ts'
import { exposureDevice, HOST_NAME_SERVER } from '../host/names.ts'
import { checkNetworkName, checkNotGateway } from './gateway.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { requireFeature } from '../../store/records/facts.ts'
import {
  encodeRow, INGRESS_ENDPOINT, isHostRow, namedTaskKey, networkIdOf, type NetworkRow, ownerOf, TABLE_NETWORK,
} from '../../store/records/shapes.ts'
import type { EndpointRecord, NetworkRecord } from '../../store/state.ts'
import type { Needs } from '../parts.ts'
import { endpointView } from '../endpoints/endpoints.ts'
import type { Attachment, NetworkServiceView, NetworkSpec, NetworkView, PruneSpec } from './views.ts'
import { rangeOf } from './address-range.ts'
import { REPLACE_INGRESS } from './free-addresses.ts'
import { hostSubnets, overlapsWith, subnetsElsewhere } from './host-subnets.ts'
import { ingressAliasOf, ingressSpecOf, replacedSubnet } from './ingress-spec.ts'
import { ipv6Warnings } from './ipv6-warnings.ts'
import { checkIpv6Mtu, MTU_MIN_OCTETS } from '../endpoints/mtu.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'state' | 'plane'>

export class Networks {
  readonly #parts: Parts
  readonly #hostSubnets: (spec: Partial<NetworkSpec>) => Promise<Taken[]>
  readonly #pools = new Map<string, AddressPool>()

  /** @param host a netlink socket in the machine's own namespace */
  constructor(parts: Parts, host: Rtnetlink, scan = scanRoutes) {
    this.#parts = parts
    this.#hostSubnets = spec => hostSubnets(host, this.#rangesOf(spec), { scan })
    for (const network of parts.state.networks.list()) {
      if (network.scope === 'local') this.#pools.set(network.id, poolOf(parts, network))
    }
  }

  list(): NetworkView[] {
    return this.#parts.state.networks.list().map(network => this.view(network))
  }

  find(which: string): NetworkRecord {
    const { networks } = this.#parts.state
    if (!isHostNetwork(which, networks.named(HOST_NETWORK) === undefined ? [] : [{ name: HOST_NETWORK }])) {
      return networks.named(which) ?? this.#ingressCalled(which) ?? networks.find(which)
    }
    throw new NotFoundError('overlay network "host" not found: the host network is predefined, and can only be chosen '
      + 'with --network host when a task or service is created', { which })
  }

  #ingressCalled(alias: string): NetworkRecord | undefined {
    const ingress = this.#parts.state.networks.named(INGRESS_NETWORK)
    return ingress !== undefined && ingressAliasOf(ingress) === alias ? ingress : undefined
  }

  async create(asked: NetworkSpec): Promise<NetworkView> {
    if (asked.replace === true && asked.ingress !== true) {
      throw new UsageError('only the ingress network can be replaced; specify --ingress, or omit --replace')
    }
    const ofHost = await this.#hostSubnets(asked)
    const { state } = this.#parts
    const spec = asked.ingress === true ? ingressSpecOf(asked, state.link === null ? 0 : Math.max(1, state.link.records.nodes.size)) : asked
    const warnings = [`the ingress network is always named "${spec.name}"; "${asked.name}" is an alias for it`]
    if (asked.dryRun === true) return this.view(this.#planNew(spec, ofHost, this.#displacedBy(spec)))
    const cluster = this.#clusterOf(spec)
    if (cluster !== null) {
      return cluster.change(() => {
        const displaced = this.#displacedBy(spec)
        const isReplaced = spec.replace === true && displaced === undefined && !lacksIngress(cluster)
        if (isReplaced) return this.#replaceSubnet(cluster, spec, ofHost)
        const network = this.#planNew(spec, ofHost, displaced)
        const removals = displaced === undefined || displaced.id === network.id ? []
          : [{ table: TABLE_NETWORK, key: displaced.id, value: null }]
        return { writes: [...removals, { table: TABLE_NETWORK, key: network.id, value: encodeRow(sharedRow(network, spec)) }],
          // Following the tables has made it ours, unless another manager has removed it already.
          result: () => ({ ...this.view(state.networks.get(network.id) ?? network),
            ...spec.name !== asked.name && { warnings } }) }
      }, { what: 'create networks' })
    }
    const network = this.#planNew(spec, ofHost, this.#displacedBy(spec))
    checkMembers(state.networks.size + 1, state.vteps.list())
    const pool = poolOf(this.#parts, network)
    state.networks.add(network)
    this.#pools.set(network.id, pool)
    this.#parts.log.info({ network: network.name, vni: network.vni, subnet: network.subnet },
      'network created')
    return this.view(network)
  }

  /**
   * The allocator then moves the leases that lie outside the new subnet, and each node follows: see leases/renumber.ts.
   * `createdAt` stays, because the keys of an encrypted network are derived from it.
   */
  #replaceSubnet({ records }: ClusterLink, spec: NetworkSpec, ofHost: readonly Taken[]): ReturnType<Plan<NetworkView>> {
    const network = this.find(INGRESS_NETWORK)
    const row = records.networks.get(network.id)!
    const prefix = replacedSubnet(spec, row, this.#taken(ofHost, network))
    requireFeature(records, 'ingressSubnet', 'replacing the subnet of the ingress network')
    const keepsAddresses = prefix.contains(parseAddress(row.gateway))
    const subnet = String(prefix)
    const gateway = gatewayOf(subnet, spec.gateway ?? (keepsAddresses ? row.gateway : undefined))
    const { driverOptions, encrypted, mtu } = row
    const value = encodeRow(sharedRow({ ...row, subnet, gateway }, { driverOptions, encrypted, mtu: mtu ?? undefined }))
    return { writes: [{ table: TABLE_NETWORK, key: network.id, value }], result: () => {
      this.#parts.log.info({ before: row.subnet, subnet }, 'subnet of the ingress network replaced')
      return this.view({ ...network, subnet, gateway })
    } }
  }

  /** Null if the new network is local. */
  #clusterOf({ bridge }: NetworkSpec): ClusterLink | null {
    return bridge === undefined ? this.#parts.state.link : null
  }

  /** The provisional ingress network, if nothing uses it. */
  #spareIngress(): NetworkRecord | undefined {
    const { link, networks } = this.#parts.state
    const network = networks.named(INGRESS_NETWORK)
    if (network === undefined || link?.records.networks.get(network.id)?.isProvisional !== true) return undefined
    return usersOf(this.#parts, network).length === 0 ? network : undefined
  }

  /** The spare ingress network, if a new network asks for its name or its addresses. */
  #displacedBy({ name, subnet = '' }: NetworkSpec): NetworkRecord | undefined {
    const spare = this.#spareIngress()
    if (spare === undefined || name === INGRESS_NETWORK) return spare
    return Prefix.tryParse(subnet)?.overlaps(parsePrefix(spare.subnet)) === true ? spare : undefined
  }

  #planNew(spec: NetworkSpec, ofHost: readonly Taken[], displaced?: NetworkRecord): NetworkRecord {
    const { state } = this.#parts
    const cluster = this.#clusterOf(spec)
    checkNetworkName(spec.name)
    if (cluster !== null) checkLevel(cluster.records, spec)
    const isIngress = spec.name === INGRESS_NETWORK
    if (spec.encrypted === true) checkSealable(cluster)
    else if (isIngress && spec.ingress !== true) {
      throw new ConflictError(`the network name "${spec.name}" is reserved for the routing mesh; choose another name, `
        + 'or specify --ingress to create the network of published ports', { name: spec.name })
    }
    if (spec.defaultDeny === true) checkDefaultDeny(cluster, spec.name)
    for (const name of [spec.name, ingressAliasOf(spec) ?? spec.name]) {
      const other = state.networks.named(name) ?? this.#ingressCalled(name)
      if (other === undefined || other === displaced) continue
      const next = other.vni === VNI_INGRESS && isIngress
        ? `; first run \`tapmesh network rm ${other.name}\`, or change only its subnet with \`${REPLACE_INGRESS}\`` : ''
      throw new ConflictError(`network with name "${name}" already exists${next}`, { name })
    }
    checkNameCase('network', spec.name, state.networks.list().map(({ name }) => name))
    checkNotReserved(spec.name)
    if (state.networks.size >= NETWORKS_MAX) {
      throw new LimitError(`this node has reached the limit of ${NETWORKS_MAX} networks`)
    }
    return this.#plan(isIngress ? { ...spec, attachable: false, internal: false } : spec, ofHost, displaced)
  }

  /**
   * Ensures that the network of published ports exists. A spare one moves if its subnet has been taken meanwhile, for
   * example by the LAN of a new node.
   * @param isProvisional no port needs it yet
   */
  async makeIngress(isProvisional = false): Promise<void> {
    if (!lacksIngress(this.#parts.state.link) && this.#spareIngress() === undefined) return
    const ofHost = await this.#hostSubnets({})
    const { log, state: { link: cluster } } = this.#parts
    await cluster?.change(() => {
      const spare = this.#spareIngress()
      const mustMove = spare !== undefined && overlapsWith(this.#taken(ofHost, spare), [spare]).length > 0
      if (!mustMove && !lacksIngress(cluster)) return { writes: [] } // it may have been created meanwhile, and encrypted
      const spec = { name: INGRESS_NETWORK, labels: {}, attachable: false, internal: false }
      const network = this.#plan(spec, ofHost, spare)
      const row = { ...sharedRow(network, spec), ...isProvisional && { isProvisional } }
      return { writes: [{ table: TABLE_NETWORK, key: network.id, value: encodeRow(row) }],
        result: () => log.info({ network: network.name, subnet: network.subnet }, 'ingress network created') }
    })
  }

  async remove(which: string): Promise<void> {
    const { link: cluster } = this.#parts.state
    const unused = (): NetworkRecord => {
      checkNotGateway(this.#parts, which, 'removed')
      const network = this.find(which)
      checkUnused(this.#parts, network)
      return network
    }
    // A local network needs no majority. One that is not known here may have just been created on another manager.
    if (cluster === null || this.#isLocal(which)) return this.drop(unused())
    return cluster.change(() => ({ writes: [{ table: TABLE_NETWORK, key: unused().id, value: null }] }),
      { what: 'remove networks', isRemoval: true })
  }

  #isLocal(which: string): boolean {
    try {
      return this.#parts.state.networks.find(which).scope === 'local'
    } catch {
      return false
    }
  }

  /** A network of the cluster's tables becomes one of this node, or has changed there. */
  adopt(record: Omit<NetworkRecord, 'lastGiven'>): void {
    const { networks } = this.#parts.state
    const known = networks.get(record.id)
    if (known?.scope === 'local') this.#pools.delete(record.id)
    if (known === undefined) networks.adopt({ ...record, lastGiven: null })
    else networks.update(known, record)
  }

  /** A network of the cluster becomes one of this node alone, with the addresses that it has. */
  own(network: NetworkRecord): void {
    const { state } = this.#parts
    state.networks.update(network, { scope: 'local' })
    for (const one of state.endpointsIn(network.id).values()) state.updateEndpoint(one, { lease: null })
    const exposure = state.exposures.get(network.id)
    if (exposure !== undefined) state.exposures.update(exposure, { lease: null })
    this.#pools.set(network.id, poolOf(this.#parts, network))
  }

  /** Forget a network that nothing uses here. */
  drop(network: NetworkRecord): void {
    const { state } = this.#parts
    for (const vtep of state.vteps.list()) if (vtep.network === network.id) state.vteps.delete(vtep)
    this.dropExposure(network.id)
    state.networks.delete(network)
    this.#pools.delete(network.id)
    this.#parts.log.info({ network: network.name, vni: network.vni }, 'network removed')
  }

  /** Removes the host's endpoint from the records. @returns whether there was one */
  dropExposure(networkId: string): boolean {
    const { exposureErrors, exposures, taps } = this.#parts.state
    const exposure = exposures.get(networkId)
    exposureErrors.delete(networkId)
    if (exposure === undefined) return false
    exposures.delete(exposure)
    taps.delete(exposure.portId)
    this.releaseAddress(networkId, exposure.address)
    return true
  }

  /**
   * Take an address of a network of this node alone, the one asked for, a container's last, or the next;
   * releaseAddress() gives it back. In a network of the cluster it must have been given by a lease.
   */
  takeAddress(network: NetworkRecord, wanted: Pick<Attachment, 'address' | 'last' | 'lease' | 'permitted'>,
  ): Pick<EndpointRecord, 'address' | 'lease'> {
    const { address: named, lease } = wanted
    const pool = this.#pools.get(network.id)
    if (pool === undefined) {
      if (named !== undefined && lease !== undefined) return { address: named, lease }
      throw new ConflictError(
        `network "${network.name}" has just become a cluster network; try again`, { network: network.name })
    }
    pool.reserved = reservedRanges([...wanted.permitted ?? [], ...permittedIn(this.#parts, network)], network)
    if (named !== undefined) {
      pool.claim(parseAddress(named))
      return { address: named, lease: null }
    }
    const { clock, state } = this.#parts
    const range = network.ipRange ?? network.bridge?.ipRange
    const ofContainers = state.tasks.list()
      .flatMap(({ container }) => container?.networks.find(one => one.network === network.id) ?? [])
    const isRequested = ofContainers.some(one => one.address === wanted.last?.address)
    const address = pool.allocatePreferring(clock.nowMs(), isRequested ? undefined : wanted.last?.address,
      new Set(ofContainers.flatMap(one => one.address ?? one.last?.address ?? [])),
      range ? parsePrefix(range) : undefined)
    state.networks.update(network, { lastGiven: toUint32(pool.last) })
    return { address: address.toString(), lease: null }
  }

  releaseAddress(networkId: string, address: string): void {
    this.#pools.get(networkId)?.release(parseAddress(address), this.#parts.clock.nowMs())
  }

  view(record: NetworkRecord): NetworkView {
    const { state } = this.#parts
    const { link: cluster } = state
    const network = this.#parts.plane.inUse(record)
    const { lastGiven: _, isHiddenHere: __, bridge, subnet6, ...shown } = network
    return {
      ...shown,
      ...subnet6 !== undefined && { subnet6, gateway6: ipv6Of(network, network.gateway)! },
      ...bridge,
      driver: bridge === undefined ? 'overlay' : 'bridge',
      ...exposureView(state, network),
      ...ipv6Warnings(state, network),
      ingress: network.vni === VNI_INGRESS,
      peers: cluster === null || network.scope === 'local' ? [] : peersOf(cluster, network.id),
      ...network.encrypted === true && network.scope === 'swarm' && cluster !== null
        && { sealing: cluster.sealing.view(network.id) },
      endpoints: [...state.endpointsIn(network.id).values()]
        .map(({ endpoint, task }) => endpointView(task, endpoint, network)),
      vteps: vtepsOf(state.vteps.list(), network).map(({ address }) => address),
    }
  }

  #willUseIpv6({ bridge, encrypted }: NetworkSpec): boolean {
    if (bridge !== undefined) return false
    const { plane, state } = this.#parts
    return plane.hasIpv6Vteps({ id: '', scope: state.link === null ? 'local' : 'swarm', encrypted })
  }

  #plan(spec: NetworkSpec, ofHost: readonly Taken[], displaced?: NetworkRecord): NetworkRecord {
    const { plane: { underlay }, state } = this.#parts
    const isIngress = spec.name === INGRESS_NETWORK
    const taken = this.#taken(ofHost, displaced)
    const vnis = state.networks.list().map(network => network.vni)
    const { bridge } = spec
    const cluster = this.#clusterOf(spec)
    const id = cluster === null ? makeObjectId() : networkIdOf(spec.name)
    // Halves of a split that create the same network are to agree: then both follow its name.
    const derived = cluster !== null && cluster.isSplit
    const isIpv6 = this.#willUseIpv6(spec)
    const overheadOctets = tunnelOverheadOctets(spec.encrypted, isIpv6)
    const mtuMax = underlay.mtu - overheadOctets
    // The default stays that of IPv4, so that it applies again when the last IPv6 VTEP is gone.
    const mtu = spec.mtu === undefined ? underlay.mtu - tunnelOverheadOctets(spec.encrypted)
      : spec.lowerMtu === true ? Math.min(spec.mtu, mtuMax) : spec.mtu
    if (mtu < MTU_MIN_OCTETS || (spec.mtu !== undefined && mtu > mtuMax)) {
      throw new UsageError(`invalid --mtu ${mtu}: must be from ${MTU_MIN_OCTETS} to ${mtuMax}, because underlay `
        + `interface ${underlay.device} has MTU ${underlay.mtu} and `
        + `${spec.encrypted === true ? 'encrypted ' : ''}VXLAN ${isIpv6 ? 'over IPv6 ' : ''}adds ${overheadOctets} bytes`,
      { mtu })
    }
    if (spec.vni !== undefined) {
      checkVni(spec.vni, state.networks.list().map(({ vni, name }) => ({ vni, network: name })))
    }
    if (spec.subnet !== undefined) checkSubnet(spec.subnet, taken)
    const pool = state.link?.records.settings.get(KEY_SETTINGS)?.pool
    const choice = spec.subnet !== undefined ? { subnet: parsePrefix(spec.subnet).toString(), skipped: [] }
      : bridge !== undefined ? chooseBridgeSubnet(taken, pool)
      : pool !== undefined ? chooseFromPool(pool, taken, derived ? spec.name : undefined)
      : isIngress ? chooseIngressSubnet(taken) : derived ? deriveSubnet(spec.name, taken) : chooseSubnet(taken)
    const subnets = { name: spec.name, subnet: choice.subnet, ...this.#planIpv6(spec, choice.subnet, taken) }
    if (bridge !== undefined) checkBridge(bridge, choice.subnet)
    const gateway = gatewayOf(choice.subnet, requestedAddress(subnets, { address: spec.gateway, address6: spec.gateway6 }))
    return {
      id,
      ...bridge && { bridge },
      ...subnets,
      ...rangeOf(spec, gateway),
      scope: cluster === null ? 'local' : 'swarm',
      createdAt: new Date(this.#parts.clock.wallMs()).toISOString(),
      gateway,
      // The managers do not know a bridge network, and would give the next free VNI to an overlay.
      vni: isIngress ? VNI_INGRESS : spec.vni
        ?? (derived || bridge ? deriveVni(bridge ? id : spec.name, vni => vnis.includes(vni)) : nextVni(vnis)),
      mtu,
      ...spec.mtu !== undefined && { requestedMtu: spec.mtu },
      labels: spec.labels,
      attachable: spec.attachable,
      internal: spec.internal,
      ...spec.expose === true && { expose: true },
      ...spec.driverOptions && { driverOptions: spec.driverOptions },
      skipped: [...choice.skipped],
      lastGiven: null,
    }
  }

  #planIpv6(spec: NetworkSpec, subnet: string, taken: readonly Taken[]): Pick<NetworkRecord, 'subnet6'> {
    const { name, ipv6, subnet6 } = spec
    if (ipv6 !== true) {
      const given = subnet6 ?? spec.gateway6
      if (given === undefined) return {}
      throw new UsageError(`network "${name}" cannot use ${given}, because IPv6 is not enabled for it; specify --ipv6`)
    }
    if (name === INGRESS_NETWORK) {
      throw new UsageError('the ingress network cannot have an IPv6 subnet, and published ports accept IPv6 clients '
        + 'without one; omit --ipv6')
    }
    checkIpv6Mtu(spec, this.#parts.plane.underlay, this.#parts.state.pathMtu, this.#willUseIpv6(spec))
    return { subnet6: subnet6 === undefined ? chooseSubnet6(this.#site(), { name, subnet }, taken)
      : checkSubnet6(subnet6, taken) }
  }

  /** Where the subnets of a new network can lie. */
  #rangesOf({ bridge, ipv6, subnet, subnet6 }: Partial<NetworkSpec>): string[] {
    const pool = bridge !== undefined ? BRIDGE_POOL
      : this.#parts.state.link?.records.settings.get(KEY_SETTINGS)?.pool ?? DEFAULT_POOL
    return [...subnet === undefined ? pool.ranges : [subnet], ...ipv6 === true ? [subnet6 ?? String(this.#site())] : []]
  }

  /** The unique local prefix of the cluster, or of this node outside a cluster. */
  #site(): Prefix {
    const { state } = this.#parts
    if (state.link !== null) return uniqueLocalPrefix(state.link.identity.cluster.id)
    const siteId = state.siteId ?? makeObjectId()
    state.set({ siteId })
    return uniqueLocalPrefix(siteId)
  }

  /** Subnets that cannot be used here or on another node, each with the reason. */
  #taken(ofHost: readonly Taken[], displaced?: NetworkRecord): Taken[] {
    const { state } = this.#parts
    const { link: cluster } = state
    const own = state.networks.list().filter(network => network !== displaced).flatMap(({ name, subnet, subnet6 }) =>
      [subnet, ...subnet6 === undefined ? [] : [subnet6]].map(cidr => takenByNetwork(cidr, name)))
    const elsewhere = cluster === null ? [] : subnetsElsewhere(cluster.records, cluster.nodeId)
    return [...own, ...ofHost, ...elsewhere]
  }
}

/** Docker's predefined networks. An overlay with such a name would not do what a Docker user expects of it. */
const RESERVED_NAMES: ReadonlyMap<string, string> = new Map([
  ['host', '--network host uses the network namespace of the node'],
  ['bridge', 'it stands for egress alone, which a task without --network has'],
  ['none', 'it stands for no network at all (an --internal network has no egress)'],
])

/** @throws ConflictError */
function checkNotReserved(name: string): void {
  const reason = RESERVED_NAMES.get(name)
  if (reason === undefined) return
  throw new ConflictError(`the network name "${name}" is reserved: ${reason}; choose another name`, { name })
}

function exposureView(state: Parts['state'], network: NetworkRecord): Pick<NetworkView, 'exposure'> {
  const { expose, id, isHiddenHere } = network
  const exposure = state.exposures.get(id)
  if (exposure === undefined && (expose !== true || isHiddenHere === true)) return {}
  const address6 = exposure !== undefined && state.hasHostRules6 ? ipv6Of(network, exposure.address) : null
  return { exposure: { interface: exposureDevice(id), address: exposure?.address ?? null,
    ...address6 !== null && { address6 },
    route: exposure?.route ?? false,
    resolver: exposure !== undefined && state.resolverError === null ? HOST_NAME_SERVER : null,
    error: state.exposureErrors.get(id) ?? state.resolverError } }
}

function lacksIngress(cluster: ClusterLink | null): boolean {
  return cluster !== null && !cluster.records.networks.has(networkIdOf(INGRESS_NETWORK))
}

function gatewayOf(subnet: string, wanted: string | undefined): string {
  const prefix = parsePrefix(subnet)
  const address = wanted === undefined ? prefix.first.plus(1) : parseAddress(wanted)
  if (prefix.hasHost(address)) return address.toString()
  throw new UsageError(`gateway ${address} is not a host address in subnet ${subnet}`)
}

/** The permitted addresses of the tasks of a local network, including stopped containers. */
function permittedIn({ state }: Parts, { id }: NetworkRecord): string[] {
  return state.tasks.list().flatMap(({ container, endpoints, permittedAddresses }) =>
    permittedAddresses && (container?.networks ?? endpoints).some(({ network }) => network === id) ? permittedAddresses : [])
}

function poolOf(parts: Parts, network: NetworkRecord): AddressPool {
  const taken = [...parts.state.endpointsIn(network.id).values()].map(({ endpoint }) => parseAddress(endpoint.address))
  const exposure = parts.state.exposures.get(network.id)
  if (exposure !== undefined) taken.push(parseAddress(exposure.address))
  for (const address of new Set(Object.values(network.bridge?.reserved ?? {}))) {
    if (address !== network.gateway) taken.push(parseAddress(address))
  }
  const subnet = parsePrefix(network.subnet)
  const last = network.lastGiven === null ? subnet.first : fromUint32(network.lastGiven)
  return new AddressPool(subnet, parseAddress(network.gateway), { last, taken },
    parts.config.addresses.restSeconds * 1000)
}

/** What goes into the tables. */
function sharedRow(network: Omit<NetworkRow, 'mtu'>, spec: Partial<NetworkSpec>): NetworkRow | { sealed: NetworkRow } {
  const { name, subnet, subnet6, ipRange, gateway, vni, labels, createdAt, attachable, internal } = network
  const row = { name, subnet, gateway, vni, labels, createdAt, attachable, internal, mtu: spec.mtu ?? null,
    ...subnet6 !== undefined && { subnet6 }, ...ipRange !== undefined && { ipRange }, ...spec.expose === true && { expose: true },
    ...spec.defaultDeny === true && { defaultDeny: true }, driverOptions: spec.driverOptions }
  return spec.encrypted === true ? { sealed: row } : row
}

function checkLevel(records: ClusterRecords, { defaultDeny, encrypted, expose, ipRange, ipv6, name }: NetworkSpec): void {
  if (ipRange !== undefined) requireFeature(records, 'addressRanges', `the address range of network "${name}"`)
  if (encrypted === true) requireFeature(records, 'encryption', `encrypted network "${name}"`)
  if (ipv6 === true) requireFeature(records, 'ipv6', `dual-stack network "${name}"`)
  if (defaultDeny === true) requireFeature(records, 'policy', `default-deny network "${name}"`)
  if (expose === true) requireFeature(records, 'exposure', `exposing network "${name}" on every node`)
}

function checkDefaultDeny(cluster: ClusterLink | null, name: string): void {
  if (cluster === null) {
    throw new ConflictError('default-deny networks require a cluster, as policies do, and this node is not part of '
      + 'one; run `tapmesh init` first')
  }
  if (name === INGRESS_NETWORK) {
    throw new UsageError('the ingress network cannot be default-deny; create a policy for the services that publish ports')
  }
}

/** @throws ConflictError that says why there can be no sealed network here */
function checkSealable(cluster: ClusterLink | null): void {
  if (cluster === null) {
    throw new ConflictError(
      'encrypted networks require a cluster, and this node is not part of one; run `tapmesh init` first')
  }
  if (cluster.identity.cluster.insecure) {
    throw new ConflictError(
      'encrypted networks require cluster keys, and this cluster has none; create a cluster without --insecure')
  }
  const unable = [...cluster.records.nodes.values()].filter(({ labels, role }) => role === 'manager' && !hasCipher(labels))
  if (unable.length === 0) return
  throw new ConflictError('encrypted networks are not supported by these managers: '
    + `${unable.map(({ name }) => name).join(', ')}; run their daemons outside FIPS mode`)
}

// ---- who uses a network, on this node and on all others ----

const NAMES_SHOWN_MAX = 5

/** The nodes with endpoints in a network. */
function peersOf(cluster: ClusterLink, networkId: string): NetworkView['peers'] {
  const owners = new Set(cluster.records.endpointsOf(networkId).map(({ key }) => ownerOf(key)))
  return [...owners].flatMap(id => {
    const node = cluster.records.nodes.get(id)
    return node === undefined ? [] : [{ node: node.name, id, address: node.address }]
  })
}

function isExposed({ state: { exposures, link } }: Parts, { id }: NetworkRecord): boolean {
  return exposures.get(id) !== undefined || link?.records.endpointsOf(id).some(isHostRow) === true
}

/** Who uses a network, on all nodes: services, and tasks that belong to none. Hosts do not count. */
export function usersOf({ state, state: { link: cluster } }: Parts, network: NetworkRecord): string[] {
  const here = [...state.endpointsIn(network.id).values()].map(({ task }) => task)
  if (cluster === null || network.scope === 'local') return here.map(task => task.name)
  const { facts, nodes, tasks } = cluster.records
  const users = facts.serviceIndex.attachedTo(network.id)
  const isOfService = (key: string, container: string): boolean => tasks.get(key)?.container === container
  const elsewhere = cluster.records.endpointsOf(network.id)
    .filter(row => ownerOf(row.key) !== cluster.nodeId && !isOfService(namedTaskKey(row), row.taskId) && !isHostRow(row))
    // The nodes' own endpoints go with the last published port, so the user has nothing to do about them.
    .filter(({ task }) => users.length === 0 || task !== INGRESS_ENDPOINT)
  return [
    ...users.map(({ spec }) => `service ${spec.name}`),
    ...here.filter(({ id, service }) => !isOfService(`${cluster.nodeId}/${service?.taskId}`, id)).map(task => task.name),
    ...elsewhere.map(({ key, task }) =>
      `${task} on ${nodes.get(ownerOf(key))?.name ?? 'another node'}`),
  ]
}

/** @throws ConflictError that names who uses the network */
export function checkUnused(parts: Parts, network: NetworkRecord): void {
  const users = usersOf(parts, network)
  if (users.length === 0) return
  const more = users.length - NAMES_SHOWN_MAX
  const names = users.slice(0, NAMES_SHOWN_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '')
  const services = users.filter(user => user.startsWith('service ')).length
  const steps = [...services > 0 ? ['the services with `tapmesh service rm`'] : [],
    ...services < users.length ? ['the tasks with `tapmesh rm -f` or `tapmesh network disconnect` on their nodes'] : []]
  const next = network.vni === VNI_INGRESS
    ? 'remove all published ports with `tapmesh service update --publish-rm`, and retry when the tasks have stopped'
    : `first remove ${steps.join(', and ')}`
  throw new ConflictError(`network "${network.name}" is in use by ${names}; ${next}`, { network: network.name })
}

/** Services and tasks of a network on all nodes, those that belong to no service at the end. */
export function networkServices(parts: Parts, network: NetworkRecord): NetworkServiceView[] {
  const { plane: { underlay }, state: { link: cluster } } = parts
  const addressesOf = (address: string, hasIpv6: boolean) =>
    ({ address, ...hasIpv6 && network.subnet6 !== undefined && { address6: ipv6Of(network, address)! } })
  if (cluster === null || network.scope === 'local') {
    const tasks = [...parts.state.endpointsIn(network.id).values()].map(({ endpoint: { address, noIpv6, portId }, task }) =>
      ({ name: task.name, endpoint: String(portId), ...addressesOf(address, noIpv6 === undefined), host: underlay.address }))
    return tasks.length === 0 ? [] : [{ name: '', vip: null, ports: [], tasks }]
  }
  const { records } = cluster
  const directory = parts.plane.publisher.directory.update()
  const isHere = (one: { network: string }): boolean => one.network === network.id
  const keys = new Map(records.endpointsOf(network.id)
    .map(({ key, address }) => [`${ownerOf(key)} ${address}`, key]))
  const viewOf = ({ name, node, address, noIpv6 }: DirectoryTask) => ({
    name, ...addressesOf(address, noIpv6 !== true),
    endpoint: keys.get(`${node} ${address}`) ?? '',
    host: records.nodes.get(node)?.address ?? '',
  })
  const others = [...directory.tasks.values()].filter(task => isHere(task) && task.slot === '')
  return [
    ...[...directory.services.values()].filter(isHere).map(({ id, name, vip, tasks }) => ({
      name, vip, ...vip !== null && network.subnet6 !== undefined && { vip6: ipv6Of(network, vip)! },
      tasks: tasks.map(viewOf),
      ports: (records.services.get(id)?.spec.ports ?? [])
        .map(({ published, target, protocol }) => ({ published, target, protocol })),
    })),
    ...others.length === 0 ? [] : [{ name: '', vip: null, ports: [], tasks: others.map(viewOf) }],
  ]
}

/** The IDs of the networks for which networkServices() is not empty. */
export function occupiedNetworks({ plane, state }: Parts): Set<string> {
  const local = state.networks.list().filter(({ scope }) => state.link === null || scope === 'local')
  const ids = local.map(({ id }) => id).filter(id => state.endpointsIn(id).size > 0)
  if (state.link === null) return new Set(ids)
  const { services, tasks } = plane.publisher.directory.update()
  const members = [...services.values(), ...[...tasks.values()].filter(({ slot }) => slot === '')]
  return new Set([...ids, ...members.map(({ network }) => network)])
}

/**
 * Removes networks that no task, service or host uses, and returns their names. The network of
 * published ports is nobody's to remove.
 * @throws ConflictError on a worker when one of them is the cluster's
 */
export async function pruneNetworks(parts: Parts, networks: Networks,
  { untilMs, labels, labelsNot, isLocalOnly = false }: PruneSpec): Promise<string[]> {
  // A stopped container has no endpoint, but cannot start without its networks.
  const needed = new Set(parts.state.tasks.list().flatMap(task => task.container?.networks ?? []).map(one => one.network))
  const unused = parts.state.networks.list().filter(network =>
    usersOf(parts, network).length === 0 && !isExposed(parts, network) && !networks.view(network).ingress
    && !needed.has(network.id) && (!isLocalOnly || network.scope === 'local')
    && (untilMs === undefined || Date.parse(network.createdAt) < untilMs)
    && labels.every(label => hasLabel(network.labels, label))
    && !labelsNot.some(label => hasLabel(network.labels, label)))
  for (const network of unused) await networks.remove(network.id)
  return unused.map(network => network.name)
}

/** Who is to have an address of a network and has none: what `network inspect` shows of it. */
export function networkLacks({ config, state: { link } }: Pick<Parts, 'config' | 'state'>,
  { id, scope }: Pick<NetworkRecord, 'id' | 'scope'>, clock: Clock,
): NonNullable<NetworkView['lacks']> {
  if (link === null || scope === 'local') return []
  const { records } = link
  const restMs = config.addresses.restSeconds * 1000
  return [...records.leaseBook.lacksOf(id, clock.wallMs(), restMs)].flatMap(([key, reason]) => {
    const holder = parseLeaseKey(key)?.holder
    return holder === undefined ? [] : [{ holder: holderName(records, holder), reason }]
  })
}

/** "web", "web.3", "a task of node2", "node2" */
export function holderName({ nodes, services }: ClusterRecords, holder: Holder): string {
  const nodeName = (id: string): string => nodes.get(id)?.name ?? id
  const serviceName = (id: string): string => services.get(id)?.spec.name ?? id
  switch (holder.kind) {
    case 'node': return nodeName(holder.node)
    case 'ask': return `a task on ${nodeName(holder.node)}`
    case 'vip': return serviceName(holder.service)
    case 'slot': return `${serviceName(holder.service)}.${holder.slot}`
  }
}
