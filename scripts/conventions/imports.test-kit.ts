// The house rules for imports: which room may import which, and that none of them close a circle.
import { posix } from 'node:path'
import { isMark, isWord, type Token, tokensOf } from './tokens.test-kit.ts'

const ROOMS = ['base', 'wire', 'kernel', 'path', 'cluster', 'daemon', 'api']
const NATIVE_PACKAGES = ['cap', 'koffi', 'netlink', 'raw-socket']
const SEEDED_FAST_CHECK = 'base/fast-check.test-kit.ts'
const PATH_SEES_OF_KERNEL = ['kernel/io/port.ts', 'kernel/io/ring.ts', 'kernel/io/shared-file.ts']
const API_SEES_DAEMON = ['api/server/server.ts', 'api/server/routes.ts', 'api/server/serve.ts', 'api/server/resume.ts',
  'api/server/stop-tasks.ts', 'api/kubernetes/options.ts']
/** Definitions that the daemon shares with its clients. They load nothing else of the daemon. */
const DAEMON_SHARES =
  /^daemon\/(?:diagnostics\/(?:counters\/\w+|doctor\/definitions|doctor\/findings|trace\/labels)|runtime\/tasks\/exec-words|store\/task-phase)\.ts$/
/** Shapes of answers: a running daemon needs their types only, and they cost memory and time. */
const VIEWS = /^daemon\/(?:\w+\/)*view(?:s|-parts)\.ts$/

/** It runs in a browser, with what it shares with its server. */
const PAGE = 'api/ui/page/'
const PAGE_SHARES = ['api/ui/changes.ts', 'api/ui/model.ts', 'daemon/diagnostics/counters/drops.ts',
  'daemon/diagnostics/trace/labels.ts']
const PAGE_PACKAGES = /^(?:preact|@dagrejs\/dagre)(?:\/|$)/

/** `path` is relative to src/, with slashes. */
export type Source = Readonly<{ path: string; text: string }>
export type Rule = (source: Source) => string[]

// ---- imports ----

type Import = Readonly<{ target: string; typeOnly: boolean; line: number }>

/** Every `import`, `export … from`, `import()` and `require()` with a literal name. */
function importsOf(text: string): Import[] {
  const tokens = tokensOf(text)
  const imports: Import[] = []
  for (const [i, token] of tokens.entries()) {
    if (token.kind !== 'word' || isMark(tokens[i - 1], '.')) continue
    const name = ['import', 'require'].includes(token.text) && isMark(tokens[i + 1], '(')
      ? tokens[i + 2]
      : token.text === 'import' || token.text === 'export' ? nameAfterFrom(tokens, i) : undefined
    if (name?.kind !== 'string') continue
    const after = tokens[i + 2]
    const typeOnly = isWord(tokens[i + 1], 'type') && !isWord(after, 'from') && !isMark(after, ',')
    imports.push({ target: name.text.slice(1, -1), typeOnly, line: token.line })
  }
  return imports
}

function nameAfterFrom(tokens: readonly Token[], start: number): Token | undefined {
  if (tokens[start + 1]?.kind === 'string') return tokens[start + 1]
  for (let i = start + 1; i < tokens.length; i += 1) {
    const token = tokens[i]!
    if (token.text === 'from' && tokens[i + 1]?.kind === 'string') return tokens[i + 1]
    const belongs = token.kind === 'word' ? !['import', 'export', 'const'].includes(token.text)
      : ['{', '}', ',', '*'].includes(token.text)
    if (!belongs) return undefined
  }
  return undefined
}

export function isTest(path: string): boolean {
  return /\.test(?:-kit)?\.tsx?$/.test(path)
}

export function roomOf(path: string): string {
  return path.includes('/') ? path.slice(0, path.indexOf('/')) : ''
}

export function importFaults({ path, text }: Source): string[] {
  return importsOf(text).flatMap(found => {
    const isRelative = found.target.startsWith('.')
    const target = isRelative
      ? posix.normalize(posix.join(posix.dirname(path), found.target)) : found.target
    const why = (isRelative ? relativeFault(found.target, target)
      : packageFault(path, target) ?? httpFault(path, found))
      ?? (isTest(path) ? undefined : testCodeFault(target) ?? roomFault(path, target, isRelative, found.typeOnly))
    return why === undefined ? [] : [`${path}:${found.line}: imports ${found.target}: ${why}`]
  })
}

