// Rows of TABLE_CLUSTER that release 3c06d54 replicates without reading them.
import { z } from 'zod'
import { tryPrefix } from '../../../base/ip.ts'

export const ON_PARTITION = ['majority', 'continue'] as const
export type OnPartition = (typeof ON_PARTITION)[number]

/** In a cluster created by an older release, absent until a setting differs from its default. */
export const KEY_SETTINGS = 'settings'
export const settingsRow = z.object({
  version: z.int().min(1),
  /** Milliseconds since 1970. */
  updatedAt: z.number().min(0).max(8.64e15),
  labels: z.record(z.string(), z.string()),
  /** See cluster/features/level.ts. */
  maxLevel: z.int().min(1).optional(),
  /** Absent in an upgraded cluster, which means `continue`. */
  onPartition: z.enum(ON_PARTITION).optional(),
  pool: z.object({
    ranges: z.array(z.string().refine(text => tryPrefix(text) !== null)).min(1), subnetSize: z.int().min(1).max(32),
  }).optional(),
})
export type SettingsRow = z.output<typeof settingsRow>

/** See cluster/agreement/. */
export const KEY_VOTERS = 'voters'

/** See cluster/identity/roles.ts. */
export const ROLE_PREFIX = 'role/'
export const roleKey = (nodeId: string): string => ROLE_PREFIX + nodeId

/** See versions.ts. */
export const VERSION_PREFIX = 'removed-version/'
export const versionRow = z.object({ version: z.int().min(1) })
