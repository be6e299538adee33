// Warnings of the routes whose response in Docker has no body. Most clients do not read one, so they are also logged.
import type { Context } from './route.ts'

export function reportIgnored({ log, request }: Context, warnings: readonly string[]): object | undefined {
  if (warnings.length === 0) return undefined
  log.warn({ path: request.url?.split('?')[0], warnings }, 'ignored fields of a Docker API request')
  return { Warnings: warnings }
}
