// The linter's rules for the layers of src/daemon and src/api, tried on planted imports between every two directories.
import { globSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import test from 'ava'
import { ROOT } from './files.ts'
import { type File, lintImports } from './lint.test-kit.ts'

const LAYERS = ['common', 'store', 'network', 'runtime', 'orchestrator', 'diagnostics', '.']
/** Inside network/. The directories of one layer do not import each other. */
const NETWORK_LAYERS = ['directory host', 'endpoints', 'policy-tables', 'dataplane', '.', 'fqdn networks',
  'cluster-ports dns egress ingress kubernetes policy routed sealing', 'attachment lb restart', 'leases underlay',
  'exposure floating']

const isInNetwork = (directory: string): boolean => directory.split('/')[0] === 'network'

function rankOf(directory: string): number {
  if (!isInNetwork(directory)) return LAYERS.indexOf(directory.split('/')[0]!)
  const inner = NETWORK_LAYERS.findIndex(layer => layer.split(' ').includes(relative('network', directory) || '.'))
  return inner < 0 ? -1 : LAYERS.indexOf('network') + inner / NETWORK_LAYERS.length
}

const isUpward = (from: string, to: string): boolean =>
  rankOf(to) > rankOf(from) || (isInNetwork(from) && rankOf(to) === rankOf(from) && to !== from)

const API_LAYERS = ['values', 'http', 'options', 'docker', 'server', 'cli']

test('every directory of src/daemon is in a layer', t => {
  t.deepEqual(daemonDirectories().filter(one => rankOf(one) < 0), [])
})

function daemonDirectories(): string[] {
  const sources = globSync('**/*.ts', { cwd: join(ROOT, 'src/daemon') }).filter(path => !path.includes('.test'))
  return [...new Set(sources.map(path => dirname(path)))]
}

for (const [root, directories, isForbidden] of [
  ['src/daemon', daemonDirectories(), isUpward],
  ['src/api', API_LAYERS, (from: string, to: string) => API_LAYERS.indexOf(to) > API_LAYERS.indexOf(from)],
] as const) {
  test(`the linter reports every upward import in ${root}, and no other`, t => {
    t.timeout(600_000)
    const files: File[] = []
    const upward = directories.flatMap(from => {
      const filename = join(root, from, 'planted.ts')
      files.push([filename, directories.map((to, n) =>
        `import type { T${n} } from '${`./${relative(from, join(to, 'views.ts'))}`.replace(/^\.\/\.\./, '..')}'\n`).join('')])
      return directories.filter(to => isForbidden(from, to)).map(to => `${filename} -> ${to}`)
    })
    const reported = lintImports(files).map(({ line, path }) => `${path} -> ${directories[line - 1]}`)
    t.true(upward.length > directories.length)
    t.deepEqual(reported.sort(), upward.sort())
  })
}
