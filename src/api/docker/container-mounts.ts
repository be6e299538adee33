// Collects the mounts of a new container from the six fields in which Docker has them.
import { NotFoundError, UsageError } from '../../base/errors.ts'
import { cleanPath, type MountInput, MOUNTS_MAX, taskMount } from '../../cluster/services/spec/mounts.ts'
import type { Control } from '../../daemon/control.ts'
import type { TaskRecord } from '../../daemon/store/task-record.ts'
import { tmpfsOf, volumeOf } from '../values/mounts.ts'
import { MOUNTS } from '../options/mounts.ts'
import { findContainer } from './containers.ts'
import type { Fields } from '../options/fields.ts'

/** For SELinux labels, which containers do not have here, and for Docker Desktop. */
const MODES_WITHOUT_EFFECT = ['z', 'Z', 'cached', 'consistent', 'delegated']

export function readMounts(control: Control, config: Fields): MountInput[] {
  const host = config.child('HostConfig')
  const explicit = [
    ...host.texts('Binds')?.map(entry => bindOf(host, entry)) ?? [],
    ...MOUNTS.fromDocker!(host, 'Mounts') as MountInput[],
    ...Object.entries(host.mapping('Tmpfs') ?? {}).map(entry => tmpfsOf(entry.filter(Boolean).join(':'))),
  ]
  const sizeOctets = host.count('ShmSize')
  // Of two for the same target, the later one counts.
  const implicit: MountInput[] = [
    ...sizeOctets ? [{ type: 'tmpfs' as const, target: '/dev/shm', sizeOctets }] : [],
    ...config.keys('Volumes').map(target => ({ target })),
    ...inheritedMounts(control, host),
  ]
  const byTarget = new Map(implicit.map(mount => [cleanPath(mount.target), mount]))
  for (const { target = '' } of explicit) byTarget.delete(cleanPath(target))
  return [...explicit, ...byTarget.values()]
}

function bindOf(host: Fields, entry: string): MountInput {
  if (entry.startsWith('.')) throw host.error('Binds', 'has a relative path; specify an absolute one')
  const [source = '', target, modes = '', ...rest] = entry.split(':')
  const kept = modes.split(',').filter(mode => !MODES_WITHOUT_EFFECT.includes(mode)).join(',')
  return volumeOf(target === undefined ? source : [source, target, kept, ...rest].join(':'))
}

function inheritedMounts(control: Control, host: Fields): MountInput[] {
  const entries = host.texts('VolumesFrom') ?? []
  if (entries.length > MOUNTS_MAX) throw host.error('VolumesFrom', `must have at most ${MOUNTS_MAX} entries`)
  return entries.flatMap(entry => {
    const [, which, mode] = /^([^:]+)(?::(ro|rw))?$/.exec(entry) ?? []
    if (which === undefined) throw host.error('VolumesFrom', 'must have entries of the form CONTAINER[:ro]')
    return sourceOf(control, which).mounts.filter(({ type }) => type !== 'tmpfs')
      .map(mount => ({ ...taskMount.parse(mount), ...mode === 'ro' && { readOnly: true } }))
  })
}

/** Clients take the status 404 for a missing image. */
function sourceOf(control: Control, which: string): TaskRecord {
  try {
    return findContainer(control, which)
  } catch (error) {
    throw error instanceof NotFoundError ? new UsageError(`HostConfig.VolumesFrom: ${error.message}`) : error
  }
}
