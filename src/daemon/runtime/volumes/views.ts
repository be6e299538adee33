// The views of volumes, and the operations on them.
import { z } from 'zod'
import { type VolumeOptions, volumeOptions } from '../../../cluster/services/spec/volume-options.ts'
import { STORAGE_KINDS } from '../../../cluster/services/spec/volume-storage.ts'
import { labels, time } from '../../common/view-parts.ts'

export const volumeShape = z.strictObject({
  name: z.string(),
  createdAt: time,
  mountpoint: z.string().describe('Directory on this node that holds the volume data; with `options`, only while a '
    + 'task uses the volume'),
  labels,
  options: volumeOptions.optional().describe('Options of the "local" driver, with passwords hidden'),
  isOwn: z.boolean().describe('Whether this is an anonymous volume, created for one task'),
  tasks: z.array(z.string()).describe('Names of the tasks on this node that use the volume, including stopped ones'),
  services: z.array(z.string()).optional()
    .describe('Names of the services whose current or previous spec mounts the volume; absent if there are none'),
  warnings: z.array(z.string()).optional().describe('Only in the response that creates the volume, if there are any'),
}).meta({ id: 'Volume' })
/** A directory on this node that outlives tasks. */
export interface VolumeView extends z.output<typeof volumeShape> {}

export const clusterVolumeShape = z.strictObject({
  name: z.string(),
  node: z.strictObject({ id: z.string(), name: z.string() }),
  services: z.array(z.string()).describe('Names of the replicated services that keep data in this volume'),
  storage: z.enum(STORAGE_KINDS).optional().describe('Absent if the volume keeps its data on the node'),
  isUsed: z.literal(true).optional().describe('With `all`: a task of a replicated service has started on it'),
}).meta({ id: 'ClusterVolume' })
/** A named volume of a node of the cluster. */
export interface ClusterVolumeView extends z.output<typeof clusterVolumeShape> {}

export type VolumeSpec = {
  name?: string | undefined
  labels: Record<string, string>
  options?: VolumeOptions | undefined
}

export type VolumePruneSpec = {
  /** Also prune named volumes. */
  all: boolean
  /** "KEY" or "KEY=VALUE": only volumes with all of `labels` and none of `labelsNot`. */
  labels: string[]
  labelsNot: string[]
}

/** All operations on this node's volumes. */
export interface VolumeControl {
  list(): VolumeView[]
  get(name: string): VolumeView
  /**
   * An existing volume is unchanged.
   * @throws ConflictError if it has other options
   */
  create(spec: VolumeSpec): Promise<VolumeView>
  /** @throws ConflictError that names what uses the volume */
  remove(name: string): Promise<void>
  /** Removes volumes that no task or service needs. */
  prune(spec: VolumePruneSpec): Promise<{ names: string[]; bytes: number }>
  /** A tar archive. @param force even if a running task can write to the volume */
  export(name: string, force: boolean, signal: AbortSignal): AsyncIterable<Buffer>
  /** Creates the volume, or fills an empty one. */
  import(name: string, archive: AsyncIterable<Buffer>, signal: AbortSignal): Promise<VolumeView>
}
