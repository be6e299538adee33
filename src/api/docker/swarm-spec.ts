// The bodies of the /swarm routes. A setting that tapmesh does not have is refused unless it has Go's zero value.
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { labels, text } from '../../base/schemas.ts'
import { MEMBER_LIFE_MS } from '../../cluster/identity/ca.ts'
import { HISTORY_TASKS } from '../../cluster/services/placement/restarts.ts'
import { NS_PER_MS } from '../options/codecs.ts'
import { isObject } from '../values/paths.ts'

const DAY_MS = 86_400_000

const place = z.string().max(255).default('')
const addresses = { ListenAddr: place, AdvertiseAddr: place, DataPathAddr: place }
const availability = z.enum(['', 'active', 'pause', 'drain']).default('')

export const swarmSpec = z.looseObject({
  Name: text.default(''),
  Labels: labels.optional(),
  Orchestration: z.looseObject({ TaskHistoryRetentionLimit: z.number().optional() }).default({}),
  CAConfig: z.looseObject({ NodeCertExpiry: z.number().optional() }).default({}),
})
export type SwarmSpec = z.output<typeof swarmSpec>

export const initRequest = z.object({
  ...addresses,
  DataPathPort: z.int().default(0),
  DefaultAddrPool: z.array(text).default([]),
  SubnetSize: z.int().default(0),
  ForceNewCluster: z.boolean().default(false),
  AutoLockManagers: z.boolean().default(false),
  Availability: availability,
  Spec: swarmSpec.prefault({}),
})

export const joinRequest = z.object({
  ...addresses,
  RemoteAddrs: z.array(z.string().min(1).max(255)).min(1, 'specify the address of at least one cluster node').max(16),
  JoinToken: text.min(1, 'run `docker swarm join-token worker` on a manager to get one'),
  Availability: availability,
})

export const NO_AUTOLOCK = 'tapmesh cannot lock managers; encrypt the file system of its state directory instead'

/** By the lowercase name of a section. */
const REASONS: ReadonlyMap<string, string> = new Map([
  ['raft', 'tapmesh does not use Raft'],
  ['dispatcher', 'set timers.failureDetectionMultiplier in the configuration file of each node instead'],
  ['caconfig', 'the CA of a tapmesh cluster is internal and cannot be replaced'],
  ['encryptionconfig', NO_AUTOLOCK],
  ['taskdefaults', 'specify logging options on each service instead'],
])

/** @throws UsageError that names the first setting that tapmesh cannot honor */
export function checkSpec(spec: SwarmSpec): void {
  const { Name: _name, Labels: _labels, Orchestration, CAConfig, ...others } = spec
  const { TaskHistoryRetentionLimit: history = HISTORY_TASKS, ...orchestration } = Orchestration
  const { NodeCertExpiry: expiry = 0, ...ca } = CAConfig
  if (history !== HISTORY_TASKS) {
    throw unsupported('Orchestration.TaskHistoryRetentionLimit',
      `tapmesh always keeps ${HISTORY_TASKS} exited tasks per slot, which placement and updates rely on`)
  }
  if (expiry !== 0 && expiry !== MEMBER_LIFE_MS * NS_PER_MS) {
    throw unsupported('CAConfig.NodeCertExpiry', `certificates are always valid for ${MEMBER_LIFE_MS / DAY_MS} days`)
  }
  for (const [section, value] of Object.entries({ ...others, Orchestration: orchestration, CAConfig: ca })) {
    const fields = isObject(value) ? Object.entries(value).map(([name, field]) => [`${section}.${name}`, field] as const)
      : [[section, value] as const]
    const [name] = fields.find(([, field]) => !isZero(field)) ?? []
    if (name !== undefined) throw unsupported(name, REASONS.get(section.toLowerCase()) ?? 'tapmesh has no such setting')
  }
}

export function unsupported(setting: string, reason: string): UsageError {
  return new UsageError(`swarm setting ${setting.slice(0, 100)} is not supported: ${reason}`)
}

function isZero(value: unknown): boolean {
  return typeof value === 'object' && value !== null ? Object.values(value).every(field => !field) : !value
}
