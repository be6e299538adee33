// Follows the guides to installing and upgrading on hosts with apt and systemd. It leaves them without the package.
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { EXAMPLE_DIRECTORY, type Placeholders } from '../harness/examples.ts'
import { runPage, sequelOf, withEnvironment } from '../harness/pages.ts'
import type { DebianHost } from './debian-host.ts'

const INSTALL = 'docs/how-to/install.md'
const APT_CONFIG = '/run/apt.conf'
/** The hosts reach no mirror, and have no terminal at which to confirm. */
const APT_SETTINGS = 'Dir::Etc::SourceList "/dev/null"; Dir::Etc::SourceParts "/dev/null"; APT::Get::Assume-Yes "true";'
const varying: Placeholders = [
  [/\b\d+\.\d+\.\d+(?![.\d])(?<!\d\.\d+\.\d+\.\d+)/g, 'VERSION'],
  [/\b\d+ checks/g, 'N checks'],
]
const retried = /^tapmesh (?:doctor|cluster feature-level$)/

/** @param older @param newer paths of two packages */
export async function followGuides(t: Test, debians: readonly DebianHost[], older: string, newer: string) {
  const hosts = withEnvironment({
    name: 'debian',
    nodes: debians.map(({ name }) => name),
    words: (where, command) => debians.find(({ name }) => name === where)!.words(command),
  }, [`APT_CONFIG=${APT_CONFIG}`])
  for (const debian of debians) {
    await debian.sh(`mkdir ${EXAMPLE_DIRECTORY}; echo '${APT_SETTINGS}' >${APT_CONFIG}`)
    // The names are the placeholders of the pages. The directory is on a tmpfs, which only the host sees.
    for (const [name, path] of Object.entries({ VERSION: older, OLD: older, NEW: newer })) {
      cpSync(path, join(debian.root, 'opt/package'))
      await debian.out('mv', '/opt/package', `${EXAMPLE_DIRECTORY}/tapmesh_${name}_amd64.deb`)
    }
  }
  await runPage(t, hosts, { path: INSTALL, until: 'Uninstall', sequel: sequelOf('install'), retried, varying })
  await runPage(t, hosts, { path: 'docs/how-to/upgrade.md', retried, varying })
  await runPage(t, hosts, { path: INSTALL, from: 'Uninstall', varying })
  for (const debian of debians) await debian.out('dpkg', '--purge', 'tapmesh')
}
