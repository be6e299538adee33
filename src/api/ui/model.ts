// The web UI's model of the cluster: sections of items by key. The server fills it, and sends browsers the changes. It
// holds only what the UI shows: no commands, environments or labels.
import type { Finding } from '../client.ts'

export type About = Readonly<{
  /** The node whose daemon is queried. */
  node: string
  version: string
  cluster: string
  role: 'manager' | 'worker' | 'alone'
  /** Nodes whose tables differ from this node's, or that do not respond to it. */
  apart: readonly string[]
  /** The web UI may change services and read their logs. */
  mayChange: boolean
  /** Problems that the daemon knows of, with their fixes. */
  troubles: readonly string[]
  /** Nodes and objects that cannot be shown, and why. */
  notes: readonly string[]
  /** Set while the daemon does not respond, so that the view is stale. */
  fault: string
}>

export type NodeItem = Readonly<{
  address: string
  /** Only for a dual-stack node. */
  address6?: string
  /** '' if unknown, or if it is not a tapmesh node. */
  role: string
  isReady: boolean
  availability: string
  version: string
}>

/** The key is the address. `node` holds it; '' if none does. */
export type FloatingItem = Readonly<{ node: string; problems?: readonly string[] }>

export type NetworkItem = Readonly<{
  subnet: string
  subnet6?: string
  vni: number
  mtu: number
  isIngress: boolean
  isEncrypted: boolean
  /** Named like the flags of `network create`. */
  options: readonly string[]
  warnings: readonly string[]
}>

export type Port = Readonly<{ published: number; target: number; protocol: string; hostIp?: string }>

export type ServiceItem = Readonly<{
  stack: string | null
  networks: readonly string[]
  /** The message of the latest update; '' if there was none. */
  update: string
  /** By network, without the prefix. */
  vips: readonly Place[]
  ports: readonly Port[]
  running: number
  wanted: number
  completed: number
  /** The number of replicas can be changed. */
  isScalable: boolean
  isGlobal: boolean
  /** null if its tasks run a program of the host. */
  image: string | null
  /** Per task, such as "0.5 CPU" and "512 MiB". */
  limits: readonly string[]
  reservations: readonly string[]
  constraints: readonly string[]
  /** Why tasks do not run: "web.2: no such program". */
  faults: readonly string[]
}>

export type Place = Readonly<{ network: string; address: string; address6?: string }>

export type TaskItem = Readonly<{
  /** "web.1". The key also has the task's ID. */
  label: string
  /** '' for a standalone task. */
  service: string
  node: string
  places: readonly Place[]
}>

/** The rate from one node to another since the previous poll. The key is "NODE NODE". */
export type LinkItem = Readonly<{ from: string; to: string; bits: number }>

export type FlowItem = Readonly<{
  /** Bits a second from and to other nodes. */
  in: number
  out: number
}>

/** Frames that a node has dropped lately. The key is "NODE REASON". */
export type DropItem = Readonly<{ node: string; reason: string; frames: number }>

export type PolicyItem = Readonly<{
  isAudit: boolean
  /** The number of rules; null: that direction is not restricted. */
  ingress: number | null
  egress: number | null
  /** Targets and rules as the CLI prints them. */
  targets: string
  rules: Readonly<Record<'ingress' | 'egress', readonly string[] | null>>
  /** Set for a network's default deny, which has no list of services and no number of tasks. */
  network: string | null
  services: readonly string[]
  tasks: number | null
  warnings: readonly string[]
}>

/** Connections that a policy denied lately, or that an audit policy would deny. */
export type DenialItem = Readonly<{
  /** A service, task or address; '': several addresses. */
  from: string
  to: string
  /** The name that the source had resolved to the address `to`. */
  dnsName?: string | undefined
  /** "5432/tcp", "icmp" */
  port: string
  /** null: the egress interface. */
  network: string | null
  direction: 'ingress' | 'egress'
  policies: readonly string[]
  isAudited: boolean
  count: number
  lastSeen: string
}>

export type ProblemItem = Readonly<{
  /** The browser adds 'refused' and 'unanswered' itself, from the flows that it polls. */
  kind: 'majority' | 'node' | 'host' | 'doctor' | 'replicas' | 'job' | 'crashLoop' | 'restarts' | 'update' | 'rollback'
    | 'refused' | 'unanswered'
  /** The service, node or connection; for 'majority', the managers that are down. */
  subject: string
  severity: Finding['severity']
  detail: string
  /** The task whose process failed, so that its output may show the cause. */
  crashed?: Readonly<{ id: string; node: string }>
  /** The ID of the connection on the map. */
  edge?: string
}>

/** The latest run of doctor. The key is SELF. */
export type DoctorItem = Readonly<{
  atMs: number
  /** Why it failed; '' if it ran. */
  error: string
  checks: number
  nodes: number
  /** `node` is '' in a finding about a service. */
  findings: readonly Finding[]
  notes: readonly string[]
}>

export type Items = {
  about: About
  nodes: NodeItem
  floating: FloatingItem
  networks: NetworkItem
  services: ServiceItem
  tasks: TaskItem
  links: LinkItem
  flows: FlowItem
  drops: DropItem
  policies: PolicyItem
  denials: DenialItem
  problems: ProblemItem
  doctor: DoctorItem
}
export type View = { readonly [S in keyof Items]: ReadonlyMap<string, Items[S]> }

export const SECTIONS = ['about', 'nodes', 'floating', 'networks', 'services', 'tasks', 'links', 'flows', 'drops', 'policies',
  'denials', 'problems', 'doctor'] as const satisfies readonly (keyof Items)[]
/** The only key of `about`. */
export const SELF = 'self'

/** Bits a second sent to other nodes: for each node, or as one total if there are many. */
export type Sample = Readonly<{ atMs: number; out: Readonly<Record<string, number>> }>
export const SAMPLES_MAX = 120
/** Up to this many nodes are drawn as linked cards, and get a chart line each. */
export const CARDS_MAX = 6
/** The key of the total of all nodes in a sample. */
export const ALL_NODES = '*'

export function emptyView(): View {
  return Object.fromEntries(SECTIONS.map(section => [section, new Map()])) as unknown as View
}
