// The steps of a release. The repository is the only record of progress, so a second run continues where one failed.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { compareVersions, type Manifest } from '../../src/base/version.ts'
import type { Checkout } from './checkout.ts'
import { developmentEdits, nextDevelopmentVersion, releaseEdits } from './edits.ts'

/** scripts/package omits these if it finds no compiler for the architecture. */
const ADDONS = ['cap/build/Release/cap.node', 'raw-socket/build/Release/raw.node']

export function release(checkout: Checkout, version: string): void {
  const tag = `v${version}`
  const directory = `dist/packages/${version}`
  const subject = `Release ${version}`
  const branch = checkout.git('branch', '--show-current')
  if (branch === '') throw new Error('HEAD is detached; check out the branch to release')
  checkout.requireClean()
  // This fails without a git identity, which is better found before the tests than after them.
  checkout.git('var', 'GIT_COMMITTER_IDENT')
  const { version: current } = JSON.parse(checkout.read('package.json')) as Manifest
  const isCommitted = current === version && checkout.git('log', '-1', '--no-show-signature', '--format=%s') === subject
  if (!isCommitted && compareVersions(version, current) <= 0) {
    throw new Error(`version ${version} is not later than ${current} in package.json; specify a later version`)
  }
  const tagged = checkout.commitOfTag(tag)
  if (tagged !== '' && !(isCommitted && tagged === checkout.git('rev-parse', 'HEAD'))) {
    throw new Error(`tag ${tag} already exists; specify another version, or delete the tag if it was never pushed`)
  }

  if (isCommitted) report(`continuing from the commit "${subject}"`)
  else testAndCommit(checkout, version, subject)
  if (tagged === '' || !existsSync(join(checkout.root, directory))) buildPackages(checkout, version, directory)
  // The tag follows the build, so that a commit that cannot be packaged never gets one.
  if (tagged === '') checkout.git('tag', '--annotate', '--message', `tapmesh ${version}`, tag)
  const next = nextDevelopmentVersion(version)
  checkout.commit(developmentEdits(path => checkout.read(path), next), `Start version ${next}`)
  report(`${version} is tagged as ${tag}, its packages are in ${directory}, and ${branch} is at ${next}`)
  report(`nothing was pushed; to publish, run: git push --atomic origin ${branch} ${tag}`)
}

function testAndCommit(checkout: Checkout, version: string, subject: string): void {
  const edits = () => releaseEdits(path => checkout.read(path), version, new Date().toISOString().slice(0, 10))
  // The tests can take hours: report an empty changelog first.
  edits()
  report('checking the release set')
  unchangedDuring(checkout, 'the tests', () => {
    if (checkout.run('scripts/test', '--release', '--resume')) return
    throw new Error('the release set has not passed; fix the failures above and run this again')
  })
  checkout.commit(edits(), subject)
}

/** The directory gets its name only when it is complete. */
function buildPackages(checkout: Checkout, version: string, directory: string): void {
  const complete = join(checkout.root, directory)
  const partial = `${complete}.partial`
  const library = `tapmesh-overlay-${version}.tgz`
  const builds = {
    [`tapmesh_${version}_amd64.deb`]: ['deb', '--arch', 'amd64'],
    [`tapmesh_${version}_arm64.deb`]: ['deb', '--arch', 'arm64'],
    [`tapmesh-${version}.tgz`]: ['npm'],
    [library]: ['npm', '--library'],
  }
  for (const path of [complete, partial]) rmSync(path, { recursive: true, force: true })
  let sums = ''
  unchangedDuring(checkout, 'the build', () => {
    for (const [name, args] of Object.entries(builds)) {
      report(`building ${name}`)
      if (!checkout.run('scripts/package', ...args, '--out', partial) || !existsSync(join(partial, name))) {
        throw new Error(`scripts/package did not build ${name}; fix the cause above and run this again`)
      }
      if (name !== library) requireAddons(join(partial, name))
      sums += `${createHash('sha256').update(readFileSync(join(partial, name))).digest('hex')}  ${name}\n`
    }
  })
  writeFileSync(join(partial, 'SHA256SUMS'), sums)
  renameSync(partial, complete)
}

function requireAddons(path: string): void {
  const [lister, option] = path.endsWith('.deb') ? ['dpkg-deb', '--contents'] : ['tar', '-tzf']
  const contents = execFileSync(lister, [option, path], { encoding: 'utf8', maxBuffer: Infinity })
  const missing = ADDONS.filter(addon => !contents.includes(`/${addon}\n`))
  if (missing.length === 0) return
  throw new Error(`${path} lacks ${missing.join(' and ')}; install the tools in docs/releasing.md and run this again`)
}

function unchangedDuring(checkout: Checkout, name: string, step: () => void): void {
  const before = checkout.git('rev-parse', 'HEAD')
  step()
  checkout.requireClean()
  if (checkout.git('rev-parse', 'HEAD') !== before) throw new Error(`HEAD moved during ${name}; run this again`)
}

function report(text: string): void {
  console.log(`release: ${text}`)
}
