// Query parameters that many routes of the Docker Engine API share.
import { UsageError } from '../../base/errors.ts'

/** As in Docker, everything is true except a few words. */
export function isSet(query: URLSearchParams, name: string): boolean {
  return !['', '0', 'no', 'false', 'none'].includes((query.get(name) ?? '').trim().toLowerCase())
}

/** The `version` of an update. @param kind "service" @throws UsageError */
export function versionIndex(query: URLSearchParams, kind: string): number {
  const text = query.get('version') ?? ''
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw new UsageError(`invalid ${kind} version '${text}': set the parameter "version" to the ${kind}'s Version.Index`)
}
