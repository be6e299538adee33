// Finds examples of the tutorial's three packet paths in the user's cluster, with its real names and addresses.
import { type Place, type Port, SELF, type ServiceItem, type TaskItem, type View } from '../model.ts'
import { byName, compareNames } from './format.ts'

type End = Readonly<{ task: TaskItem; place: Place }>

export type Ways = Readonly<{
  /** Two tasks of one network, on different nodes if possible. */
  direct: Readonly<{ from: End; to: End; vni: number }> | null
  /** A task, and a service in its network. `port` is null if the service is not known to listen. */
  service: Readonly<{ from: End; name: string; vip: string; port: number | null; backends: readonly End[] }> | null
  /**
   * A node that serves a published port, preferably one without a task of the service. `isBound`: the port has only
   * this address.
   */
  published: Readonly<{ name: string; node: string; address: string; port: number; isAway: boolean; backend: End | null
    target: number; isBound: boolean }> | null
}>

export function waysOf(view: View): Ways {
  const ends = endsOf(view)
  return { direct: directWay(ends, view), service: serviceWay(ends, view), published: publishedWay(view) }
}

/**
 * The endpoints in overlay networks other than ingress. This node's tasks come first, because the server can send from
 * them; then standalone tasks.
 */
function endsOf({ about, networks, tasks }: View): End[] {
  const self = about.get(SELF)?.node
  return [...tasks.values()].flatMap(task => task.places
    .filter(({ network }) => networks.get(network)?.isIngress === false).map(place => ({ task, place })))
    .sort((a, b) => Number(a.task.node !== self) - Number(b.task.node !== self)
      || Number(a.task.service !== '') - Number(b.task.service !== '')
      || compareNames(a.task.label, b.task.label))
}

function directWay(ends: readonly End[], { networks }: View): Ways['direct'] {
  let near: Ways['direct'] = null
  const first = new Map<string, End>()
  for (const to of ends) {
    const from = first.get(to.place.network)
    if (from === undefined) {
      first.set(to.place.network, to)
      continue
    }
    const way = { from, to, vni: networks.get(to.place.network)!.vni }
    if (from.task.node !== to.task.node) return way
    near ??= way
  }
  return near
}

/** A TCP port on which a service's tasks are expected to listen. */
export function tcpPortOf({ ports }: ServiceItem): number | null {
  return ports.find(({ protocol }) => protocol === 'tcp')?.target ?? null
}

/** Prefers a service that is known to listen. */
function serviceWay(ends: readonly End[], { services }: View): Ways['service'] {
  const candidates = byName(services).map(([name, service]) => ({ name, vips: service.vips, port: tcpPortOf(service) }))
  for (const { name, port, vips } of candidates.sort((a, b) => Number(a.port === null) - Number(b.port === null))) {
    for (const { address, network } of vips) {
      const here = ends.filter(({ place }) => place.network === network)
      const backends = here.filter(({ task }) => task.service === name)
      const from = here.find(({ task }) => task.service !== name) ?? backends[0]
      if (from !== undefined && backends.length > 0) return { from, name, vip: address, port, backends }
    }
  }
  return null
}

function publishedWay({ floating, nodes, services, tasks }: View): Ways['published'] {
  const ready = byName(nodes).filter(([, { isReady }]) => isReady)
  const listeners = ({ hostIp }: Port) => ready.filter(([node, { address, address6 }]) =>
    hostIp === undefined || hostIp === address || hostIp === address6 || floating.get(hostIp)?.node === node)
  for (const [name, { ports }] of byName(services)) {
    const port = ports.find(one => one.protocol === 'tcp' && listeners(one).length > 0)
    const own = [...tasks.values()].filter(({ service }) => service === name)
    if (port === undefined || own.length === 0) continue
    const away = listeners(port).find(([node]) => own.every(task => task.node !== node))
    const [node, { address }] = away ?? listeners(port)[0]!
    const task = own.find(one => one.node !== node) ?? own[0]!
    return { name, node, address: port.hostIp ?? address, port: port.published, target: port.target,
      isAway: away !== undefined, isBound: port.hostIp !== undefined,
      backend: task.places[0] === undefined ? null : { task, place: task.places.at(-1)! } }
  }
  return null
}
