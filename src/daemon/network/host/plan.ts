// What a feature needs on the host, as data. The reconciler is the only code that applies it.
import type { Family } from '../../../base/ip.ts'
import type { DeviceKnob } from '../../../kernel/device/sysctl.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import type { RuleSpec } from '../../../kernel/netlink/rule.ts'
import type { LoopPlan } from './bound-clients.ts'
import type { HostFacts, HostRoute } from './facts.ts'
import type { LinkPlan } from './kernel.ts'
import type { NftTable } from './nft-rules.ts'

/** Each part of a plan has the purpose that `tapmesh host plan` prints. */
type Explained = Readonly<{ why: string }>

export type TablePlan = Explained & Readonly<{
  table: NftTable
  /** One transaction that replaces the table's rules. */
  commands: readonly NftCommand[]
  /** Appended to that transaction, to delete what only the earlier rules used. It does not cause a write. */
  cleanup?: readonly NftCommand[]
  /** `commands` start with table.flush(). While the table is intact, only the chains that differ are written. */
  isIncremental?: true
  /**
   * A `filter` must be in place before the host forwards anything in its family. An `entry` directs traffic to the
   * feature's devices, so it is written after them.
   */
  role?: 'filter' | 'entry'
}>

/** What one of tapmesh's devices has in one address family. */
export type DevicePlan = Explained & Readonly<{
  name: string
  /** Only the IPv4 plan sets it. */
  link?: LinkPlan
  /**
   * The reconciler creates it, as a TAP that no process reads. Any other device exists because its feature holds it.
   */
  isPlaceholder?: true
  /** It is not configured before the plan's filters are in place. */
  needsFilters?: true
  /** They are written in this order. One that the kernel lacks is skipped. */
  sysctls?: Readonly<Partial<Record<DeviceKnob, number>>>
  /** With prefix lengths. The device loses all its other addresses of the family. */
  addresses?: readonly string[]
  routes?: readonly (Explained & Readonly<{ destination: string; table?: number; source?: string }>)[]
  /** The packets that it receives for or from ::1 arrive on lo instead. */
  redirectsLoopback?: true
}>

export type RulePlan = Explained & RuleSpec

/** What the feature has created and no longer needs. Whatever does not exist is ignored. */
export type Obsolete = Readonly<{
  tables?: readonly NftTable[]
  devices?: readonly string[]
  rules?: readonly RuleSpec[]
  routes?: readonly HostRoute[]
}>

/** For one address family. The empty plan changes nothing. */
export type HostPlan = Readonly<{
  tables?: readonly TablePlan[]
  devices?: readonly DevicePlan[]
  rules?: readonly RulePlan[]
  loops?: LoopPlan
  obsolete?: Obsolete
  /** The host must forward packets from its own interfaces to tapmesh's. */
  needsForwarding?: boolean
}>

export type FeatureName =
  | 'forwarding'
  | 'cluster ports'
  | 'policy'
  | 'egress'
  | 'published ports'
  | 'floating addresses'
  | 'host access'
  | 'routed pods'
  | 'tunnel GSO'

export type ListedObject = Explained & Readonly<{ kind: 'address'; family: Family; name: string; isPresent: boolean }>

export type HostFeature = Readonly<{
  name: FeatureName
  /** It changes nothing. null: the feature does not know yet, so forwarding stays on, and nothing is removed. */
  plan(host: HostFacts, family: Family): HostPlan | null
  /** Called in each pass before plan(). It must not wait for the reconciler or for the queue of changes. */
  prepare?(host: HostFacts): Promise<void> | void
  /** Called at the end of each pass, with the same restriction. */
  applied?(): Promise<void> | void
  /** The host may have changed, or a retry is due. */
  refresh?(): void
  /** The devices that the feature creates and repairs with each task. They are only listed. */
  taskDevices?(): readonly (Explained & Readonly<{ name: string }>)[]
  /** Other objects that the feature keeps by itself. They are only listed, too. */
  listed?(): Promise<readonly ListedObject[]>
}>

/** Reverse path filtering is loose, and packets may have an address of this host as their source. */
export const SENDS_AS_HOST = { accept_local: 1, rp_filter: 2, forwarding: 1 } as const

export const IPV6_OFF = { disable_ipv6: 1 } as const
/** The device generates no address, and ignores router advertisements and redirects. */
export const IPV6_ON = { addr_gen_mode: 1, accept_ra: 0, accept_redirects: 0, disable_ipv6: 0 } as const
export const IPV6_FORWARDING = { ...IPV6_ON, force_forwarding: 1 } as const
