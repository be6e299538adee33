// The volume operations that the API offers.
import type { Exclusive } from '../../common/exclusive.ts'
import type { VolumeControl } from './views.ts'
import type { Volumes } from './volumes.ts'
import { exportVolume, importVolume } from './transfer.ts'

export function makeVolumeControl(volumes: Volumes, changes: Exclusive, wallMs: () => number): VolumeControl {
  return {
    list: () => volumes.list(),
    get: name => volumes.get(name),
    create: spec => changes.run(() => volumes.create(spec, spec.name === undefined, wallMs())),
    remove: name => changes.run(() => volumes.remove(name)),
    prune: spec => changes.run(() => volumes.prune(spec)),
    export: (name, force, signal) => exportVolume(volumes, name, force, signal),
    import: (name, archive, signal) => importVolume(volumes, name, archive, wallMs, signal),
  }
}
