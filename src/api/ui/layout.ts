// Builds the cluster's layout for the web UI from the daemon's responses.
import { octetsText } from '../../base/text.ts'
import { ipv6Of } from '../../cluster/networks/dual-stack.ts'
import { STACK_LABEL } from '../../cluster/services/spec/stack-label.ts'
import type {
  NetworkServiceView, NetworkView, NodeView, PeerView, ServiceTaskView, ServiceView, StatusView,
} from '../client.ts'
import type { NetworkItem, NodeItem, Place, ServiceItem, TaskItem, View } from './model.ts'

export type Answers = Readonly<{
  status: StatusView
  /** Empty outside a cluster. */
  nodes: readonly NodeView[]
  networks: readonly NetworkView[]
  services: readonly ServiceView[]
  /** By network name. */
  contents: ReadonlyMap<string, readonly NetworkServiceView[]>
  /** The tasks of the services that lack some, by service name. */
  lacking: ReadonlyMap<string, readonly ServiceTaskView[]>
}>
export type Layout = Pick<View, 'nodes' | 'networks' | 'services' | 'tasks'>

type PlaceOf = (network: string, address: string) => Place

const FAULTS_MAX = 5
const ID = '[0-9a-z]{25}'
const OF_SERVICE = new RegExp(`^(.+)\\.(\\d+|${ID})\\.${ID}$`)

export function layoutOf(answers: Answers): Layout {
  const nodes = nodesOf(answers)
  const byAddress = new Map([...nodes].flatMap(([name, { address, address6 = address }]) =>
    [[address, name], [address6, name]] as const))
  const byId = new Map(answers.nodes.map(({ id, name }) => [id, name]))
  const networks = new Map(answers.networks.map(network => [network.name, network]))
  const placeOf: PlaceOf = (network, address) => {
    const found = networks.get(network)
    const address6 = found === undefined ? null : ipv6Of(found, address)
    return { network, address, ...address6 !== null && { address6 } }
  }
  return {
    nodes,
    networks: new Map(overlays(answers.networks).map(network => [network.name, networkItem(network)])),
    services: new Map(answers.services.map(service =>
      [service.name, serviceItem(service, answers.lacking.get(service.name) ?? [], placeOf)])),
    tasks: tasksOf(answers, byAddress, byId, placeOf),
  }
}

/** Excludes a node's gateway network, whose frames do not pass through the overlay. */
export function overlays(networks: readonly NetworkView[]): NetworkView[] {
  return networks.filter(({ vni }) => vni !== 0)
}

/** Members that do not respond, or whose tables differed at the last comparison. */
export function apart(peers: readonly PeerView[]): string[] {
  return peers.filter(({ state, tables }) => state === 'suspect' || state === 'dead' || tables === 'differ')
    .map(({ name }) => name)
}

/** "web.1.<id>" -> "web.1", or "web.node2" for a global service. */
export function shortName(task: string, nodes: ReadonlyMap<string, string>): string {
  const [, service, slot] = OF_SERVICE.exec(task) ?? []
  return service === undefined ? task : `${service}.${nodes.get(slot!) ?? slot}`
}

function networkItem(network: NetworkView): NetworkItem {
  const { attachable, defaultDeny, encrypted = false, ingress, internal, mtu, sealing, subnet, subnet6, vni } = network
  const options = Object.entries({ ingress, attachable, internal, 'default-deny': defaultDeny })
  return { subnet, ...subnet6 !== undefined && { subnet6 }, vni, mtu, isIngress: ingress, isEncrypted: encrypted,
    options: options.filter(([, isSet]) => isSet).map(([name]) => name),
    warnings: [...network.warnings ?? [], ...sealing?.faults.map(({ node, reason }) => `${node}: ${reason}`) ?? []] }
}

function nodesOf({ nodes, status }: Answers): Map<string, NodeItem> {
  if (nodes.length > 0) {
    return new Map(nodes.map(({ address, address6, availability, name, role, status: state, version }) =>
      [name, { address, ...address6 !== undefined && { address6 }, role, isReady: state === 'Ready',
        availability, version }]))
  }
  const { node, underlay, version, vteps } = status
  const alone = { role: '', isReady: true, availability: 'Active' }
  return new Map([[node, { ...alone, address: underlay.address, version }],
    ...vteps.map(({ address }) => [address, { ...alone, address, version: '' }] as const)])
}

