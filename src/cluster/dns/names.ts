// The names of one network, made out of the directory of this moment so that a question costs one
// look: services with their aliases, tasks, their host names, and who has which address.
import { type Cidr, parseCidr, tryIpv4 } from '../../base/text.ts'
import type { DirectoryNetwork, DirectoryService, DirectoryTask } from '../services/directory.ts'

/** Under it a service shows the addresses of its tasks: tasks.web */
export const TASKS_PREFIX = 'tasks.'

export type NetworkNames = Readonly<{
  id: string
  name: string
  /** The name as it is asked for. */
  label: string
  subnet: Cidr
  /** By name and alias, in small letters. */
  services: ReadonlyMap<string, readonly DirectoryService[]>
  /** By name and short id, in small letters. */
  tasks: ReadonlyMap<string, readonly DirectoryTask[]>
  /** By the host name that they were given, with and without its domain. */
  hosts: ReadonlyMap<string, readonly DirectoryTask[]>
  byAddress: ReadonlyMap<number, DirectoryTask>
}>

/** @param subnet "10.0.1.0/24" */
export function namesOf(network: DirectoryNetwork, subnet: string): NetworkNames {
  const services = new Map<string, DirectoryService[]>()
  for (const service of network.services) {
    for (const name of [service.name, ...service.aliases]) {
      // Removed services come last, and keep only the names that no other service has.
      const isTaken = services.get(name.toLowerCase())?.some(other => other.isRemoved !== true) === true
      if (service.isRemoved !== true || !isTaken) add(services, name, service)
    }
  }
  const tasks = new Map<string, DirectoryTask[]>()
  const hosts = new Map<string, DirectoryTask[]>()
  for (const task of network.tasks) {
    for (const name of [task.name, task.shortId]) add(tasks, name, task)
    if (task.hostname === null) continue
    for (const name of [task.hostname, task.hostname.split('.')[0]!]) add(hosts, name, task)
  }
  return {
    id: network.id, name: network.name, label: network.name.toLowerCase(),
    subnet: parseCidr(subnet), services, tasks, hosts,
    byAddress: new Map(network.tasks.map(task => [tryIpv4(task.address), task])),
  }
}

type Found = Readonly<{
  addresses: readonly string[]
  /** For people: what the name is, and why it has these addresses. */
  because: string
}>

/**
 * What `name`, in small letters, means in a network; null when nothing there is called so. Anybody
 * may give a task any host name, so services and tasks come before it.
 * @param own id of the service whose task asks
 */
export function lookUp({ hosts, services, tasks }: NetworkNames, name: string, own?: string): Found | null {
  const named = services.get(name)
  if (named !== undefined) return foundServices(named, own)
  if (name.startsWith(TASKS_PREFIX)) {
    const whole = services.get(name.slice(TASKS_PREFIX.length))
    if (whole !== undefined) return foundTasks(whole, own)
  }
  const ones = tasks.get(name)
  if (ones !== undefined) {
    return { addresses: addressesOf(ones), because: `task ${namesText(ones)}` }
  }
  const all = hosts.get(name)
  if (all === undefined) return null
  // While an update replaces a task, the new one has the name already.
  const taking = all.filter(task => task.isTaking)
  const called = taking.length === 0 ? all : taking
  return { addresses: addressesOf(called), because: `the hostname of task ${namesText(called)}` }
}

/** What a task is called backwards: by its host name, if that leads to it and to nobody else. */
export function nameOfTask(network: NetworkNames, { address, hostname, name }: DirectoryTask): string {
  const found = hostname === null ? null : lookUp(network, hostname.toLowerCase())
  return found?.addresses.join() === address ? hostname! : name
}

function namesText(tasks: readonly DirectoryTask[]): string {
  return tasks.map(one => one.name).join(', ')
}

/** An address that stands for a service is given while somebody is behind it, and no longer. */
function foundServices(services: readonly DirectoryService[], own: string | undefined): Found {
  const parts = services.map(service => {
    const { name, endpointMode, vip } = service
    const taking = takingOf([service], own)
    if (taking.length === 0) return { addresses: [], because: `service ${name}, which has no tasks` }
    if (vip !== null && service.tasks.some(task => task.isTaking)) {
      return { addresses: [vip], because: `service ${name} (VIP)` }
    }
    const why = endpointMode === 'dnsrr' ? '(task addresses: endpoint mode dnsrr)'
      : `(task addresses: ${vip === null ? 'no VIP allocated yet' : 'all tasks are still starting'})`
    return { addresses: addressesOf(taking), because: `service ${name} ${why}` }
  })
  return { addresses: [...new Set(parts.flatMap(part => part.addresses))],
    because: parts.map(part => part.because).join('; ') }
}

function foundTasks(services: readonly DirectoryService[], own: string | undefined): Found {
  const taking = takingOf(services, own)
  const named = services.map(({ name }) => name).join(', ')
  return { addresses: addressesOf(taking), because: taking.length === 0
    ? `service ${named}, which has no tasks` : `the tasks of service ${named}` }
}

/** The tasks that take connections, and those of the asker's own service that are starting. */
function takingOf(services: readonly DirectoryService[], own: string | undefined): DirectoryTask[] {
  return services.flatMap(({ id, starting = [], tasks }) =>
    [...tasks.filter(task => task.isTaking), ...id === own ? starting : []])
}

/** The tasks of `name`, if a service is called so in the network. */
export function tasksBehind({ services }: NetworkNames, name: string, own?: string): DirectoryTask[] | null {
  const named = services.get(name)
  return named === undefined ? null : takingOf(named, own)
}

function addressesOf(tasks: readonly DirectoryTask[]): string[] {
  return [...new Set(tasks.map(task => task.address))]
}

function add<T>(map: Map<string, T[]>, name: string, thing: T): void {
  const key = name.toLowerCase()
  const there = map.get(key)
  if (there === undefined) map.set(key, [thing])
  else if (!there.includes(thing)) there.push(thing)
}
