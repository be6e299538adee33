// One object on the host: how to check it, and how to make it match its plan.
import type { Family } from '../../../base/ip.ts'
import type { FeatureName } from './plan.ts'
import type { HostObjectView } from './views.ts'

/** The order in which steps run. Steps of one stage keep the order in which they were made. */
export const STAGES = [
  'close', // forwarding that is no longer needed
  'tables',
  'guard', // forwarding whose filter could not be restored
  'devices',
  'open', // forwarding
  'entries',
  'rules',
  'removals',
  'table removals',
] as const

export type Step = Readonly<{
  stage: typeof STAGES[number]
  feature: FeatureName
  /** null: both. */
  family: Family | null
  kind: HostObjectView['kind']
  name: string
  why: string
  /** What it sets besides its name. */
  contents?: string
  /** Its failure affects only this device of the feature. */
  device?: string
  /** It removes an object, or restores a setting of the host. */
  isRemoval?: true
  /** It runs only if these have succeeded, and otherwise fails with their error. */
  after: readonly Step[]
  /** Reads the kernel, after the earlier steps have run. */
  isDone(): Promise<boolean> | boolean
  run(): Promise<void> | void
}>

/** Without `kind` and `name`, the feature could not be planned at all. */
export type Failure = Pick<Step, 'feature' | 'family' | 'device'> & Partial<Pick<Step, 'kind' | 'name'>> & Readonly<{
  error: unknown
}>
