// The codec of mounts.
import type { TaskMount } from '../../cluster/services/spec/mounts.ts'
import { NO_QUOTA } from '../../cluster/services/spec/limits.ts'
import { mountOf } from '../values/mounts.ts'
import type { StackMount } from '../values/compose.ts'
import type { Fields } from './fields.ts'
import { each, withoutEmpty } from './codecs.ts'
import type { Codec, StackScope } from './option.ts'

export const MOUNTS: Codec<TaskMount[]> = {
  list: each(mountOf),
  shape: ({ mount, z }, directory) => z.array(mount(directory), 'must be a list'),
  fromStack: (mounts: StackMount[] = [], scope) => mounts.flatMap(mount => fromStack(mount, scope)),
  fromDocker: (container, name) => container.children(name).map(fromDocker),
  toDocker: (mounts, { isDocker }) => mounts?.map(mount => toDocker(mount, isDocker)),
  // Older clients drop the options that they do not know, and all of them drop a mode of 0.
  update: (mounts, stored = []) =>
    mounts?.map(({ createSource, exec, mode, ...mount }) => {
      const old = stored.find(one =>
        one.target === mount.target && one.type === mount.type && one.source === mount.source
      )
      return { ...mount, createSource: createSource ?? old?.createSource, exec: exec ?? old?.exec,
        mode: mode ?? (old?.mode === 0 ? 0 : undefined) }
    }),
}

function fromStack(mount: StackMount, { nameOf, reject, volumeOf }: StackScope): object[] {
  const { bind, read_only: readOnly, source, target, tmpfs, type, volume } = mount
  if (type === 'tmpfs') return [{ type, target, readOnly, sizeOctets: tmpfs?.size }]
  if (type === 'bind') {
    const createSource = bind?.create_host_path || undefined
    return [{ type, source, target, readOnly, propagation: bind?.propagation, createSource }]
  }
  if (volume?.subpath) reject('"subpath" is not supported; use a separate volume or a bind mount')
  const anonymous = { type, target, readOnly, noCopy: volume?.nocopy }
  if (source === undefined) return [anonymous]
  const name = nameOf('volumes', source)
  return name === undefined ? [] : [{ ...anonymous, source: name, ...volumeOf(source) }]
}

function fromDocker(mount: Fields): object {
  const [bind, volume, tmpfs] = [mount.child('BindOptions'), mount.child('VolumeOptions'), mount.child('TmpfsOptions')]
  if (mount.text('Consistency') !== 'default') mount.ignore('Consistency', 'it has no effect on Linux')
  mount.refuse('ImageOptions')
  mount.refuse('ClusterOptions')
  // Without these, a task would see more files than it should.
  bind.refuse('NonRecursive', 'bind mounts always include the mounts below their source')
  volume.refuse('Subpath', 'use a separate volume or a bind mount')
  // Read-only bind mounts are always recursive.
  bind.flag('ReadOnlyForceRecursive')
  bind.ignore('ReadOnlyNonRecursive', 'the mounts below the source are read-only too', 'flag')
  const driver = volume.child('DriverConfig')
  if (driver.text('Name') !== 'local') {
    driver.refuse('Name',
      'the only volume driver is "local"; its options can mount NFS, SMB or a directory of each node')
  }
  const { size, ...options } = driver.mapping('Options') ?? {}
  if (size !== undefined) driver.warn('Options.size', `is ignored: ${NO_QUOTA}`)
  const source = mount.text('Source')
  return {
    // Docker's default is a bind mount, but only a path can be its source.
    type: mount.show('Type', mount.text('Type') ?? (source?.startsWith('/') === true ? 'bind' : 'volume')),
    source,
    target: mount.text('Target'),
    readOnly: mount.flag('ReadOnly'),
    propagation: bind.text('Propagation'),
    createSource: bind.flag('CreateMountpoint'),
    ...withoutEmpty({ noCopy: volume.flag('NoCopy'), labels: volume.mapping('Labels'), driverOptions: options }),
    sizeOctets: tmpfs.number('SizeBytes') || undefined,
    mode: tmpfs.number('Mode') || undefined,
    exec: execOf(tmpfs),
  }
}

function execOf(tmpfs: Fields): boolean | undefined {
  const options = tmpfs.any('Options') ?? []
  const isKnown = (option: unknown): boolean =>
    Array.isArray(option) && option.length === 1 && ['exec', 'noexec'].includes(option[0])
  if (!Array.isArray(options) || !options.every(isKnown)) {
    throw tmpfs.error('Options', 'must be [["exec"]] or [["noexec"]]')
  }
  return options.length === 0 ? undefined : tmpfs.show('Options', options).at(-1)[0] === 'exec'
}

function toDocker(mount: TaskMount, isDocker: boolean): object {
  const { createSource, driverOptions, exec, labels, mode, noCopy, propagation, readOnly, sizeOctets } = mount
  const DriverConfig = driverOptions && { Name: 'local', Options: driverOptions }
  return withoutEmpty({
    Type: mount.type,
    Source: mount.source,
    Target: mount.target,
    ReadOnly: readOnly,
    BindOptions: withoutEmpty({ Propagation: propagation, CreateMountpoint: isDocker && createSource }),
    VolumeOptions: withoutEmpty({ NoCopy: noCopy, Labels: labels, DriverConfig }),
    TmpfsOptions: withoutEmpty({ SizeBytes: sizeOctets, Mode: mode, Options: isDocker && exec && [['exec']] }),
  })
}
