// The names of the networks, indexed so that a question costs one lookup: services with their aliases, tasks, their
// host names, and who has which address.
import { parsePrefix, Prefix } from '../../base/ip.ts'
import { MultiMap } from '../../base/multi-map.ts'
import { ipv6Of, type Subnets } from '../networks/dual-stack.ts'
import type { DirectoryService, DirectoryTask } from '../services/directory.ts'
import { ReservedNames } from './reserved-names.ts'

/** Under it a service shows the addresses of its tasks: tasks.web */
export const TASKS_PREFIX = 'tasks.'

export type NetworkNames = Readonly<{
  id: string
  name: string
  /** The name as it is asked for. */
  label: string
  subnets: Subnets
  /** Its subnets, parsed. */
  prefixes: readonly Prefix[]
  index: NameIndex
}>

/** Each key is the id of a network, a space, and a name in lower case or an address. */
export class NameIndex {
  /** By name and alias. */
  readonly services = new MultiMap<string, DirectoryService>()
  /** By name, short id and alias. */
  readonly tasks = new MultiMap<string, DirectoryTask>()
  /** By the host name that they were given, with and without its domain. */
  readonly hosts = new MultiMap<string, DirectoryTask>()
  readonly addresses = new MultiMap<string, DirectoryTask>()
  /** By the id of the network alone. */
  readonly all = new MultiMap<string, DirectoryService | DirectoryTask>()
  readonly reserved = new ReservedNames()

  toggleService(service: DirectoryService, isPresent: boolean): void {
    this.all.toggle(service.network, service, isPresent)
    this.reserved.toggleService(service, isPresent)
    for (const name of [service.name, ...service.aliases]) {
      this.services.toggle(keyOf(service.network, name), service, isPresent)
    }
  }

  toggleTask(task: DirectoryTask, isPresent: boolean): void {
    const { address, name, network, shortId } = task
    for (const one of [name, shortId, ...aliasesOf(task)]) this.tasks.toggle(keyOf(network, one), task, isPresent)
    for (const one of hostNames(task)) this.hosts.toggle(keyOf(network, one), task, isPresent)
    this.all.toggle(network, task, isPresent)
    this.addresses.toggle(keyOf(network, address), task, isPresent)
  }
}

export function networkNames(id: string, { name, subnet, subnet6 }: Subnets & Readonly<{ name: string }>,
  index: NameIndex): NetworkNames {
  const prefix6 = subnet6 === undefined ? null : Prefix.tryParse(subnet6)
  return { id, name, label: name.toLowerCase(), subnets: { subnet, subnet6 },
    prefixes: [parsePrefix(subnet), ...prefix6 === null ? [] : [prefix6]], index }
}

/** Null if the task has no IPv6 address. */
export function address6Of(network: NetworkNames, task: DirectoryTask): string | null {
  return hasIpv6(network, task) ? ipv6Of(network.subnets, task.address) : null
}

/** The IPv6 addresses of a name. A VIP has one only if it works for every task behind it. */
export function addresses6Of(network: NetworkNames, { addresses, tasks }: Found): string[] {
  if (network.subnets.subnet6 === undefined) return []
  const without = new Set(addressesOf(tasks.filter(task => !hasIpv6(network, task))))
  const ofTasks = new Set(addressesOf(tasks))
  return addresses.filter(address => ofTasks.has(address) ? !without.has(address) : without.size === 0)
    .map(address => ipv6Of(network.subnets, address)!)
}

export function hasIpv6({ subnets }: NetworkNames, { noIpv6 }: DirectoryTask): boolean {
  return subnets.subnet6 !== undefined && noIpv6 !== true
}

/** A removed service keeps only the names that no other service has. */
export function servicesCalled({ id, index }: NetworkNames, name: string): DirectoryService[] {
  const all = index.services.get(keyOf(id, name)).sort((a, b) => a.id < b.id ? -1 : 1)
  return all.every(({ isRemoved }) => isRemoved) ? all : all.filter(({ isRemoved }) => !isRemoved)
}

export function taskAt({ id, index }: NetworkNames, address: string): DirectoryTask | undefined {
  return tasksIn(index.addresses, id, address)[0]
}

/** All names of a network, sorted, except for the short ids of its tasks. */
export function namesIn({ id, index }: NetworkNames): string[] {
  const names = index.all.get(id)
    .flatMap(one => [one.name, ...'stamp' in one ? [...hostNames(one), ...aliasesOf(one)] : one.aliases])
  return [...new Set(names.map(name => name.toLowerCase()))].sort()
}

/** In lower case. */
export function aliasesOf({ aliases = [], isOfService }: DirectoryTask): string[] {
  return isOfService === true ? [] : aliases.map(alias => alias.toLowerCase())
}

function hostNames({ hostname }: DirectoryTask): string[] {
  return hostname === null ? [] : [hostname, hostname.split('.')[0]!]
}

function keyOf(network: string, name: string): string {
  return `${network} ${name.toLowerCase()}`
}

/** The oldest first. */
function tasksIn(tasks: MultiMap<string, DirectoryTask>, network: string, name: string): DirectoryTask[] {
  const rest = ({ address, name: own, node }: DirectoryTask): string => `${node} ${own} ${address}`
  return tasks.get(keyOf(network, name)).sort((a, b) => Number(a.stamp - b.stamp) || (rest(a) < rest(b) ? -1 : 1))
}

