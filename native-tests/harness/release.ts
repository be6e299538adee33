// The releases that must stay compatible, unpacked as working trees, and functions to compare them with this tree.
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { packagesOf } from '../../src/base/release-packages.test-kit.ts'
import { ROOT } from './lab.ts'

/** Their commits. */
export const RELEASE = '6749a84'
export const SECOND_RELEASE = '3c06d54'
export const THIRD_RELEASE = '77db80c0'
export const FOURTH_RELEASE = '9bc6fe53'
export const LEVEL_4_RELEASE = 'cd140290'
export const RELEASE_0_3_0 = '02b0def3'
export const LEVEL_7_RELEASE = 'f05bce78'
export const RELEASE_0_4_0 = 'c429ee40'
export const LEVEL_8_RELEASE = '70b984c0'
/** The newest one. Only tests that work with any release use it, because each release changes it. */
export const PREVIOUS_RELEASE = 'ac9e6f7c'
/** Every one of them. */
export const RELEASES = [RELEASE, SECOND_RELEASE, THIRD_RELEASE, FOURTH_RELEASE, LEVEL_4_RELEASE, RELEASE_0_3_0,
  LEVEL_7_RELEASE, RELEASE_0_4_0, LEVEL_8_RELEASE, PREVIOUS_RELEASE] as const
export type Release = typeof RELEASES[number]

export const hasTimers = (commit: Release): boolean => commit !== RELEASE && commit !== SECOND_RELEASE

/** The first two releases have no `timers` setting. These constants are what `failureDetectionMultiplier` scales today. */
const failureDetectionOf = (commit: Release) => ({
  'src/cluster/swim/timings.ts': ['probeIntervalMs', 'probeTimeoutMs', 'evidenceMs'],
  [`src/cluster/${commit === RELEASE ? '' : 'mesh/'}tunnel-peer.ts`]: ['doubtfulAfterMs', 'witnessMs'],
})
/** How long the release's scripts/lab waits for a daemon. */
const LAB_DEADLINES = { 'scripts/lab.d/daemons': ['daemon_answers_seconds', 'daemon_stops_seconds'] }
const LAB_DEADLINE_FACTOR = 5

const BUILD_TIMEOUT_MS = 600_000

/** scripts/test provides one directory for all jobs of a run. */
function treesDirectory(): string {
  const shared = process.env['RELEASE_TREES']
  if (shared !== undefined) return shared
  const own = mkdtempSync(join(tmpdir(), 'tapmesh-releases-'))
  t.teardown(() => rmSync(own, { recursive: true, force: true }))
  return own
}

/**
 * The source tree of a release, with its Node and packages. It exists from the first test on. Jobs share it, so a
 * test must not change it.
 * @param isThere false if the commit is missing; then nothing is unpacked
 * @param failureDetectionMultiplier has the effect of today's setting, by changing constants in the unpacked copy
 */
export function useReleaseSource(isThere: boolean, failureDetectionMultiplier: number, commit: Release): string {
  const tree = join(treesDirectory(), hasTimers(commit) ? commit : `${commit}-${failureDetectionMultiplier}`)
  if (isThere) t.before(() => existsSync(tree) ? undefined : build(tree, failureDetectionMultiplier, commit))
  return tree
}

/** The `tree` of a lab that runs a release: packaged, except for the first two releases, which run from source. */
export function useRelease(isThere: boolean, failureDetectionMultiplier = 1, commit: Release = RELEASE): string {
  const source = useReleaseSource(isThere, failureDetectionMultiplier, commit)
  return hasTimers(commit) ? join(source, 'packaged') : source
}

/** The tree gets its name only when it is complete. If two jobs build it at once, the first one wins. */
async function build(tree: string, failureDetectionMultiplier: number, commit: Release): Promise<void> {
  const partial = mkdtempSync(`${tree}.partial-`)
  const run = async (script: string): Promise<void> => {
    const { code, stderr } = await exec(
      ['env', '-u', 'NODE_OPTIONS', 'bash', '-euo', 'pipefail', '-c', script, ROOT, commit, partial], BUILD_TIMEOUT_MS)
    if (code !== 0) throw new Error(`cannot build release ${commit}: ${stderr}`)
  }
  await run('git -C "$0" archive "$1" bin scripts src package.json package-lock.json | tar -xC "$2"')
  symlinkSync(packagesOf(partial), join(partial, 'node_modules'))
  if (hasTimers(commit)) {
    await run('"$2/scripts/package" tree --out "$2/packaged"; cp -PT --remove-destination "$2"{,/packaged}/node_modules')
  } else {
    scaleConstants(partial, failureDetectionOf(commit), failureDetectionMultiplier)
    scaleConstants(partial, LAB_DEADLINES, LAB_DEADLINE_FACTOR)
  }
  try {
    renameSync(partial, tree)
  } catch (error) {
    if (!existsSync(tree)) throw error
  }
}

/** Multiplies the number in "NAME: 123" or "NAME=123". @param names by file */
function scaleConstants(tree: string, names: Readonly<Record<string, readonly string[]>>, factor: number): void {
  for (const [file, constants] of Object.entries(names)) {
    let text = readFileSync(join(tree, file), 'utf8')
    for (const name of constants) {
      const value = new RegExp(`(?<=\\b${name}(?:: |=))\\d+\\b`)
      if (!value.test(text)) throw new Error(`${file} of the release has no constant ${name}`)
      text = text.replace(value, digits => String(Math.round(Number(digits) * factor)))
    }
    writeFileSync(join(tree, file), text)
  }
}

/**
 * The paths of the fields of `before` that `now` lacks, or has with another type. Only the first element of a list is
 * compared. null is compatible with any type, and cluster counters may be missing until they are first incremented.
 */
export function lostFields(before: unknown, now: unknown, path = ''): string[] {
  if (now === undefined) return path.includes('cluster.counters.') ? [] : [`${path}: is gone`]
  if (before === null || now === null) return []
  if (typeof before !== typeof now || Array.isArray(before) !== Array.isArray(now)) {
    return [`${path}: ${typeof before} became ${typeof now}`]
  }
  if (Array.isArray(before)) {
    const [first, second] = [before[0], (now as unknown[])[0]]
    return first === undefined || second === undefined ? [] : lostFields(first, second, `${path}[]`)
  }
  if (typeof before !== 'object') return []
  return Object.entries(before).flatMap(([name, value]) =>
    lostFields(value, (now as Record<string, unknown>)[name], `${path}.${name}`))
}
