// The DNS names that a standalone task has, and knows, in one of its networks.
import { z } from 'zod'

/** Of one endpoint. Its row must hold them beside its labels. */
export const ALIASES_BYTES_MAX = 1024
export const LINKS_MAX = 256

const NAME = /^[\w.-]{1,253}$/
const RULE = '1 to 253 letters, digits, "_", "." or "-"'

export const endpointNames = z.object({
  /** Further names of the task, for all tasks of the network. */
  aliases: z.array(z.string().regex(NAME, `must be ${RULE}`))
    .refine(all => JSON.stringify(all).length <= ALIASES_BYTES_MAX, `must fit in ${ALIASES_BYTES_MAX} bytes of JSON`)
    .optional(),
  /** "NAME:ALIAS": for this task alone, ALIAS resolves as NAME does. */
  links: z.array(z.string().regex(/^[\w.-]{1,253}(?::[\w.-]{1,253})?$/, `must be NAME or NAME:ALIAS, each of ${RULE}`))
    .max(LINKS_MAX, `at most ${LINKS_MAX} are allowed`).optional(),
})
export type EndpointNames = Readonly<z.output<typeof endpointNames>>

/** Only these fields, and only if they have entries. */
export function namesOf({ aliases, links }: EndpointNames): EndpointNames {
  return { ...aliases?.length && { aliases }, ...links?.length && { links } }
}

/** The name that `name` stands for. Both are in lower case. */
export function followLinks(name: string, endpoints: readonly EndpointNames[] = []): string {
  const link = endpoints.flatMap(({ links = [] }) => links).find(one => one.toLowerCase().endsWith(`:${name}`))
  return link?.split(':')[0]!.toLowerCase() ?? name
}
