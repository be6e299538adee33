// Type-checks and runs the example that an installed package ships, as a user's own program.
import { copyFileSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Lab } from '../harness/lab.ts'
import { signalExample, startExample, untilRoundRobin } from '../library/example.ts'
import { plain, ROOT } from './npm-installed.ts'

/** @param project a directory with node_modules/tapmesh; the hosts of `lab` must have no daemons yet */
export async function checkLibraryExample(t: Test, lab: Lab, project: string): Promise<void> {
  const installed = join(project, 'node_modules', 'tapmesh')
  copyFileSync(join(installed, 'examples', 'vip.ts'), join(project, 'vip.mts'))
  writeFileSync(join(project, 'mistake.mts'), `import type { Overlay } from 'tapmesh/overlay'
    export const attach = (overlay: Overlay) => overlay.attach('web', { address: 1 })\n`)
  // Without skipLibCheck, so the package's declarations are checked too.
  const { stdout } = await plain('env', '-C', project, process.execPath, join(ROOT, 'node_modules/typescript/bin/tsc'),
    '--noEmit', '--strict', '--noUncheckedIndexedAccess', '--pretty', 'false', '--target', 'es2023', '--module',
    'nodenext', '--typeRoots', join(ROOT, 'node_modules/@types'), '--types', 'node', 'vip.mts', 'mistake.mts')
  t.match(stdout, /^mistake\.mts\(2,\d+\): error TS2322: .*\n$/, 'only the mistake is reported')
  const files = readdirSync(join(installed, 'dist', 'overlay'), { recursive: true, encoding: 'utf8' })
  t.same(files.filter(file => file.endsWith('.d.ts')).sort(), ['library/types.d.ts', 'overlay.d.ts'])

  const examples = await startExample(lab, join(project, 'vip.mts'))
  await untilRoundRobin(lab, 'node1', 'client', lab.nodes)
  for (const [index, node] of lab.nodes.entries()) t.equal(await signalExample(lab, node, examples[index]!, 'TERM'), 0)
}
