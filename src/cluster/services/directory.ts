// Who is to be found where: the services and tasks of each network with their names and addresses. They are derived
// from the rows and never stored. Names (DNS) and load balancing read them.
import type { PublishedPort, ServiceSpec } from './rows.ts'
import type { Locality } from './spec/nearest.ts'

export type DirectoryTask = Readonly<{
  /** id of its network */
  network: string
  /** "web.1.<25 digits>", or the name that `tapmesh run` gave */
  name: string
  /** 12 hex digits: its host name, unless it was given another. */
  shortId: string
  /** The host name that it was given. */
  hostname: string | null
  /** Only those of a standalone task count. */
  aliases?: readonly string[]
  /** id of its node */
  node: string
  slot: string
  /** It belongs to a service, so a manager chose its names. */
  isOfService?: true
  address: string
  /** Its node reports that it has no IPv6 address in its dual-stack network. */
  noIpv6?: true
  /** Of its endpoint row. If several tasks have an address, the lowest gets it. */
  stamp: bigint
  /** Takes new connections; a task that is about to stop has only those that it has. */
  isTaking: boolean
  /** Only among the `starting` of a service: it runs, has no health check, and does not listen yet. */
  awaitsPorts?: true
  /** Only among the `tasks` of a service: the keepalives of its node are missing, or the tunnel to it is closed. */
  isDoubtful?: true
  /** Only among the `tasks` of a service with `nearest`. */
  locality?: Locality
}>

export type DirectoryService = Readonly<{
  id: string
  /** id of the network */
  network: string
  name: string
  /** Other names of it in this network. */
  aliases: readonly string[]
  /** Of its tasks, whether or not they run: see dns/reserved-names.ts. */
  hostnames?: Readonly<{ label: string; slots: number }> | undefined
  endpointMode: 'vip' | 'dnsrr'
  /** null: it has none, or not yet */
  vip: string | null
  scheduler: ServiceSpec['scheduler']
  weights: ServiceSpec['weights']
  /** See spec/nearest.ts. */
  nearest?: string
  /** What leads to its tasks from outside. */
  ports: readonly PublishedPort[]
  /** In service, by slot and then by id: those that run or are about to stop. */
  tasks: readonly DirectoryTask[]
  /** Not in service yet. Unless they await their ports, only the service's own tasks find them, to form a cluster. */
  starting: readonly DirectoryTask[]
  /** It should have a task, so its VIP is its address whether or not one is ready. */
  wantsTasks?: true
  /** Addresses of tasks whose node has just gone down. Their established connections wait for them. */
  awaited?: readonly string[]
  /** All tasks that take connections have IPv6. Only in the ingress network, for ports that preserve IPv6 clients. */
  isDualStack?: boolean
  /** It was removed, and is listed until its tasks have ended. */
  isRemoved: boolean
}>

type Endpoint = Readonly<{
  network: string
  address: string
  /** Name and id of the local task: 64 hex digits. */
  task: string
  taskId: string
  hostname?: string | null | undefined
  aliases?: readonly string[] | undefined
  noIpv6?: boolean | string | undefined
}>

const HOSTNAME_DIGITS = 12

/** The entry of a task that belongs to no service. */
export function endpointTask({ address, aliases, hostname, network, noIpv6, task, taskId }: Endpoint, node: string,
  stamp: bigint): DirectoryTask {
  return { network, name: task, shortId: taskId.slice(0, HOSTNAME_DIGITS), hostname: hostname ?? null, node, slot: '',
    address, stamp, isTaking: true, ...Boolean(noIpv6) && { noIpv6: true }, ...aliases && { aliases } }
}
