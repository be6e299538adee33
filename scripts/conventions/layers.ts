// What each file of src/ must not import, as options of oxlint's no-restricted-imports.
import { dirname, relative } from 'node:path'
import type { OxlintOverride } from 'oxlint'
import { filesIn, isTest, ROOT } from './files.ts'

/** `regex` and the globs of `group` match the import as it is written. */
type Pattern = { message: string; regex?: string; group?: string[]; allowTypeImports?: boolean;
  allowImportNames?: string[] }

const WIRE_RULE = "wire imports nothing but base/assert.ts and zlib's crc32."
/** Lowest first. "." is the files directly in the directory. The directories of one layer do not import each other. */
const LAYERS: Readonly<Record<string, readonly string[]>> = {
  'src': ['base', 'wire', 'kernel', 'path', 'cluster', 'overlay', 'daemon', 'api'],
  'src/api': ['values', 'http', 'options', 'docker', 'server', 'cli'],
  'src/daemon': ['common', 'store', 'network', 'runtime', 'orchestrator', 'diagnostics', '.'],
  'src/daemon/network': ['directory host', 'endpoints', 'policy-tables', 'dataplane', '.', 'fqdn networks',
    'cluster-ports dns egress ingress kubernetes policy routed sealing', 'attachment lb restart', 'leases underlay',
    'exposure floating'],
}

const LOADS_DAEMON =
  /^src\/api\/(?:server\/(?:server|routes|serve|resume|stop-tasks)|kubernetes\/options|cli\/migrate\/node\/\w+)\.ts$/
/** Definitions that the daemon shares with its clients. */
const DAEMON_SHARES = ['diagnostics/counters/*', 'diagnostics/doctor/definitions.ts', 'diagnostics/doctor/findings.ts',
  'diagnostics/trace/labels.ts', 'runtime/tasks/exec-log.ts', 'runtime/tasks/exec-words.ts',
  'store/task-phase.ts'].map(path => `daemon/${path}`)
const BROWSER_SHARES = ['api/ui/changes.ts', 'api/ui/model.ts', 'daemon/diagnostics/counters/drops.ts',
  'daemon/diagnostics/trace/labels.ts']
/** The schemas of responses. Loading them costs memory and time. */
const VIEWS = /[/]view(?:s|-parts)\.ts$/

/** The relative import of `target`, which is below src/, in the file `path`. */
const specifier = (path: string, target: string): string =>
  relative(dirname(path), `src/${target}`).replace(/^(?!\.\.)/, './')

function* higherLayers(path: string): Generator<Pattern> {
  for (const [root, layers] of Object.entries(LAYERS)) {
    if (!path.startsWith(`${root}/`)) continue
    const directories = path.slice(root.length + 1).split('/').slice(0, -1)
    const own = directories[0] ?? '.'
    const rank = layers.findIndex(layer => layer.split(' ').includes(own))
    const higher = layers.slice(rank).flatMap(layer => layer.split(' ')).filter(name => name !== own)
    if (rank < 0 || higher.length === 0) continue
    const toRoot = `^${'\\.\\./'.repeat(directories.length) || '\\./'}`
    const names = higher.map(name => name === '.' ? '[^/]+$' : `${name}/`).join('|')
    yield { regex: `(${toRoot}|/${root.split('/').at(-1)}/)(${names})`,
      message: `Import only lower layers of ${root}.` }
  }
}

function* forbidden(path: string): Generator<Pattern> {
  const isIn = (directory: string): boolean => path.startsWith(`src/${directory}/`)
  yield { regex: '^\\..*(/[^.]*|\\.([cm]?jsx?|test|test-kit))$', message: 'A relative import ends in .ts.' }
  yield { regex: `^(\\.\\./){${path.split('/').length - 1}}.*(/|\\.ts$)`, message: 'It is outside of src.' }
  if (path !== 'src/base/fast-check.test-kit.ts') {
    yield { regex: '^fast-check$', message: 'Import base/fast-check.test-kit.ts, which sets a seed.' }
  }
  if (!isIn('kernel'))
    yield { regex: '^(cap|koffi|netlink|raw-socket)(/|$)', message: 'Native packages belong to kernel.' }
  if (isTest(path)) return

  yield* higherLayers(path)
  yield { regex: '\\.test(-kit)?\\.tsx?$', message: 'Tests and test kits are not in the packages.' }
  yield { regex: '^(node:)?https?$', allowTypeImports: true, message: 'It loads far more than api/node-http.ts.' }
  if (isIn('wire')) yield { regex: '^[^.]', allowImportNames: ['crc32'], message: WIRE_RULE }
  if (isIn('cluster')) yield { regex: '\\.\\./(kernel|path)/', message: 'cluster imports neither kernel nor path.' }
  if (isIn('overlay')) yield { regex: '/cluster/services/', message: 'overlay knows nothing of services and tasks.' }
  if (!isIn('kernel')) yield { regex: '/kernel/syscalls\\.ts$', message: 'Only kernel makes system calls.' }
  if (!isIn('api/ui/page')) yield { regex: '(\\.|/ui)/page/', message: 'Only the browser runs the web UI.' }
  if (!VIEWS.test(path) && !isIn('api/openapi')) {
    yield { regex: VIEWS.source, allowTypeImports: true, message: 'Import views only for their types.' }
  }
  // In oxlint, a glob with "!" also cancels the other groups and all later patterns. So there is one group, at the end.
  const group = groupWithExceptions(path)
  if (group !== null) yield group
}

function groupWithExceptions(path: string): Pattern | null {
  const deny = (target: string): string => specifier(path, target)
  const allow = (target: string): string => `!${specifier(path, target)}`
  if (path.startsWith('src/wire/')) {
    return { group: [deny('**'), allow('base/assert.ts')], message: WIRE_RULE }
  }
  if (path.startsWith('src/path/')) {
    const group = [deny('kernel/**'), allow('kernel/io/{port,ring,shared-file}.ts')]
    return { group, message: 'Of kernel, path imports only port.ts, ring.ts and shared-file.ts.' }
  }
  if (path.startsWith('src/api/ui/page/')) {
    const group = ['**', '!{preact,@dagrejs/dagre}{,/**}', '!./**', '!../**', deny('api/ui/**'),
      ...BROWSER_SHARES.map(allow)]
    return { group, allowTypeImports: true, message: 'The web UI runs in a browser.' }
  }
  if (path.startsWith('src/api/') && !LOADS_DAEMON.test(path)) {
    const group = [deny('daemon/**'), ...DAEMON_SHARES.map(allow), '!**/view{s,-parts}.ts']
    return { group, allowTypeImports: true, message: 'Only the API server loads the daemon.' }
  }
  if (DAEMON_SHARES.some(shared => path.startsWith(`src/${shared.replace('*', '')}`))) {
    const group = ['./**', '../**', allow('**'), ...DAEMON_SHARES.map(allow)]
    return { group, allowTypeImports: true, message: 'Clients load this file, so it loads no more of the daemon.' }
  }
  return null
}

/** An override replaces the options of earlier ones, so each file is in exactly one, which has all its patterns. */
export function layerOverrides(): OxlintOverride[] {
  const sources = filesIn(`${ROOT}/src`).filter(path => /\.tsx?$/.test(path))
  return [...Map.groupBy(sources, path => JSON.stringify([...forbidden(path)])).values()]
    .map(files => ({ files, rules: { 'no-restricted-imports': ['error', { patterns: [...forbidden(files[0]!)] }] } }))
}
