// What a request says of the mounts of a task: daemon/tasks/mount-sources.ts finds out whether they can be.
import { z } from 'zod'
import { cleanPath, MOUNTS_MAX, VOLUME_NAME } from '../../cluster/services/mounts.ts'

const OF_TYPE = {
  bind: ['propagation', 'createSource'], volume: ['noCopy', 'labels'], tmpfs: ['sizeOctets', 'mode', 'exec'],
} as const
const MODE_MAX = 0o7777
/** {{.Task.Slot}} and the like are filled in where the task starts. */
const TEMPLATE = /\{\{.*?\}\}/g

const path = z.string().max(4096).refine(value => !value.includes('\0'), 'NUL is not allowed')

const mount = z.strictObject({
  type: z.enum(['bind', 'volume', 'tmpfs'], { error: 'must be "bind", "volume" or "tmpfs"' }).default('volume'),
  source: path.optional().describe('Host path of a bind mount, or a volume name; omit for an anonymous volume'),
  target: path.refine(value => value.startsWith('/'), 'mount path must be absolute')
    .refine(value => cleanPath(value) !== '/', 'mount path cannot be "/"')
    .transform(cleanPath).describe('Mount path inside the task'),
  readOnly: z.boolean().optional(),
  propagation: z.enum(['private', 'rprivate', 'slave', 'rslave'],
    { error: 'must be "private", "rprivate", "slave" or "rslave"; shared propagation is not supported' }).optional()
    .describe('"rslave": later host mounts below the source appear in the task'),
  createSource: z.boolean().optional().describe('Create the source directory of a bind mount if it does not exist'),
  noCopy: z.boolean().optional().describe('Do not copy the files at the target into a new volume'),
  labels: z.record(path, path).optional().describe('Labels for a new volume'),
  sizeOctets: z.int().min(0).optional().describe("Size of a tmpfs in bytes; 0 or omitted: half of the host's memory"),
  mode: z.int().min(0).max(MODE_MAX).optional().describe('File mode of a tmpfs; default: 1023 (octal 1777)'),
  exec: z.boolean().optional().describe('Allow executing programs from a tmpfs'),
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
})

export const mounts = z.array(mount).max(MOUNTS_MAX, `at most ${MOUNTS_MAX} mounts are allowed`)
  .superRefine((all, context) => {
    const double = all.find(({ target }, n) => all.findIndex(one => one.target === target) < n)
    if (double !== undefined) context.addIssue({ code: 'custom', message: `duplicate mount point: ${double.target}` })
  })
export type MountInput = z.input<typeof mount>