export type Found = Readonly<{
  /** IPv4. */
  addresses: readonly string[]
  /** Those that the addresses lead to. */
  tasks: readonly DirectoryTask[]
  /** For people: what the name is, and why it has these addresses. */
  because: string
  /** The name belongs to a service or to one of its tasks. */
  isOfService: boolean
}>

/**
 * What `name`, in small letters, means in a network; null when nothing there is called so. Any node
 * may give a standalone task any name, so services and their tasks come first.
 * @param own id of the service whose task asks
 */
export function lookUp(network: NetworkNames, name: string, own?: string): Found | null {
  const named = servicesCalled(network, name)
  if (named.length > 0) return foundServices(named, own)
  const whole = name.startsWith(TASKS_PREFIX) ? servicesCalled(network, name.slice(TASKS_PREFIX.length)) : []
  if (whole.length > 0) return foundTasks(whole, own)
  return lookUpTasks(network, name, true) ?? lookUpTasks(network, name, false)
}

/** Task names come before host names. */
function lookUpTasks({ id, index }: NetworkNames, name: string, isOfService: boolean): Found | null {
  const isOfKind = (task: DirectoryTask): boolean => (task.isOfService === true) === isOfService
  const ones = tasksIn(index.tasks, id, name).filter(isOfKind)
  if (ones.length > 0) {
    return { addresses: addressesOf(ones), tasks: ones, isOfService, because: `task ${namesText(ones)}` }
  }
  const all = tasksIn(index.hosts, id, name).filter(isOfKind)
  if (all.length === 0) return null
  // While an update replaces a task, the new one has the name already.
  const taking = all.filter(task => task.isTaking)
  const called = taking.length === 0 ? all : taking
  return { addresses: addressesOf(called), tasks: called, isOfService,
    because: `the hostname of task ${namesText(called)}` }
}

/** The name in a task's PTR record. A standalone task has its host name, if that leads to no other task. */
export function nameOfTask(network: NetworkNames, { address, hostname, isOfService, name, shortId }: DirectoryTask,
): string {
  if (isOfService === true) return name
  const found = hostname === null ? null : lookUp(network, hostname.toLowerCase())
  if (found?.addresses.join() === address) return hostname!
  return lookUp(network, name.toLowerCase())?.isOfService === true ? shortId : name
}

function namesText(named: readonly Readonly<{ name: string }>[]): string {
  return named.map(one => one.name).join(', ')
}

/**
 * Readiness chooses among the addresses of a name, but does not take the last one away: a client such as nginx resolves
 * a name once, and exits if that fails. So of the services that share an alias, those with a ready task come first.
 */
function foundServices(services: readonly DirectoryService[], own: string | undefined): Found {
  const serving = services.filter(service => readyTasks(service, own).length > 0)
  const parts = (serving.length > 0 ? serving : services).map(service => foundService(service, own))
  return { addresses: [...new Set(parts.flatMap(part => part.addresses))], tasks: parts.flatMap(part => part.tasks),
    isOfService: true, because: parts.map(part => part.because).join('; ') }
}

function foundService(service: DirectoryService, own: string | undefined): Omit<Found, 'isOfService'> {
  const { endpointMode, name, vip, wantsTasks } = service
  const ready = readyTasks(service, own)
  if (vip !== null && service.tasks.some(task => task.isTaking)) {
    return { addresses: [vip], tasks: ready, because: `service ${name} (VIP)` }
  }
  if (vip !== null && wantsTasks === true && ready.length === 0) {
    return { addresses: [vip], tasks: service.starting, because: `service ${name} (VIP; no task is ready)` }
  }
  const tasks = ready.length > 0 ? ready : listedTasks(service, own)
  const why = endpointMode === 'dnsrr' ? 'endpoint mode dnsrr'
    : vip === null ? 'no VIP allocated yet' : 'all tasks are still starting'
  return { addresses: addressesOf(tasks), tasks,
    because: tasks.length === 0 ? withoutTasks([service]) : `service ${name} (task addresses: ${why})` }
}

function foundTasks(services: readonly DirectoryService[], own: string | undefined): Found {
  const tasks = services.flatMap(service => listedTasks(service, own))
  return { addresses: addressesOf(tasks), tasks, isOfService: true,
    because: tasks.length === 0 ? withoutTasks(services) : `the tasks of service ${namesText(services)}` }
}

function withoutTasks(services: readonly DirectoryService[]): string {
  return `service ${namesText(services)}, which has no ${services.some(one => one.wantsTasks) ? 'ready ' : ''}tasks`
}

/** The tasks that take connections. For a task of the service itself, also those that are starting. */
function readyTasks({ id, starting, tasks }: DirectoryService, own: string | undefined): DirectoryTask[] {
  return [...tasks.filter(task => task.isTaking), ...id === own ? starting : []]
}

/** As in Swarm, a task without a health check is listed once it runs: it may need its peers before it listens. */
function listedTasks(service: DirectoryService, own: string | undefined): DirectoryTask[] {
  return [...readyTasks(service, own), ...service.id === own ? [] : service.starting.filter(task => task.awaitsPorts)]
}

/** The tasks of the services that are called `name` in the network. */
export function tasksBehind(network: NetworkNames, name: string, own?: string): DirectoryTask[] {
  return servicesCalled(network, name).flatMap(service => listedTasks(service, own))
}

function addressesOf(tasks: readonly DirectoryTask[]): string[] {
  return [...new Set(tasks.map(task => task.address))]
}
