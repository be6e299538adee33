// What a task is started with. Requests for tasks and services embed this schema, and the types of service specs and
// of the runtime's TaskSpec derive from it.
import { z } from 'zod'
import { absolutePath, oneOf, text, whole } from '../../../base/schemas.ts'
import { CONTENTS_PER_TASK_MAX } from '../../secrets/limits.ts'
import { contentFile } from '../../secrets/rows.ts'
import { DURATION_MS_MAX, GRACE_MS_MAX } from './limits.ts'
import { requestedMounts } from './mounts.ts'
import { requestedResources } from './resources.ts'
import { taskOptions } from './task-options.ts'

export const COMMAND_WORDS_MAX = 1024
/** MAX_ARG_STRLEN of the kernel: linux/binfmts.h. */
export const WORD_OCTETS_MAX = 131_072
export const ENV_ENTRIES_MAX = 1024
export const GRACE_MS = 10_000
/** A check must not keep a host busy. */
export const HEALTH_INTERVAL_MIN_MS = 100
export const HEALTH_RETRIES_MAX = 1000

const word = z.string().max(WORD_OCTETS_MAX).refine(value => !value.includes('\0'), 'NUL is not allowed')
const words = z.array(word).max(COMMAND_WORDS_MAX)

/** What is absent comes from the image's check, or else is the default. */
const health = z.strictObject({
  command: words.describe('Command to run in the task; exit code 0 means healthy'),
  tcpPort: whole(1, 65_535).nullable()
    .describe('Instead of a command: the task is healthy while it listens on this TCP port'),
  intervalMs: whole(HEALTH_INTERVAL_MIN_MS, DURATION_MS_MAX).describe("Default: the image's value, or 30000"),
  timeoutMs: whole(1, DURATION_MS_MAX).describe("Default: the image's value, or 30000"),
  retries: whole(1, HEALTH_RETRIES_MAX)
    .describe("Consecutive failures needed to report unhealthy; default: the image's value, or 3"),
  startPeriodMs: whole(0, DURATION_MS_MAX)
    .describe("Start period in which failures do not count until a check has passed; default: the image's value, or 0"),
}).partial().refine(({ command = [], tcpPort = null }) => command.length === 0 || tcpPort === null,
  'specify either a health check command or a TCP port, not both')
export type TaskHealthCheck = z.output<typeof health>

/** Secrets or configs, each as a file that a task sees. */
const contentFiles = z.array(z.strictObject({ ...contentFile.shape, name: text.min(1).describe('Name or ID') }))
  .max(CONTENTS_PER_TASK_MAX)

export const taskTemplate = z.strictObject({
  command: words.refine(all => all[0] !== '', 'the program name must not be empty').default([])
    .describe("Program and arguments; with an image, the arguments of the image's entrypoint"),
  image: text.min(1).optional().describe('Image to run'),
  entrypoint: words.optional().describe('Override the entrypoint of the image'),
  noHealthcheck: z.boolean().optional().describe('Disable the health check of the image'),
  env: z.array(word.regex(/^[^=\0]+=/, 'must have the form KEY=VALUE')).max(ENV_ENTRIES_MAX).default([])
    .describe('Environment variables, as "KEY=VALUE" entries'),
  workdir: absolutePath.optional(),
  user: text.min(1).optional().describe("NAME[:GROUP] or UID[:GID]; default: the image's user, or root"),
  hostname: text.min(1).optional().describe('Default: the first 12 digits of the task ID'),
  runtime: oneOf('process', 'crun').default('process').describe('A process of the host, or a container in `rootfs`'),
  rootfs: absolutePath.optional().describe('Directory of an unpacked root file system; requires the "crun" runtime'),
  stopGraceMs: whole(0, GRACE_MS_MAX).default(GRACE_MS).describe('Grace period between SIGTERM and SIGKILL'),
  health: health.optional(),
  resources: requestedResources.optional(),
  secrets: contentFiles.optional(),
  configs: contentFiles.optional(),
  mounts: requestedMounts.optional(),
  readOnly: z.boolean().optional().describe('Make the file system read-only except for mounts'),
  tty: z.boolean().default(false).describe('Allocate a pseudo-TTY'),
  ...taskOptions.shape,
})
export type TaskTemplate = z.output<typeof taskTemplate>

/** Requests for new tasks and services have it besides the template. */
export const orImage = z.boolean().optional()
  .describe('Treat the first element of `command` as an image if the host has no such program')

export function hasProcess({ command, image }: Pick<TaskTemplate, 'command' | 'image'>): boolean {
  return command.length > 0 || image !== undefined
}
