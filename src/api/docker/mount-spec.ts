// Converts a mount of Docker's ContainerSpec to that of a request for a service.
import { NO_QUOTA } from '../../cluster/services/spec/volume-options.ts'
import type { Fields } from './fields.ts'

/** @throws UsageError */
export function mountInput(mount: Fields) {
  const [bind, volume, tmpfs] = [mount.child('BindOptions'), mount.child('VolumeOptions'), mount.child('TmpfsOptions')]
  if (mount.text('Consistency') !== 'default') mount.ignore('Consistency', 'it has no effect on Linux')
  mount.refuse('ImageOptions')
  mount.refuse('ClusterOptions')
  // Without these, a task would see more files than it should.
  bind.refuse('NonRecursive', 'bind mounts always include the mounts below their source')
  volume.refuse('Subpath', 'use a separate volume or a bind mount')
  // Read-only bind mounts are always recursive.
  bind.flag('ReadOnlyForceRecursive')
  bind.ignore('ReadOnlyNonRecursive', 'the mounts below the source are read-only too')
  const driver = volume.child('DriverConfig')
  if (driver.text('Name') !== 'local') driver.refuse('Name', 'the only volume driver is "local"')
  const { size, ...options } = driver.mapping('Options') ?? {}
  if (size !== undefined) driver.warn('Options.size', `is ignored: ${NO_QUOTA}`)
  return {
    type: mount.text('Type'), source: mount.text('Source'), target: mount.text('Target'),
    readOnly: mount.flag('ReadOnly'), propagation: bind.text('Propagation'), createSource: bind.flag('CreateMountpoint'),
    noCopy: volume.flag('NoCopy'), labels: volume.mapping('Labels'),
    driverOptions: Object.keys(options).length === 0 ? undefined : options,
    sizeOctets: tmpfs.number('SizeBytes') || undefined, mode: tmpfs.number('Mode') || undefined, exec: execOf(tmpfs),
  }
}

function execOf(tmpfs: Fields): boolean | undefined {
  const options = tmpfs.any('Options') ?? []
  const isKnown = (option: unknown): boolean =>
    Array.isArray(option) && option.length === 1 && ['exec', 'noexec'].includes(option[0])
  if (!Array.isArray(options) || !options.every(isKnown)) throw tmpfs.error('Options', 'must be [["exec"]] or [["noexec"]]')
  return options.length === 0 ? undefined : options.at(-1)[0] === 'exec'
}
