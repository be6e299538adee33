// Every route by which one peer can reach another, with what the manual promises about it.
import { FAMILIES, type TestFamily } from '../harness/families.ts'
import type { Endpoint, Peer } from './peers.ts'
import { CONTAINER_PORTS, CONTAINERS, type Network, NETWORKS, NODE_PORT, PORT, PUBLISHED, SERVICES,
  type Site } from './site.ts'

export type Route = Readonly<{
  kind: string
  family: TestFamily
  network?: Network
  client: Peer
  remote: Endpoint
  /** The only peer that can have the remote address. Otherwise, another one takes over when the server stops. */
  server?: Peer
  isServer: (peer: Peer) => boolean
  /** The client's address as this server must see it; undefined: the manual promises none. */
  seenBy: (server: Peer) => string | undefined
}>

const isOutside = (peer: Peer): boolean => peer.group === 'client'
const isHost = (peer: Peer): boolean => peer.group === peer.host
const placeOf = (peer: Peer): string => (isOutside(peer) ? 'outside' : isHost(peer) ? 'a node' : 'a task')
const underlayOf = (peer: Peer, family: TestFamily): string =>
  isOutside(peer) ? family.client : family.ofNode(peer.host)

export function addressIn(network: Network, addresses: readonly string[], family: TestFamily): string | undefined {
  const address = addresses.find(one => one.startsWith(network.subnet.replace('0/24', '')))
  return address && family.inNetwork(network, address)
}

function* overlayRoutes(site: Site, client: Peer, family: TestFamily, network: Network): Generator<Route> {
  const own = addressIn(network, client.addresses, family)
  if (own === undefined) return
  const common = { family, network, client }
  const from = isHost(client) ? ' from a node' : ''
  for (const server of site.ready) {
    const address = addressIn(network, server.addresses, family)
    if (address === undefined || server === client || isHost(server)) continue
    const isServer = (peer: Peer): boolean => peer === server
    yield { ...common, kind: `direct${from}`, remote: { address, port: PORT }, server, isServer, seenBy: () => own }
  }
  for (const service of SERVICES) {
    yield {
      ...common,
      kind: client.group === service ? 'hairpin' : `VIP${from}`,
      remote: { address: addressIn(network, site.vips.get(service)!, family)!, port: PORT },
      isServer: peer => peer.group === service,
      seenBy: server => (server === client ? family.inNetwork(network, network.gateway) : own),
    }
  }
}

function* publishedRoutes(site: Site, client: Peer, family: TestFamily, node: string): Generator<Route> {
  const address = family.ofNode(node)
  const ingress = site.ingressAddresses.get(node)
  // A task's packets are masqueraded only when they leave its node.
  const own = isHost(client) || client.host !== node ? underlayOf(client, family) : undefined
  const isLocal = client.group === node
  for (const { mode, published: port, service, source } of PUBLISHED) {
    const name = mode === 'host' ? 'host mode' : source === 'preserve' ? 'source=preserve' : 'ingress'
    const common = {
      kind: `${name} from ${placeOf(client)}`,
      family,
      client,
      isServer: (peer: Peer) => peer.group === service && (mode === 'ingress' || peer.host === node),
    }
    yield { ...common, remote: { address, port }, seenBy: () => (source === 'preserve' ? own : ingress) }
    if (isLocal && family.version === 4) {
      yield { ...common, remote: { address: family.loopback, port }, seenBy: () => ingress }
    }
  }
  if (family.version === 6) return
  const container = CONTAINERS.find(one => one.node === node)!
  for (const port of CONTAINER_PORTS) {
    const common = {
      kind: `container port from ${placeOf(client)}`,
      family,
      client,
      isServer: (peer: Peer) => peer.group === container.name,
    }
    yield { ...common, remote: { address, port }, seenBy: () => (isLocal ? undefined : own) }
    if (isLocal) yield { ...common, remote: { address: family.loopback, port }, seenBy: () => undefined }
  }
}

function* egressRoutes(site: Site, client: Peer, family: TestFamily): Generator<Route> {
  if (isHost(client)) return
  for (const server of site.ready.filter(isHost)) {
    yield {
      kind: isOutside(server) ? 'egress' : 'egress to a node',
      family,
      client,
      remote: { address: underlayOf(server, family), port: isOutside(server) ? PORT : NODE_PORT },
      server,
      isServer: peer => peer === server,
      seenBy: () => (server.host === client.host ? undefined : underlayOf(client, family)),
    }
  }
}

export function routesOf(site: Site): Route[] {
  return site.ready.flatMap(client =>
    FAMILIES.flatMap(family => [
      ...NETWORKS.flatMap(network => [...overlayRoutes(site, client, family, network)]),
      ...site.lab.nodes.flatMap(node => [...publishedRoutes(site, client, family, node)]),
      ...egressRoutes(site, client, family),
    ])
  )
}
