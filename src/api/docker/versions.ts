// The versions of the Docker Engine API that are served.
import { UsageError } from '../../base/errors.ts'

/** Swarm mode appeared in 1.24. */
export const API_MINOR_MIN = 24
/** Docker 25. Newer clients negotiate down to it, and Docker 29.0 accepts nothing older. */
export const API_MINOR_MAX = 44
export const API_VERSION = `1.${API_MINOR_MAX}`
export const API_VERSION_MIN = `1.${API_MINOR_MIN}`

/** "/v1.41/nodes" is "/nodes" in version 41. @throws UsageError for a version that is not served */
export function splitVersion(fullPath: string): { apiMinor: number; path: string } {
  const [, version, path] = /^\/v([\d.]+)(\/.*)$/.exec(fullPath) ?? []
  if (version === undefined || path === undefined) return { apiMinor: API_MINOR_MAX, path: fullPath }
  const [major = 0, apiMinor = 0] = version.split('.').map(Number)
  // Clients parse these two messages to find a version, so they keep Docker's form.
  if (major > 1 || (major === 1 && apiMinor > API_MINOR_MAX)) {
    throw new UsageError(`client version ${version} is too new. Maximum supported API version is ${API_VERSION}`)
  }
  if (major < 1 || apiMinor < API_MINOR_MIN) {
    throw new UsageError(`client version ${version} is too old. Minimum supported API version is ${API_VERSION_MIN}, `
      + 'please upgrade your client to a newer version')
  }
  return { apiMinor, path }
}
