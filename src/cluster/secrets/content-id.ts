// The ID of a secret or config.
import { idFromName } from '../../base/ids.ts'
import type { ContentKind } from './limits.ts'

/** Two managers on both sides of a partition that create "the same" secret get the same id. */
export function contentId(kind: ContentKind, contentName: string): string {
  return idFromName(kind, contentName)
}