function tasksOf({ contents, networks, services: all }: Answers, byAddress: ReadonlyMap<string, string>,
  byId: ReadonlyMap<string, string>, placeOf: PlaceOf): Map<string, TaskItem> {
  const tasks = new Map<string, TaskItem & { places: Place[] }>()
  const ingress = networks.find(one => one.ingress)?.name
  const serviceNames = new Set(all.map(({ name }) => name))
  // The ingress network goes last, so that a task's first address is one that other tasks use.
  const ordered = [...contents].sort(([a], [b]) => Number(a === ingress) - Number(b === ingress))
  for (const [network, services] of ordered) {
    for (const { name: service, tasks: found } of services) {
      // In the ingress network, the nodes themselves have addresses.
      if (network === ingress && service === '') continue
      for (const { address, host, name } of found) {
        const node = byAddress.get(host) ?? host
        const key = `${name} ${node}`
        const place = placeOf(network, address)
        const known = tasks.get(key)
        // While a task starts or ends, the network may list it without its service.
        const [, named = ''] = OF_SERVICE.exec(name) ?? []
        const owner = service === '' && serviceNames.has(named) ? named : service
        if (known === undefined) tasks.set(key, { label: shortName(name, byId), service: owner, node, places: [place] })
        else known.places.push(place)
      }
    }
  }
  return tasks
}

function serviceItem(service: ServiceView, tasks: readonly ServiceTaskView[], placeOf: PlaceOf): ServiceItem {
  const names = new Map(service.networks.map(({ id, name }) => [id, name]))
  const { image, resources = {}, task } = service.spec
  return {
    stack: service.spec.labels[STACK_LABEL] ?? null,
    networks: [...names.values()], update: service.update?.message ?? '',
    vips: service.vips.map(({ address, network }) => placeOf(names.get(network) ?? 'ingress', address.split('/')[0]!)),
    ports: service.spec.ports.map(({ hostIp, protocol, published, target }) =>
      ({ published, target, protocol, ...hostIp === undefined ? {} : { hostIp } })),
    running: service.running, wanted: service.wanted, completed: service.completed,
    isScalable: service.spec.mode === 'replicated', isGlobal: service.spec.mode.startsWith('global'),
    image: image?.reference ?? null, constraints: task.constraints,
    limits: amountsOf(resources.limitNanoCpus, resources.limitMemoryOctets, resources.limitPids),
    reservations: amountsOf(resources.reserveNanoCpus, resources.reserveMemoryOctets),
    faults: faultsOf(service.job === undefined ? tasks : unfinished(tasks, service.job.iteration)),
  }
}

function amountsOf(nanoCpus?: number, memoryBytes?: number, pids?: number): string[] {
  return [nanoCpus && `${nanoCpus / 1e9} CPU`, memoryBytes && octetsText(memoryBytes), pids && `${pids} PIDs`]
    .filter(amount => typeof amount === 'string')
}

/** The tasks of a job's slots that have not completed in this iteration. */
function unfinished(tasks: readonly ServiceTaskView[], iteration: number): ServiceTaskView[] {
  const current = tasks.filter(task => task.iteration === iteration)
  const complete = new Set(current.filter(({ state }) => state === 'complete').map(({ slot }) => slot))
  return current.filter(({ slot }) => !complete.has(slot))
}

/**
 * The latest error of each slot that has no running task.
 * @param tasks newest first within each slot
 */
function faultsOf(tasks: readonly ServiceTaskView[]): string[] {
  const slots = Map.groupBy(tasks, ({ slot }) => slot)
  return [...slots.values()].filter(([newest]) => newest!.state !== 'running')
    .flatMap(slot => slot.find(({ error }) => error !== '') ?? []).slice(0, FAULTS_MAX)
    .map(({ error, name }) => `${name}: ${error}`)
}
