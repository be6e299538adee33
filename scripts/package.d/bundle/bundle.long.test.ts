// Bundles a small program, and the real one, and runs them.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync, chownSync, cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import test from 'ava'
import { HAS_CHANGED_V8_FLAGS } from '../../../src/base/changed-flags.ts'
import { writeBundles } from './build.ts'
import { CodeCache } from './code-cache.ts'

const ROOT = join(import.meta.dirname, '..', '..', '..')
const directory = mkdtempSync(join(tmpdir(), 'tapmesh-bundle-'))
const { NODE_DISABLE_COMPILE_CACHE: _, ...env } = process.env
const NOBODY = 65_534

const PROGRAM = {
  'src/main.ts': `import { flushCompileCache } from 'node:module'
    import { once } from 'node:events'
    import { Worker } from 'node:worker_threads'
    import { OwnError } from './errors.ts'
    const [, , mode] = process.argv
    if (mode === 'wait') await once(process.stdin.resume(), 'end', void console.error('waiting'))
    if (mode === 'worker') {
      new Worker(new URL('./deep/thread.ts', import.meta.url)).on('error', error => console.log(error.stack))
    } else if (mode !== 'early') {
      const { fail, version } = await import('./late.ts')
      if (mode === 'crash') fail()
      try { fail() } catch (error) { console.log(version, error instanceof OwnError, error.stack) }
    }
    if (mode === 'start') flushCompileCache()`,
  'src/errors.ts': `export class OwnError extends Error {
      static make = () => new OwnError()
      override name = this.constructor.name
    }`,
  'src/late.ts': `import { OwnError } from './errors.ts'
    import answer from 'dependency'
    type Unused = { a: 1 }
    export const version: string = 'one' + answer
    export function fail(): never {
      // A comment.

      throw new OwnError('late')
    }`,
  'src/deep/thread.ts': `// A comment.
    await Promise.resolve()
    throw new Error(import.meta.url.split('/').slice(-3).join('/'))`,
  'node_modules/dependency/index.js': 'module.exports = 42',
  'node_modules/dependency/package.json': '{ "name": "dependency", "version": "1.2.3", "license": "MIT" }',
  'node_modules/dependency/LICENSE': 'Terms of the dependency',
}
const OUTPUT = /^one42 true .*late\n +at fail \(src\/late\.ts:8\)\n +at (?:async )?src\/main\.ts:12\n/

test.after.always(() => rmSync(directory, { recursive: true, force: true }))

/** @returns the directory dist/ */
async function bundled(changes: Record<string, string> = {}): Promise<string> {
  const root = mkdtempSync(join(directory, 'program-'))
  for (const [file, content] of Object.entries({ ...PROGRAM, ...changes })) {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeFileSync(join(root, file), content)
  }
  await writeBundles({ root, main: 'main.ts', dist: join(root, 'dist'), cache: '.cache' })
  return join(root, 'dist')
}

const secondVersion = (): Promise<string> =>
  bundled({ 'src/late.ts': `\n${PROGRAM['src/late.ts'].replace("'one'", "'two'")}` })

function run(dist: string, ...words: string[]) {
  return spawnSync(process.execPath, [join(dist, 'main.cjs'), ...words], { encoding: 'utf8', env })
}

const cacheFiles = (dist: string): string[] => readdirSync(join(dist, '.cache')).map(name => join(dist, '.cache', name))

test('a stack trace names the source line: when logged, on a crash, and from a worker', async t => {
  const dist = await bundled()
  t.regex(run(dist).stdout, OUTPUT)
  t.regex(run(dist).stdout, OUTPUT, 'from the cache')
  const { status, stderr } = run(dist, 'crash')
  t.is(status, 1)
  t.regex(stderr, /\nOwnError: late\n +at fail \(src\/late\.ts:8\)\n/)
  t.regex(run(dist, 'worker').stdout, /^Error: dist\/deep\/thread\.js\n +at src\/deep\/thread\.ts:3\n/)
})

test('the licenses of bundled packages are included', async t => {
  t.regex(readFileSync(join(await bundled(), 'third-party-notices.txt'), 'utf8'),
    /dependency 1\.2\.3 \(MIT\).*\n\nTerms of the dependency/)
})

test('an exported variable is rejected', async t => {
  await t.throwsAsync(bundled({ 'src/errors.ts': 'export let OwnError = Error' }), { message: /exports a variable/ })
})

test('a chunk is not read before its import()', async t => {
  const dist = await bundled()
  const path = join(dist, 'main.bundle')
  writeFileSync(path, readFileSync(path, 'latin1').replace('"late"', '"LATE"'), 'latin1')
  t.like(run(dist, 'early'), { status: 0, stderr: '' })
  t.regex(run(dist).stderr, /main\.bundle is damaged; reinstall tapmesh/)
})

test('a process keeps its own chunks and lines when its package is replaced', async t => {
  const [dist, next] = await Promise.all([bundled(), secondVersion()])
  const child = spawn(process.execPath, [join(dist, 'main.cjs'), 'wait'], { env })
  await once(child.stderr, 'data')
  rmSync(dist, { recursive: true })
  cpSync(next, dist, { recursive: true })
  t.regex(run(dist).stdout, /^two42 .*\n.*late\.ts:9\)/)
  child.stdin.end()
  t.regex(await text(child.stdout), OUTPUT)
  t.regex(run(dist).stdout, /^two42 /, 'the old process has left stale bytecode')
})

