// Stand-ins: substitutes for public images, for nodes that reach no registry. scripts/lab.d/stand-ins builds some.
import { fullName, withTag } from './image-names.ts'

type Image = Readonly<{ Config?: { Labels?: Record<string, string> | null | undefined } | null | undefined }>

/** Its value is the full name of the real image. */
const STAND_IN_LABEL = 'tapmesh.stand-in'
/** After a failed pull, tasks use the stand-in for this long without waiting for another. */
export const STAND_IN_RETRY_MS = 60_000

/** False under any other name: a user's own tag, or an image built on a stand-in, has the label too. */
export function standsInFor({ Config }: Image, name: string): boolean {
  return Config?.Labels?.[STAND_IN_LABEL] === fullName(withTag(name))
}
