// The linter's rules for the layers of src/daemon, tried on planted imports between every two of its directories.
import { spawnSync } from 'node:child_process'
import { copyFileSync, globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import test from 'ava'

const ROOT = join(import.meta.dirname, '../..')
const LAYERS = ['common', 'store', 'network', 'runtime', 'orchestrator', 'diagnostics', '.']
/** Inside network/. The directories of one layer do not import each other. */
const NETWORK_LAYERS = ['directory host workers', 'endpoints', 'policy-tables', 'dataplane', '.', 'fqdn networks',
  'cluster-ports dns egress ingress kubernetes policy routed sealing', 'attachment lb restart', 'leases underlay',
  'exposure']

const isInNetwork = (directory: string): boolean => directory.split('/')[0] === 'network'

function rankOf(directory: string): number {
  if (!isInNetwork(directory)) return LAYERS.indexOf(directory.split('/')[0]!)
  const inner = NETWORK_LAYERS.findIndex(layer => layer.split(' ').includes(relative('network', directory) || '.'))
  return inner < 0 ? -1 : LAYERS.indexOf('network') + inner / NETWORK_LAYERS.length
}

const isUpward = (from: string, to: string): boolean =>
  rankOf(to) > rankOf(from) || (isInNetwork(from) && rankOf(to) === rankOf(from) && to !== from)

test('the linter reports every upward import in src/daemon, and no other', t => {
  t.timeout(600_000)
  const tree = mkdtempSync(join(tmpdir(), 'tapmesh-layers-'))
  t.teardown(() => rmSync(tree, { recursive: true }))
  copyFileSync(join(ROOT, '.oxlintrc.json'), join(tree, '.oxlintrc.json'))
  const sources = globSync('**/*.ts', { cwd: join(ROOT, 'src/daemon') }).filter(path => !path.includes('.test'))
  const directories = [...new Set(sources.map(path => dirname(path)))]
  t.deepEqual(directories.filter(one => rankOf(one) < 0), [], 'every directory is in a layer')
  const upward = directories.flatMap(from => {
    const filename = join('src/daemon', from, 'planted.ts')
    mkdirSync(dirname(join(tree, filename)), { recursive: true })
    writeFileSync(join(tree, filename), directories.map((to, n) =>
      `import type { T${n} } from '${`./${relative(from, join(to, 'views.ts'))}`.replace(/^\.\/\.\./, '..')}'\n`).join(''))
    return directories.filter(to => isUpward(from, to)).map(to => `${filename} -> ${to}`)
  })
  const { stdout } = spawnSync(process.execPath, [join(ROOT, 'node_modules/.bin/oxlint'), '--format', 'unix',
    '--allow', 'no-unused-vars'], { cwd: tree, encoding: 'utf8' })
  const reported = [...stdout.matchAll(/^(\S+):(\d+):\d+: .*no-restricted-imports/gm)]
    .map(([, filename, line]) => `${filename} -> ${directories[Number(line) - 1]}`)
  t.true(upward.length > 100)
  t.deepEqual(reported.sort(), upward.sort())
})
