// The last directory of a daemon that stops for a planned restart, as JSON, and the resolver that serves it.
import type { Clock } from '../../../base/clock.ts'
import { NameIndex, type NetworkNames, networkNames } from '../../../cluster/dns/names.ts'
import type { ContainerNames } from '../../../cluster/dns/reserved-names.ts'
import type { Subnets } from '../../../cluster/networks/dual-stack.ts'
import type { DirectoryService, DirectoryTask } from '../../../cluster/services/directory.ts'
import { Lookups, type LookupSettings } from '../fqdn/lookups.ts'
import type { NamedTask } from './directory.ts'
import type { PassedSockets } from './passed-sockets.ts'
import { type Client, type DnsSettings, HOST_ID, type NameSource, Resolver } from './resolver.ts'
import type { NameServer } from './upstream.ts'

/** The standby may be of another release. Increase this when a field that DNS reads changes its name or meaning. */
const VERSION = 1

type SavedTask = Omit<DirectoryTask, 'stamp'> & Readonly<{ stamp: string }>
type SavedService =
  & Omit<DirectoryService, 'starting' | 'tasks'>
  & Readonly<Record<'starting' | 'tasks', readonly SavedTask[]>>
type SavedNetwork =
  & Subnets
  & Readonly<{ id: string; name: string; services: readonly SavedService[]; tasks: readonly SavedTask[] }>
type SavedClient =
  & Client
  & Readonly<{ mayAskOutside: boolean; servers: readonly NameServer[]; denials: Record<'tcp' | 'udp', string | null> }>
  & Readonly<{ isRefused?: boolean }>

export type SavedNames = Readonly<{
  version: number
  networks: readonly SavedNetwork[]
  /** Absent in 0.4.0. */
  containers?: readonly ContainerNames[]
  clients: readonly SavedClient[]
  lookups?: LookupSettings
  settings?: DnsSettings
}>

export function saveNames(source: NameSource, clients: readonly Client[]): SavedNames {
  const networks = source.askerOf({ endpoints: [] }).others()
  return {
    version: VERSION,
    networks: networks.map(saveNetwork),
    // Every index has all containers.
    containers: networks[0]?.index.reserved.containers() ?? [],
    clients: clients.map(({ address, inode, task }) => ({
      address,
      inode,
      task: namedFields(task),
      mayAskOutside: source.mayAskOutside(task),
      isRefused: source.isRefused(task),
      servers: source.serversOf(task),
      denials: { tcp: source.denial(task, 'tcp'), udp: source.denial(task, 'udp') },
    })),
  }
}

/** It knows only the saved clients. */
export function savedSource(saved: SavedNames): NameSource {
  const index = new NameIndex()
  for (const { services, tasks } of saved.networks) {
    for (const task of tasks) index.toggleTask(loadTask(task), true)
    for (const one of services) {
      index.toggleService({ ...one, tasks: one.tasks.map(loadTask), starting: one.starting.map(loadTask) }, true)
    }
  }
  for (const one of saved.containers ?? []) index.reserved.toggleContainer(one, true)
  const all = saved.networks.map(network => networkNames(network.id, network, index))
  const networks = new Map(all.map(network => [network.id, network]))
  const clients = new Map(saved.clients.map(client => [client.task.id ?? HOST_ID, client]))
  const clientOf = ({ id = HOST_ID }: NamedTask): SavedClient | undefined => clients.get(id)
  return {
    askerOf: ({ endpoints, service }) => ({
      networks: endpoints.flatMap(({ network }) => networks.get(network) ?? []),
      endpoints,
      service: service?.service,
      others: () => all,
    }),
    mayAskOutside: task => clientOf(task)?.mayAskOutside ?? false,
    isRefused: task => clientOf(task)?.isRefused ?? false,
    serversOf: task => clientOf(task)?.servers ?? [],
    denial: (task, protocol) => clientOf(task)?.denials[protocol] ?? null,
  }
}

/**
 * Serves on copies of the passed sockets, so that they can be passed on.
 * @returns null if the daemon passed no names that this release can read; queries then wait for the next daemon
 */
export function serveSavedNames(passed: PassedSockets, clock: Clock): Resolver | null {
  const saved = JSON.parse(passed.readNames() ?? 'null') as SavedNames | null
  if (saved?.version !== VERSION) return null
  const lookups = saved.lookups && new Lookups(saved.lookups, () => {})
  const resolver = new Resolver(savedSource(saved), clock, lookups, saved.settings)
  try {
    for (const client of saved.clients) {
      const sockets = passed.copy(client.inode)
      if (sockets !== null) resolver.serve(client, null, { passed: sockets, onLack() {}, onFailure() {} })
    }
    return resolver
  } catch (error) {
    resolver.close()
    throw error
  }
}

function saveNetwork({ id, index, name, subnets }: NetworkNames): SavedNetwork {
  const entries = index.all.get(id)
  return {
    id,
    name,
    ...subnets,
    tasks: entries.filter(one => 'stamp' in one).map(saveTask),
    services: entries.filter(one => 'vip' in one)
      .map(one => ({ ...one, tasks: one.tasks.map(saveTask), starting: one.starting.map(saveTask) })),
  }
}

/** A task's record also has its environment, which must not be copied. */
function namedFields({ dns, dnsSearch, endpoints, id, isHost, service }: NamedTask): NamedTask {
  return {
    dns,
    dnsSearch,
    endpoints: endpoints.map(({ links, network }) => ({ network, ...links && { links } })),
    service: service ? { service: service.service } : null,
    ...id !== undefined && { id },
    ...isHost === true && { isHost },
  }
}

const saveTask = (task: DirectoryTask): SavedTask => ({ ...task, stamp: String(task.stamp) })
const loadTask = (task: SavedTask): DirectoryTask => ({ ...task, stamp: BigInt(task.stamp) })
