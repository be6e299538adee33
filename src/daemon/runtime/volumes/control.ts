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
    prune: async spec => {
      const chosen = volumes.prunable(spec)
      // Freeing space matters more than reporting how much.
      const sizes = await volumes.sizesOf(chosen).catch(() => new Map<string, number>())
      const measured = new Set(chosen.map(({ name }) => name))
      return changes.run(async () => {
        const names = await volumes.prune(spec, name => measured.has(name))
        const bytes = names.reduce((sum, name) => sum + (sizes.get(name) ?? 0), 0)
        volumes.onPrune(bytes)
        return { names, bytes }
      })
    },
    export: (name, force, signal) => exportVolume(volumes, name, force, signal),
    import: (name, archive, signal) => importVolume(volumes, name, archive, wallMs, signal),
  }
}
