// A network in Docker's shape, for the Docker API and `network inspect`.
import { MTU_OPTION } from '../../../cluster/networks/mtu-option.ts'
import type { NetworkServiceView, NetworkView } from '../../client.ts'

/** Of a node's id in the name of a peer. */
const PEER_ID_DIGITS = 12

/** What Docker says of docker_gwbridge, and here holds without a bridge. */
const GATEWAY_OPTIONS = {
  'com.docker.network.bridge.enable_icc': 'false',
  'com.docker.network.bridge.enable_ip_masquerade': 'true',
  'com.docker.network.bridge.name': 'tapmesh_gw',
}

/**
 * A network as `docker network inspect` shows it, and our own Vni, Mtu, Skipped, PendingAddresses, Warnings, Encryption
 * and Exposure. Lacks and Sealing are former names. Containers are tasks of this node.
 */
export function networkInspection(network: NetworkView): Record<string, unknown> {
  const { name, id, createdAt, scope, driver, subnet, gateway, subnet6, gateway6, vni, mtu, labels } = network
  const pending = (network.lacks ?? []).map(lack => ({ Name: lack.holder, Reason: lack.reason }))
  const sealing = network.sealing && sealingInspection(network.sealing)
  return {
    Name: name, Id: id, Created: createdAt, Scope: scope, Driver: driver, EnableIPv6: subnet6 !== undefined,
    IPAM: { Driver: 'default', Options: null, Config: [
      { Subnet: subnet, ...network.ipRange !== undefined && { IPRange: network.ipRange }, Gateway: gateway,
        ...network.reserved && { AuxiliaryAddresses: network.reserved } },
      ...subnet6 === undefined ? [] : [{ Subnet: subnet6, Gateway: gateway6 }]] },
    Internal: network.internal, Attachable: network.attachable, Ingress: network.ingress,
    Containers: Object.fromEntries(network.endpoints.map(endpoint => [endpoint.taskId, {
      Name: endpoint.task, MacAddress: endpoint.mac,
      IPv4Address: `${endpoint.address}/${endpoint.prefix}`,
      IPv6Address: endpoint.address6 === undefined ? '' : `${endpoint.address6}/${endpoint.prefix6}`,
      ...endpoint.ipv6Error !== undefined && { IPv6Error: endpoint.ipv6Error },
    }])),
    Options: vni === 0 ? GATEWAY_OPTIONS : driver === 'bridge' ? network.driverOptions ?? {}
      : { 'com.docker.network.driver.overlay.vxlanid_list': String(vni), ...network.encrypted === true && { encrypted: '' },
        ...network.defaultDeny === true && { 'default-deny': '' },
        ...network.requestedMtu !== undefined && { [MTU_OPTION]: String(network.requestedMtu) }, ...network.driverOptions },
    Labels: labels,
    Peers: peersOf(network),
    ...driver === 'bridge' ? {} : { Vni: vni }, Mtu: mtu,
    Skipped: network.skipped.map(skip => ({ Subnet: skip.subnet, Reason: skip.reason })),
    PendingAddresses: pending, Lacks: pending,
    ...network.warnings !== undefined && { Warnings: network.warnings },
    ...network.expose === true && { ExposeOnAllNodes: true },
    ...network.exposure !== undefined && { Exposure: exposureInspection(network.exposure) },
    ...sealing !== undefined && {
      Encryption: { ...sealing, State: sealing.State === 'sealed' ? 'active' : sealing.State }, Sealing: sealing,
    },
  }
}

function exposureInspection(exposure: NonNullable<NetworkView['exposure']>): object {
  const { address, error, interface: device, resolver, route } = exposure
  return { Interface: device, Address: address, Route: route, Resolver: resolver, Error: error }
}

function sealingInspection({ faults, key, peers, state }: NonNullable<NetworkView['sealing']>) {
  return {
    State: state, Key: key === null ? null : { ID: key.id, Created: key.madeAt },
    Peers: peers.map(({ keyId, node }) => ({ Name: node, KeyID: keyId })),
    Faults: faults.map(({ node, reason }) => ({ Name: node, Reason: reason })),
  }
}

/** What -v adds: services with their tasks on all nodes; "" has tasks that belong to none. */
export function servicesInspection(services: readonly NetworkServiceView[]): object {
  return Object.fromEntries(services.map(({ name, vip, vip6, ports, tasks }) => [name, {
    VIP: vip ?? '', ...vip6 !== undefined && { VIP6: vip6 },
    Ports: ports.map(({ published, target, protocol }) =>
      `Target: ${target}, Publish: ${published}${protocol === 'tcp' ? '' : `/${protocol}`}`),
    Tasks: tasks.map(task => ({
      Name: task.name, EndpointID: task.endpoint, EndpointIP: task.address,
      ...task.address6 !== undefined && { EndpointIPv6: task.address6 },
      Info: { 'Host IP': task.host },
    })),
  }]))
}

/** Nodes of the cluster with tasks in it, and the VTEPs that were named by hand. */
function peersOf({ peers, vteps }: NetworkView): { Name: string; IP: string }[] {
  return [
    ...peers.map(({ node, id, address }) =>
      ({ Name: `${node}-${id.slice(0, PEER_ID_DIGITS)}`, IP: address })),
    ...vteps.map(vtep => ({ Name: vtep, IP: vtep.replace(/^\[(.*)\](?::\d+)?$|^([^:]*):\d+$/, '$1$2') })),
  ]
}