test('the cache is written at exit, once more after a complete start, and then only read', async t => {
  const dist = await bundled()
  /** Marks the files by their mode, runs the program, and counts the files that it has replaced. */
  const written = (mode: string): number => {
    for (const file of cacheFiles(dist)) chmodSync(file, 0o400)
    t.regex(run(dist, mode).stdout, OUTPUT)
    return cacheFiles(dist).filter(file => statSync(file).mode & 0o200).length
  }
  run(dist)
  t.deepEqual(['command', 'start', 'start', 'command'].map(written), [0, 3, 0, 0])
})

test('a process that has changed a flag of V8 leaves the cache to the next start', async t => {
  const dist = await bundled({ 'src/errors.ts': `${PROGRAM['src/errors.ts']}
    import { setFlagsFromString } from 'node:v8'
    import { setEnvironmentData } from 'node:worker_threads'
    if (process.argv[2] === 'flag') {
      setEnvironmentData('${HAS_CHANGED_V8_FLAGS}', true)
      setFlagsFromString('--flush-baseline-code')
    }` })
  run(dist, 'start')
  const contents = () => cacheFiles(dist).map(file => readFileSync(file, 'base64'))
  const before = contents()
  t.regex(run(dist, 'flag').stdout, OUTPUT)
  t.deepEqual(contents(), before)
})

test('a damaged cache is replaced, and one that cannot be written is ignored', async t => {
  const dist = await bundled()
  run(dist)
  for (const file of cacheFiles(dist)) {
    writeFileSync(file, readFileSync(file, 'latin1').replaceAll('late', 'LATE'), 'latin1')
  }
  t.regex(run(dist).stdout, OUTPUT)
  t.false(cacheFiles(dist).some(file => readFileSync(file).includes('LATE')))
  rmSync(join(dist, '.cache'), { recursive: true })
  writeFileSync(join(dist, '.cache'), '')
  t.regex(run(dist, 'start').stdout, OUTPUT)
})

function filledCache(): { path: string; read: () => string | undefined } {
  const path = join(mkdtempSync(join(directory, 'cache-')), 'cache')
  new CodeCache(path).write('file', 1, true, () => Buffer.from('bytecode'))
  return { path, read: () => new CodeCache(path).read('file', 1)?.bytecode.toString() }
}

test('cache: a file is rejected after any flipped bit or truncation, and for other code', t => {
  const { path, read } = filledCache()
  t.is(read(), 'bytecode')
  t.is(new CodeCache(path).read('file', 2), undefined)
  const content = readFileSync(join(path, 'file'))
  for (let bit = 0; bit < 8 * content.length; bit += 1) {
    const flipped = content.map((byte, i) => i === bit >> 3 ? byte ^ (1 << bit % 8) : byte)
    for (const damaged of [flipped, content.subarray(0, bit >> 3)]) {
      writeFileSync(join(path, 'file'), damaged)
      t.is(read(), undefined)
    }
  }
})

test('cache: nothing that another user can write is used', t => {
  const changes = [(path: string) => chmodSync(path, 0o775), (path: string) => chmodSync(path, 0o757),
    ...process.geteuid!() === 0 ? [(path: string) => chownSync(path, NOBODY, NOBODY)] : []]
  for (const change of changes) {
    const [file, whole] = [filledCache(), filledCache()]
    change(join(file.path, 'file'))
    change(whole.path)
    t.deepEqual([file.read(), whole.read()], [undefined, undefined])
    new CodeCache(whole.path).write('other', 1, true, () => Buffer.alloc(1))
    t.deepEqual(readdirSync(whole.path), ['file'])
  }
  const { path } = filledCache()
  symlinkSync(path, `${path}.link`)
  t.is(new CodeCache(`${path}.link`).read('file', 1), undefined)
})

test('tapmesh: every thread has a bundle, and every chunk of the command loads', t => {
  const tree = join(directory, 'tree')
  const made = spawnSync(join(ROOT, 'scripts', 'package'), ['tree', '--out', tree], { encoding: 'utf8' })
  t.is(made.status, 0, made.stderr)
  const threads = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
    .filter(file => /-(?:thread|main)\.ts$/.test(file))
    .filter(file => !file.startsWith('overlay/library/')) // see library-modules.ts
  t.true(threads.length >= 3)
  for (const file of threads) t.true(statSync(join(tree, 'dist', file.replace(/ts$/, 'bundle'))).isFile())
  const launcher = join(tree, 'dist/api/cli/main.cjs')
  writeFileSync(launcher, 'for (const name in index.chunks) load(name)', { flag: 'a' })
  const { status, stderr, stdout } = spawnSync(join(tree, 'bin', 'tapmesh'), ['--version'], { encoding: 'utf8' })
  t.deepEqual([status, stderr], [0, ''])
  t.is(stdout, spawnSync(join(ROOT, 'bin', 'tapmesh'), ['--version'], { encoding: 'utf8' }).stdout)
  t.regex(stdout, /^tapmesh \d/)
})
