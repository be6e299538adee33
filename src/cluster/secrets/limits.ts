// The limits of secrets and configs. They are separate from the schemas, so that the CLI can check them without loading
// those.

export const CONTENT_KINDS = ['secret', 'config'] as const
export type ContentKind = typeof CONTENT_KINDS[number]

/** The same as in Docker. */
export const CONTENT_OCTETS_MAX: Readonly<Record<ContentKind, number>> = {
  secret: 500 * 1024, config: 1000 * 1024,
}
/** The most of each kind in a cluster. */
export const CONTENTS_MAX = 500
/** The most of both kinds together for one task. */
export const CONTENTS_PER_TASK_MAX = 32
export const CONTENT_NAME_MAX = 64
