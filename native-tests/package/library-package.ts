// Builds the package tapmesh-overlay in the two forms from which npm installs it.
import { join } from 'node:path'
import { ownManifest } from '../../src/base/version.ts'
import { plain, ROOT } from './npm-installed.ts'

export const FORMS = ['tarball', 'git URL'] as const

/** @returns the argument of `npm install` */
export async function buildLibrary(form: typeof FORMS[number], directory: string): Promise<string> {
  const repository = join(directory, 'tapmesh.git')
  const [verb, out] = form === 'tarball' ? ['npm', directory] : ['git', repository]
  const { code, stderr } = await plain(join(ROOT, 'scripts', 'package'), verb, '--library', '--out', out)
  if (code !== 0) throw new Error(`scripts/package ${verb} --library: ${stderr}`)
  return form === 'tarball'
    ? join(directory, `tapmesh-overlay-${ownManifest().version}.tgz`)
    : `git+file://${repository}#release-overlay`
}
