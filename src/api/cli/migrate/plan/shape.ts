// The plan of a migration.
import type { ContentCreate, NetworkCreate, NodeView } from '../../../client.ts'
import type { ClusterUpdate } from '../../../schema/schema.ts'
import type { Member } from '../member.ts'
import type { HeldSecret } from '../node/secrets.ts'
import type { VolumeCopy } from '../node/volumes.ts'
import type { Swarm } from '../swarm.ts'
import type { Findings } from './findings.ts'
import type { PairedHost } from './hosts.ts'
import type { NodeImages } from './images.ts'
import type { PlannedService } from './services.ts'

export type Group = Readonly<{ services: readonly PlannedService[]; copies: readonly VolumeCopy[] }>

export type Plan = Findings & Readonly<{
  swarm: Swarm
  hosts: readonly PairedHost[]
  pool: ClusterUpdate['pool']
  networks: readonly NetworkCreate[]
  configs: readonly ContentCreate[]
  secrets: ReadonlyMap<NodeView, HeldSecret[]>
  images: ReadonlyMap<NodeView, NodeImages>
  /** Of volumes that no task uses. */
  earlyCopies: readonly VolumeCopy[]
  groups: readonly Group[]
  /** Services that have moved, and have since used up their restart attempts. */
  retried: readonly Member[]
}>
