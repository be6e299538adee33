// Loads the daemon and the command line of a release into this process, so that simulated hosts can run them.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { packagesOf } from '../../base/release-packages.test-kit.ts'
import type { Program } from './host.test-kit.ts'
import { applyFaultsTo } from './network.test-kit.ts'

const ROOT = resolve(import.meta.dirname, '../../..')
const FAKE_KERNEL = 'src/daemon/fake-kernel'
const MODULES = ['api/cli/cli.test-kit', 'api/server/routes', 'api/server/server', 'cluster/mesh/transport.node',
  'daemon/common/config', 'daemon/fake-kernel/kernel.test-kit']

/** The release runs with its own packages and fake kernel, whose processes are those of this tree. */
export async function loadRelease(commit: string): Promise<Program> {
  const tree = mkdtempSync(`${tmpdir()}/tapmesh-release-`)
  process.once('exit', () => rmSync(tree, { recursive: true, force: true }))
  execFileSync('git', ['-C', ROOT, 'archive', '--output', `${tree}/source.tar`, commit, 'src', 'package.json'])
  execFileSync('tar', ['-xf', 'source.tar'], { cwd: tree })
  symlinkSync(packagesOf(tree), `${tree}/node_modules`)
  // The hooks of both loaders see every import, and recognize their own modules by this mark.
  const loader = `${tree}/${FAKE_KERNEL}/loader.test-kit.ts`
  writeFileSync(loader, readFileSync(loader, 'utf8').replace('?fake-kernel', `?${commit}`))
  const processes = `${FAKE_KERNEL}/processes.test-kit.ts`
  writeFileSync(`${tree}/${processes}`, `export * from ${JSON.stringify(`${ROOT}/${processes}`)}`)
  const exported = Object.assign({}, ...await Promise.all(MODULES.map(name => import(`${tree}/src/${name}.ts`))))
  applyFaultsTo(exported.NodeTransport.prototype)
  return exported
}
