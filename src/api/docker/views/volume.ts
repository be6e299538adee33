// A volume in the format of Docker's `volume inspect`.
import type { VolumeView } from '../../client.ts'

export const DRIVER = 'local'
export const SCOPE = 'local'
/** What to use instead of a volume plugin. */
export const LOCAL_DRIVER_HINT = 'use the "local" driver, whose options type, device and o can mount NFS, SMB or a directory '
  + 'of each node'

/** Scripts pass dangling volumes to `volume rm`, so one that a service needs is not dangling. */
export const isDangling = ({ services = [], tasks }: VolumeView): boolean => tasks.length + services.length === 0

/** Docker's fields, plus UsedBy: the names of this node's tasks that use the volume. */
export function volumeInspection(volume: VolumeView): Record<string, unknown> {
  const { createdAt, labels, mountpoint, name, options = null, tasks } = volume
  return { CreatedAt: createdAt, Driver: DRIVER, Labels: labels, Mountpoint: mountpoint, Name: name, Options: options,
    Scope: SCOPE, UsedBy: tasks }
}
