// The mounts of a task: bind mounts from its node, volumes, and tmpfs.
import { posix } from 'node:path'
import { z } from 'zod'
import { oneOf, text } from '../../../base/schemas.ts'
import { requestedVolumeOptions, volumeOptions } from './volume-options.ts'
import { storageOf, storageProblem } from './volume-storage.ts'

/** The most mounts of one task. */
export const MOUNTS_MAX = 64
export const VOLUME_NAME_MAX = 128
export const VOLUME_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,127}$/

const OF_TYPE = {
  bind: ['propagation', 'createSource'], volume: ['noCopy', 'labels', 'driverOptions'],
  tmpfs: ['sizeOctets', 'mode', 'exec'],
} as const
/** {{.Task.Slot}} and the like are filled in where the task starts. */
const TEMPLATE = /\{\{.*?\}\}/g

/** Absent fields have Docker's defaults. */
export const taskMount = z.object({
  type: oneOf('bind', 'volume', 'tmpfs'),
  source: text.optional().describe('Host path of a bind mount, or a volume name; omit for an anonymous volume'),
  target: text.describe('Mount path inside the task'),
  readOnly: z.boolean().optional(),
  propagation: z.enum(['private', 'rprivate', 'slave', 'rslave'],
    { error: 'must be "private", "rprivate", "slave" or "rslave"; shared propagation is not supported' }).optional()
    .describe('"rslave": later host mounts below the source appear in the task'),
  createSource: z.boolean().optional().describe('Create the source directory of a bind mount if it does not exist'),
  noCopy: z.boolean().optional().describe('Do not copy the files at the target into a new volume'),
  labels: z.record(z.string(), z.string()).optional().describe('Labels for a new volume'),
  driverOptions: volumeOptions.optional().describe('Options of the "local" volume driver: a file system to mount'),
  sizeOctets: z.int().min(0).optional().describe("Size of a tmpfs in bytes; 0 or omitted: half of the host's memory"),
  mode: z.int().min(0).max(0o7777).optional().describe('File mode of a tmpfs; default: 1023 (octal 1777)'),
  exec: z.boolean().optional().describe('Allow executing programs from a tmpfs'),
})
export type TaskMount = z.output<typeof taskMount>

/** A longer one is not checked further: TEMPLATE takes quadratic time. */
const path = z.string().max(text.maxLength!, { abort: true })
  .refine(value => !value.includes('\0'), 'NUL is not allowed')

/** Validates as much as is possible without the node that runs the task. */
const mount = taskMount.strict().extend({
  type: taskMount.shape.type.default('volume'),
  source: path.optional().describe(taskMount.shape.source.description!),
  target: path.startsWith('/', 'mount path must be absolute').overwrite(cleanPath)
    .refine(value => value !== '/', 'mount path cannot be "/"').describe(taskMount.shape.target.description!),
  labels: z.record(path, path).optional().describe(taskMount.shape.labels.description!),
  driverOptions: requestedVolumeOptions.optional().describe(taskMount.shape.driverOptions.description!),
}).superRefine((value, context) => {
  const refuse = (message: string) => context.addIssue({ code: 'custom', message })
  const { source, type } = value
  for (const [other, keys] of Object.entries(OF_TYPE)) {
    const [wrong] = other === type ? [] : keys.filter(key => value[key] !== undefined)
    if (wrong !== undefined) refuse(`${wrong} is valid only for mount type "${other}", not "${type}"`)
  }
  if (type === 'bind' && source?.startsWith('/') !== true) refuse('the source of a bind mount must be an absolute path')
  if (type === 'tmpfs' && source !== undefined) refuse('a tmpfs mount must not have a source')
  if (type === 'volume' && source !== undefined && !VOLUME_NAME.test(source.replaceAll(TEMPLATE, 'x'))) {
    refuse(`invalid volume name "${source}": only letters, digits, "_", "." and "-" are allowed; for a host path, `
      + `specify type=bind`)
  }
  const problem = storageProblem(value.driverOptions, value.labels)
  if (problem !== null) refuse(problem)
})

export const requestedMounts = z.array(mount).max(MOUNTS_MAX, `at most ${MOUNTS_MAX} mounts are allowed`)
  .superRefine((all, context) => {
    const double = all.find(({ target }, n) => all.findIndex(one => one.target === target) < n)
    if (double !== undefined) context.addIssue({ code: 'custom', message: `duplicate mount point: ${double.target}` })
  })
export type MountInput = z.input<typeof mount>

/** The mounts of volumes that another task could find by their names, but possibly only on the same node. */
export function localVolumeMounts(mounts: readonly TaskMount[] = []): TaskMount[] {
  return mounts.filter(({ driverOptions, labels, source, type }) =>
    type === 'volume' && source !== undefined && storageOf(driverOptions, labels) === undefined)
}

export function namedVolumesOf(mounts: readonly TaskMount[] | undefined): string[] {
  return localVolumeMounts(mounts).map(({ source }) => source!)
}

/** "/a//b/../c/" -> "/a/c" */
export function cleanPath(path: string): string {
  return posix.normalize(path).replace(/(?<=.)\/+$/, '')
}
