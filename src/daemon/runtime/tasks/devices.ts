// Applies --device. The host's device file is bind-mounted, which needs no CAP_MKNOD and keeps its owner and mode; the
// mount is read-only so that the task cannot change those. The task's cgroup denies the permissions that are left out.
import { lstatSync, realpathSync, type Stats } from 'node:fs'
import { posix } from 'node:path'
import { AbsentError, UsageError } from '../../../base/errors.ts'
import { firstNames } from '../../../base/read-file.ts'
import { type DeviceMapping, DEVICES_MAX, parseDevice } from '../../../cluster/services/spec/devices.ts'
import { nodeErrorCode } from '../../../kernel/node-error.ts'
import { allowOnlyDevices, type DeviceNumber, deviceNumberOf, denyDevices,
  probeDevices } from '../../../kernel/process/cgroup-devices.ts'
import type { TaskRecord } from '../../store/state.ts'
import { mayCreateDevices } from './capabilities.ts'
import { type OwnMount, ownMount } from './own-mounts.ts'
import { withoutLinks } from './rootfs.ts'
import type { TaskSpec } from './views.ts'

/** "m" is not among them: it permits mknod(2), which only CAP_MKNOD controls. */
const ACCESSES = ['r', 'w'] as const
/** Files that are examined below one source. */
const ENTRIES_MAX = 4096
/** The runtime creates these for the container's own terminals. */
const TERMINALS = ['/dev/ptmx', '/dev/console']

type Device = DeviceMapping & DeviceNumber
type Groups = Readonly<{ cgroup: string | null; limiting: readonly string[] }>

/** @throws UsageError if this node cannot give the task its devices */
export function checkDevices({ devices = [], runtime }: Pick<TaskSpec, 'devices' | 'runtime'>, node: string): void {
  if (devices.length > 0 && runtime !== 'crun') {
    throw new UsageError('--device requires an image or --rootfs; a host process already sees all of /dev, so omit it')
  }
  findDevices(devices, node)
}

/**
 * Restricts the task's cgroups, which must exist, and checks that they then allow exactly what was requested.
 * @param mounts the other mounts of the task
 * @returns the mounts of the devices
 * @throws UsageError or AbsentError
 */
export function applyDevices(task: TaskRecord, { cgroup, limiting }: Groups, mounts: readonly OwnMount[]): OwnMount[] {
  const devices = findDevices(task.devices ?? [], 'this node')
  if (mayCreateDevices(task)) allowOnlyDevices(cgroup, limiting, devices)
  if (devices.length === 0) return []
  const denied = devices.flatMap(device =>
    ACCESSES.filter(access => !device.permissions.includes(access)).map(access => ({ ...device, access }))
  )
  denyDevices(cgroup, limiting, denied)
  const groups = [cgroup, ...limiting]
  const allowed = probeDevices(groups, devices.map(({ source }) => source))
  const unit = groups.some(group => group !== null) ? 'tapmesh-tasks' : 'tapmesh'
  for (const [index, device] of devices.entries()) checkAccess(device, allowed[index]!, unit)
  // The container has a new /dev, so links in the image's /dev do not count.
  const covering = [{ source: null, target: '/dev' }, ...mounts]
  return devices.map(({ source, target }) => {
    const resolved = withoutLinks(task.rootfs!, target, covering) || target
    return { ...ownMount({ type: 'bind', source, target: resolved }, name => name), options: ['ro', 'nosuid', 'dev'] }
  })
}

function checkAccess({ permissions, source }: Device, allowed: string, unit: string): void {
  if ([...permissions].some(access => !allowed.includes(access))) {
    throw new AbsentError(`cannot add device ${source}: the device policy of this node denies it; under systemd, run `
      + `\`systemctl set-property ${unit} DeviceAllow="${source} ${permissions}"\``)
  }
  if (allowed !== permissions) {
    throw new AbsentError(`cannot restrict device ${source} on this node: that requires cgroup v2, or `
      + 'the "devices" controller of cgroup v1; omit the permissions')
  }
}

/** The device files that the entries name now. A device that is named twice has the permissions of both entries. */
export function findDevices(entries: readonly string[], node: string): Device[] {
  const devices = entries.flatMap(entry => devicesOf(parseDevice(entry), node))
  if (devices.length > DEVICES_MAX) {
    throw new UsageError(
      `--device names more than ${DEVICES_MAX} devices on ${node}; specify only those that are needed`,
    )
  }
  return devices.map(device => {
    const { major, minor, source, type } = device
    const given = devices.filter(other => other.type === type && other.major === major && other.minor === minor)
    const permissions = ACCESSES.filter(access => given.some(other => other.permissions.includes(access))).join('')
    if (type === 'c' && major === 1 && minor === 3 && permissions !== 'rw') {
      throw new UsageError(`cannot restrict device ${source}: every task needs the null device; omit the permissions`)
    }
    return { ...device, permissions }
  })
}

function devicesOf({ permissions, source, target }: DeviceMapping, node: string): Device[] {
  const unusable = (reason: string): UsageError =>
    new UsageError(`cannot add device ${source} on ${node}: ${reason}; check the path, or use --constraint to place a `
      + 'service on the nodes that have the device', { device: source })
  let files: Map<string, Stats>
  try {
    files = filesBelow(realpathSync(source))
  } catch (error) {
    const code = nodeErrorCode(error)
    throw code === 'ENOENT' || code === 'ENOTDIR' ? unusable('it does not exist') : error
  }
  const [top = ''] = files.keys()
  const devices = [...files].filter(([, stats]) => stats.isCharacterDevice() || stats.isBlockDevice())
    .map(([path, stats]) => ({
      ...deviceNumberOf(stats.isBlockDevice(), stats.rdev),
      source: path,
      target: posix.resolve(target + path.slice(top.length)),
      permissions,
    }))
  if (devices.length === 0)
    throw unusable('it is neither a device nor a directory with device files; links in it are skipped')
  return devices.filter(device => device.source === top || !TERMINALS.includes(device.target))
}

/** `top` and everything below it in the same file system. As in Docker, links in a directory are not followed. */
function filesBelow(top: string): Map<string, Stats> {
  const files = new Map([[top, lstatSync(top)]])
  // The loop also visits the entries that it adds.
  for (const [path, stats] of files) {
    if (!stats.isDirectory() || stats.dev !== files.get(top)!.dev) continue
    for (const name of firstNames(path, ENTRIES_MAX).sort()) {
      const found = lstatSync(`${path}/${name}`, { throwIfNoEntry: false })
      if (found !== undefined) files.set(`${path}/${name}`, found)
      if (files.size > ENTRIES_MAX) {
        throw new UsageError(`device directory ${top} has more than ${ENTRIES_MAX} files; specify the devices instead`)
      }
    }
  }
  return files
}
