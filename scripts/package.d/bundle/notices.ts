// The licenses of the packages whose code a bundle contains.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const LICENSE = /^(?:licen[cs]e|notice|copying)/i
const NOTICES = 'third-party-notices.txt'

/** @param inputs the bundled files, relative to `root` */
export function writeNotices(root: string, inputs: readonly string[], dist: string): void {
  const packages = new Set(inputs.flatMap(input => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input) ?? []))
  const notices = [...packages].sort().map(directory => {
    const read = (file: string): string => readFileSync(join(root, directory, file), 'utf8')
    const { license, name, version } = JSON.parse(read('package.json')) as Record<string, string>
    const texts = readdirSync(join(root, directory)).filter(file => LICENSE.test(file)).sort().map(read)
    return [`==== ${name} ${version} (${license}) ====\n`, ...texts].join('\n')
  })
  writeFileSync(join(dist, NOTICES),
    ['The files in this directory contain code from these packages.\n', ...notices].join('\n'))
}
