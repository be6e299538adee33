// The npm packages with which tests run an earlier release.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const ROOT = join(import.meta.dirname, '..', '..')

/** The node_modules for an unpacked release. scripts/setup installs those of the releases that run on Node 24. */
export function packagesOf(tree: string): string {
  const { engines } = JSON.parse(readFileSync(join(tree, 'package.json'), 'utf8'))
  const packages = join(ROOT, engines.node === '>=24' ? 'node_modules/.node-24' : '', 'node_modules')
  if (!existsSync(packages)) throw new Error(`${packages} is missing; run scripts/setup`)
  return packages
}