/** For the files of native-tests/. Benchmarks use the harness of the tests, so the reverse would be a cycle. */
export function benchImportFaults({ path, text }: Source): string[] {
  return importsOf(text)
    .filter(({ target }) => target.startsWith('.') && posix.join(posix.dirname(path), target).startsWith('../bench/'))
    .map(({ line, target }) => `${path}:${line}: imports ${target}: tests import nothing from bench/`)
}

function testCodeFault(target: string): string | undefined {
  return isTest(target) ? 'tests and test kits are not in the packages' : undefined
}

function relativeFault(written: string, target: string): string | undefined {
  if (!/\.(?:tsx?|json)$/.test(written)) return 'a relative import ends in .ts'
  if (target.startsWith('..') && target !== '../package.json') return 'that is outside of src'
  return undefined
}

function packageFault(path: string, name: string): string | undefined {
  if (name === 'fast-check' && path !== SEEDED_FAST_CHECK) return `import ${SEEDED_FAST_CHECK}, which sets a seed`
  const isNative = NATIVE_PACKAGES.some(native => name === native || name.startsWith(`${native}/`))
  return isNative && roomOf(path) !== 'kernel' ? 'native packages belong to kernel' : undefined
}

function httpFault(path: string, { target, typeOnly }: Import): string | undefined {
  const isLoaded = /^(?:node:)?https?$/.test(target) && !typeOnly
  return isLoaded && !isTest(path) ? 'it loads far more: api/node-http.ts has it' : undefined
}

function roomFault(
  path: string, target: string, isRelative: boolean, typeOnly: boolean,
): string | undefined {
  const own = roomOf(path)
  const other = isRelative ? roomOf(target) : ''
  if (own === 'wire' && other !== 'wire' && target !== 'base/assert.ts') {
    return 'wire imports nothing but base/assert'
  }
  if (path.startsWith(PAGE) && !typeOnly && !(isRelative ? target.startsWith(PAGE) || PAGE_SHARES.includes(target)
    : PAGE_PACKAGES.test(target))) return 'the page runs in a browser: there is neither Node nor the daemon'
  if (!path.startsWith(PAGE) && target.startsWith(PAGE)) return 'only the browser runs the page'
  if (!isRelative) return undefined
  if (ROOMS.indexOf(other) > ROOMS.indexOf(own)) return `${own} stands left of ${other}`
  if (own === 'path' && other === 'kernel' && !PATH_SEES_OF_KERNEL.includes(target)) {
    return 'path sees of kernel only port.ts and ring.ts, and shared-file.ts'
  }
  if (own === 'cluster' && ['kernel', 'path'].includes(other)) {
    return 'cluster knows neither kernel nor path'
  }
  if (VIEWS.test(target) && !typeOnly) {
    return VIEWS.test(path) || path.startsWith('api/openapi/') ? undefined
      : 'views are imported for their types: only api/openapi loads them'
  }
  if (DAEMON_SHARES.test(target)) return undefined
  if (DAEMON_SHARES.test(path) && other === 'daemon' && !typeOnly) return 'clients load this file'
  if (own === 'api' && other === 'daemon' && !typeOnly && !API_SEES_DAEMON.includes(path)) {
    return `in api only ${API_SEES_DAEMON.join(', ').replace(/api\/(?:server\/)?/g, '')} know the daemon`
  }
  return target === 'kernel/syscalls.ts' && own !== 'kernel'
    ? 'system calls are made in kernel alone' : undefined
}

/**
 * Imports that lead back to where they began, types among them: whoever reads one such file has to
 * read them all. Each circle is named once, by its files in the order of the imports.
 */
export function importCircles(sources: readonly Source[]): string[] {
  const imports = new Map(sources.filter(({ path }) => !isTest(path)).map(({ path, text }) =>
    [path, importsOf(text).filter(({ target }) => target.startsWith('.'))
      .map(({ target }) => posix.join(posix.dirname(path), target))]))
  const circles: string[] = []
  const done = new Set<string>()
  const way: string[] = []
  const follow = (path: string): void => {
    const begin = way.indexOf(path)
    if (begin >= 0) circles.push([...way.slice(begin), path].join(' -> '))
    if (begin >= 0 || done.has(path)) return
    way.push(path)
    for (const target of imports.get(path) ?? []) follow(target)
    way.pop()
    done.add(path)
  }
  for (const path of imports.keys()) follow(path)
  return circles
}
