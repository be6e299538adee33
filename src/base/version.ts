// The version of this program, and the order of versions.
import { readFileSync } from 'node:fs'

export type Manifest = Readonly<{
  version: string
  /** Only in packages: scripts/package records the commit that it built. */
  commit?: string
}>

export function ownManifest(): Manifest {
  return JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as Manifest
}

/**
 * Orders versions as section 11 of Semantic Versioning 2.0.0 does: 0.1.0 < 0.2.0-dev < 0.2.0. It accepts any text,
 * because versions also come from other nodes, and takes Debian's "~" for "-".
 */
export function compareVersions(a: string, b: string): number {
  const [one, other] = [partsOf(a), partsOf(b)]
  return compareIdentifiers(one.release, other.release)
    || Number(one.preRelease.length === 0) - Number(other.preRelease.length === 0)
    || compareIdentifiers(one.preRelease, other.preRelease)
}

function partsOf(version: string): { release: string[]; preRelease: string[] } {
  const [, release = '', preRelease] = /^([^-~+]*)(?:[-~]([^+]*))?/.exec(version) ?? []
  return { release: release.split('.'), preRelease: preRelease?.split('.') ?? [] }
}

function compareIdentifiers(one: readonly string[], other: readonly string[]): number {
  for (const [index, a] of one.entries()) {
    const b = other[index]
    if (b === undefined) break
    if (a === b) continue
    const [isNumberA, isNumberB] = [/^\d+$/.test(a), /^\d+$/.test(b)]
    if (isNumberA && isNumberB) return Number(a) - Number(b)
    return Number(isNumberB) - Number(isNumberA) || (a < b ? -1 : 1)
  }
  return one.length - other.length
}
