// The interface of a doctor check: it inspects one aspect of this node, changes nothing, and describes each problem in
// plain words, with the command or setting that fixes it.
import { adaptAdvice } from '../../../base/daemonset.ts'
import type { FloatingAddresses } from '../../network/floating/addresses.ts'
import type { HostReconciler } from '../../network/host/reconciler.ts'
import type { Ingress } from '../../network/ingress/ingress.ts'
import type { Needs } from '../../network/parts.ts'
import type { Cluster } from '../../orchestrator/membership/cluster.ts'
import type { Services } from '../../orchestrator/services/services.ts'
import type { Secrets } from '../../runtime/secrets/secrets.ts'
import type { TaskCgroups } from '../../runtime/tasks/cgroups.ts'
import type { StatusView } from '../status/views.ts'
import { type CheckId, definitionOf, type Severity } from './definitions.ts'
import { withSeverity } from './findings.ts'
import type { History } from './history.ts'
import type { Finding } from './views.ts'

export type { Finding } from './views.ts'

type Shared = Needs<'config' | 'log' | 'clock' | 'loops' | 'handlers' | 'state' | 'plane' | 'host' | 'modules'>

export type DoctorParts = Shared & Readonly<{
  /** The same view as `tapmesh status`, so that both agree. It is read once for all checks. */
  status: StatusView
  cluster: Cluster
  services: Services
  secrets: Pick<Secrets, 'config' | 'list'>
  cgroups: Pick<TaskCgroups, 'threadsOf'>
  floating: Pick<FloatingAddresses, 'problems'>
  ingress: Pick<Ingress, 'failure' | 'ipv6Problem' | 'ports' | 'published'>
  reconciler: Pick<HostReconciler, 'failures'>
  /** Recent counter increases, and how long conditions have lasted. */
  history: History
  /** The version of this release. */
  version: string
}>

/** What a check found. `node` defaults to this node, `severity` to that of the check. */
export type Problem = Readonly<{ text: string; mend: string; node?: string; severity?: Severity }>

export type CheckResult = readonly Finding[] | Readonly<{ notTested: string }>

export type Check = Readonly<{
  /** A short name that never changes: "forwarding". */
  name: string
  /** What it checks, shown after its name: "IP forwarding is enabled". */
  about: string
  /** It checks the whole cluster, so only the node that received the user's request runs it. */
  isOfCluster?: boolean
  /** Checks this node. After CHECK_MS_MAX, `signal` aborts and the result is ignored. */
  run(parts: DoctorParts, signal: AbortSignal): Promise<CheckResult>
}>

/** The RPC subjects with which managers request other nodes' findings, and their part of a report. */
export const SUBJECTS = { findings: 'doctor', report: 'report' } as const

/** Below the 10 seconds that another node has to connect and respond. */
export const CHECK_MS_MAX = 8000

/** A daemon that lags for this share of the time is overloaded. */
export const OVERLOADED_SHARE = 0.3
export const MORE_CPU = 'give the host more CPU time, or reduce its load; `top` shows what uses it, and steal time under "st"'

/** The result of a check that needs more counter history than the daemon has. */
export const TOO_YOUNG = { notTested: 'the daemon has just started; try again in a few seconds' } as const
/** The result of a check that needs other nodes, outside a cluster. */
export const IN_NO_CLUSTER = { notTested: 'this node is not part of a cluster' } as const
/** The check of the certificate reports that. */
export const NAME_IN_USE = { notTested: "another host is using this node's name" } as const

/** The instruction to change a setting. */
export function settingText(setting: string): string {
  return `set ${setting} in the configuration file, then run: systemctl restart tapmesh`
}

/** The data path address at which this node reaches the node that advertises `advertised`. */
export function currentAddress({ state }: Pick<DoctorParts, 'state'>, advertised: string): string {
  return [...state.link?.records.dataAddresses.values() ?? []].find(one => one.advertised === advertised)?.current
    ?? advertised
}

/** The fields of a check that come from its definition. */
export function described(id: CheckId): Omit<Check, 'run'> {
  const { scope, title } = definitionOf(id)
  return { name: id, about: title, isOfCluster: scope === 'cluster' }
}

/** Findings of one check on this node. */
export function findingsOf(check: CheckId, { config }: Pick<DoctorParts, 'config'>,
  found: readonly Problem[]): Finding[] {
  return found.map(one => withSeverity({ check, node: config.node.name, ...one, mend: adaptAdvice(one.mend) }))
}
