// One volume in the words of Docker's `volume inspect`.
import type { VolumeView } from '../../client.ts'

export const DRIVER = 'local'
export const SCOPE = 'local'

/** And our own UsedBy: names of tasks of this node. */
export function volumeInspection(volume: VolumeView): Record<string, unknown> {
  const { createdAt, labels, mountpoint, name, options = null, tasks } = volume
  return { CreatedAt: createdAt, Driver: DRIVER, Labels: labels, Mountpoint: mountpoint, Name: name, Options: options,
    Scope: SCOPE, UsedBy: tasks }
}
