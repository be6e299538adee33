// The replicated rows of secrets and configs: everything but the content, which managers keep and send to the nodes
// that need it. Also the files through which a service's tasks see them.
import { posix } from 'node:path'
import { z } from 'zod'
import { CONTENT_KINDS, CONTENT_OCTETS_MAX, type ContentKind } from './limits.ts'

export const CONTENT_NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9_.-]{0,62}[a-zA-Z0-9])?$/
const name = z.string().regex(CONTENT_NAME)
const id = z.int().min(0).max(2 ** 32 - 2)

export const templateDriver = z.literal('golang', 'the only template driver is "golang"')
  .describe('Render the content as a Go template for each task of a service')

/** Key: contentId(). */
export const contentRow = z.object({
  name,
  /** A keyed digest, because a short secret could be guessed from a plain one: see seal.ts. */
  digest: z.string().regex(/^[0-9a-f]{64}$/),
  octets: z.int().min(1).max(CONTENT_OCTETS_MAX.config),
  labels: z.record(z.string(), z.string()),
  /** Milliseconds since 1970. */
  createdAt: z.number().min(0),
  templateDriver: templateDriver.optional(),
  /** Both are absent until the labels are changed. */
  version: z.int().min(1).optional(),
  updatedAt: z.number().min(0).optional(),
})
export type ContentRow = z.output<typeof contentRow>

/** What a service records of a secret or config: pins.ts. */
export const contentPin = contentRow.pick({ digest: true, templateDriver: true })
export type ContentPin = z.output<typeof contentPin>

/**
 * A secret or config as a file that a task sees. It is known by its name, from which its id follows;
 * fileOf() fills in what is absent.
 */
export const contentFile = z.object({
  name,
  target: z.string().min(1).max(255)
    .refine(path => !/\p{Cc}/u.test(path), 'must not contain control characters').optional()
    .describe('File path in the task. Default: /run/secrets/NAME for a secret, /NAME for a config'),
  uid: id.optional().describe('User ID that owns the file. Default: 0'),
  gid: id.optional().describe('Group ID that owns the file. Default: 0'),
  mode: z.int().min(0).max(0o777, 'must be at most 0777; a mode without a leading 0 is decimal, so 0440 is 288')
    .optional().describe('File mode. Default: 292 (octal 0444)'),
})
export type ContentFile = z.output<typeof contentFile>

/** The secrets and configs of a service or task. */
export type ContentFiles = Readonly<{
  secrets?: readonly ContentFile[] | undefined
  configs?: readonly ContentFile[] | undefined
}>

/** The directory of secrets whose target is not an absolute path. */
export const SECRETS_FOLDER = '/run/secrets'

/** A file with all defaults filled in. */
export const placedFile = z.object({
  kind: z.enum(CONTENT_KINDS),
  name: z.string(),
  /** Its path, as the task sees it. */
  target: z.string(),
  uid: z.int(),
  gid: z.int(),
  mode: z.int(),
})
export type PlacedFile = z.output<typeof placedFile>
/** The same with its content, which must never be stored or logged. */
export type FilledFile = PlacedFile & Readonly<{
  content: Uint8Array
  /** The content has still to be rendered: templating.ts. */
  isTemplate?: boolean
}>

export function fileOf(kind: ContentKind, file: ContentFile): PlacedFile {
  const { target = file.name, uid = 0, gid = 0, mode = 0o444 } = file
  const folder = kind === 'secret' ? SECRETS_FOLDER : '/'
  return { kind, name: file.name, target: posix.resolve(folder, target), uid, gid, mode }
}

export function filesOf({ secrets = [], configs = [] }: ContentFiles): PlacedFile[] {
  return [...secrets.map(file => fileOf('secret', file)), ...configs.map(file => fileOf('config', file))]
}
