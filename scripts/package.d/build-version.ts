// Identifies the build of a source tree: its commit, and a Debian version that grows from build to build.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { commitOf, gitOutput } from '../../src/base/commit.ts'
import type { Manifest } from '../../src/base/version.ts'

/**
 * A release has its plain version. A development build of 0.2.0 is 0.2.0~dev.TIME.COUNT+gCOMMIT, which dpkg sorts
 * before 0.2.0. TIME is that of the commit, or `now` for changes without a commit. COUNT, the number of commits, orders
 * those that a rebase made in one second; alone it would not do, because a shallow clone has fewer.
 */
export function debianVersion(root: string, now: Date): string {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Manifest
  const commit = commitOf(root)
  const isDirty = commit?.endsWith('-dirty') ?? false
  const isRelease = !version.includes('-')
  if (isRelease && !isDirty) return version
  const prefix = isRelease ? `${version}+` : `${version.replaceAll('-', '~')}.`
  if (commit === null) return prefix + digitsOf(now)
  const committed = new Date(1000 * Number(gitOutput(root, 'log', '-1', '--no-show-signature', '--format=%ct')))
  const count = Number(gitOutput(root, 'rev-list', '--count', 'HEAD'))
  const time = isDirty && now > committed ? now : committed
  return `${prefix}${digitsOf(time)}.${count}+g${commit.replace('-', '.')}`
}

/** 20261229124600, in UTC. */
function digitsOf(time: Date): string {
  return time.toISOString().slice(0, 19).replaceAll(/\D/g, '')
}
