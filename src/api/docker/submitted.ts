// Returns a spec as a Docker client submitted it, so that declarative tools find nothing to change.
//
// The canonical view of a service differs from the client's JSON in spelling, order, defaults and ignored fields. The
// service stores these differences for each field of the spec, its TaskTemplate and its ContainerSpec, with a digest of
// the canonical value. They apply only while that value is the same, so they never hide a change by another route.
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { present } from '../../base/present.ts'
import type { ServiceSpec } from '../../cluster/services/rows.ts'
import { CONTAINER } from '../options/option.ts'
import { isObject, type JsonObject, setAt, valueAt } from '../values/paths.ts'
import { FORCE_UPDATE } from './force-update.ts'

/** By path: the digest and the differences. */
type Submitted = ServiceSpec['submitted']

const DIGEST_LENGTH = 8

/**
 * @param bytesMax The longest differences are left out to stay below it. That of ForceUpdate always stays: otherwise
 *   the client's next update would replace the tasks.
 */
export function differences(json: JsonObject, canonical: JsonObject, bytesMax: number): Submitted {
  const entries = pathsOf(json).flatMap(path => {
    const difference = differenceOf(valueAt(json, path), valueAt(canonical, path))
    return difference === undefined ? [] : [[path, [digestOf(valueAt(canonical, path)), difference]] as const]
  })
  const bytesOf = (entry: unknown): number => Buffer.byteLength(JSON.stringify(entry))
  let bytes = 0
  const kept = entries.sort((a, b) => bytesOf(a) - bytesOf(b))
    .filter(entry => (bytes += bytesOf(entry)) <= bytesMax || entry[0] === FORCE_UPDATE)
  return kept.length === 0 ? undefined : Object.fromEntries(kept)
}

/** Changes `view`, which is `canonical` or has defaults in addition. */
export function applyDifferences(view: JsonObject, canonical: JsonObject, submitted: Submitted = {}): void {
  for (const [path, entry] of Object.entries(submitted)) {
    if (!Array.isArray(entry) || entry[0] !== digestOf(valueAt(canonical, path))) continue
    setAt(view, path, patched(valueAt(view, path), entry[1]))
  }
}

function pathsOf(section: unknown, prefix = ''): string[] {
  return Object.keys(section as object).map(name => prefix + name).flatMap(path =>
    path === 'TaskTemplate' || path === CONTAINER
      ? pathsOf(valueAt(section, path.slice(prefix.length)), `${path}.`)
      : path
  )
}

/** The view may have more fields than the client sent, except those that are null. A list differs as a whole. */
function differenceOf(given: unknown, shown: unknown): unknown {
  if (Array.isArray(given) && Array.isArray(shown) && given.length === shown.length) {
    if (given.every((entry, n) => differenceOf(entry, shown[n]) === undefined)) return undefined
  }
  if (!isObject(given) || !isObject(shown)) return isDeepStrictEqual(given, shown) ? undefined : given
  const fields = Object.entries(given).map(([name, value]) => [name, differenceOf(value, shown[name])])
    .filter(([, difference]) => difference !== undefined)
  return fields.length === 0 ? undefined : Object.fromEntries(fields)
}

function patched(shown: unknown, difference: unknown): unknown {
  if (Array.isArray(difference)) return difference.map(entry => patched(undefined, entry))
  if (!isObject(difference)) return difference
  const base = isObject(shown) ? shown : {}
  const fields = Object.entries(difference).map(([name, value]) => [name, patched(base[name], value)])
  return present({ ...base, ...Object.fromEntries(fields) })
}

function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value ?? null)).digest('base64url').slice(0, DIGEST_LENGTH)
}
