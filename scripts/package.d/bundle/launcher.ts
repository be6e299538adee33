// Packaged as NAME.cjs for each entry point: runs the NAME.bundle beside it. The bundle stays open, so a process reads
// later chunks and line tables from the version that it started with, even after its package has been replaced.
import { fstatSync, openSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Script } from 'node:vm'
import { crc32 } from 'node:zlib'
import { HAS_CHANGED_V8_FLAGS } from '../../../src/base/changed-flags.ts'
import { CodeCache } from './code-cache.ts'
import { type ChunkFunction, type Extent, type Index, INDEX_OFFSET } from './format.ts'
import { freeReadBuffer, readAt } from './read.ts'
import { findLine } from './source-lines.ts'

/** Defined by build.ts: dist/ relative to this file, the cache relative to dist/, and the prefix of its files. */
declare const BUILD: Readonly<{ dist: string; cache: string; name: string }>

const path = __filename.replace(/cjs$/, 'bundle')
const fd = openSync(path, 'r')
const partsOffset = INDEX_OFFSET + readAt(fd, 0, INDEX_OFFSET).readUInt32LE()
const index = JSON.parse(readAt(fd, INDEX_OFFSET, partsOffset - INDEX_OFFSET).toString()) as Index
const dist = resolve(__dirname, BUILD.dist)
const distUrl = pathToFileURL(`${dist}/`).href
const cache = process.env['NODE_DISABLE_COMPILE_CACHE'] ? null : new CodeCache(resolve(dist, BUILD.cache))
const loaded = new Map<string, Promise<unknown>>()
/** The chunks whose cached bytecode is missing or not final. */
const unsaved = new Map<string, { script: Script; isCached: boolean }>()

function readPart([offset, length]: Extent): Buffer {
  return readAt(fd, partsOffset + offset, length)
}

async function evaluate(name: string): Promise<unknown> {
  const chunk = index.chunks[name]
  if (chunk === undefined) {
    // The program calls flushCompileCache() when it has started.
    return name === 'node:module' ? { __proto__: require(name), flushCompileCache: () => save(true) } : require(name)
  }
  const code = readPart(chunk.code)
  if (crc32(code) !== chunk.checksum) throw new Error(`${path} is damaged; reinstall tapmesh`)
  const text = code.toString()
  const cached = cache?.read(`${BUILD.name}.${name}`, chunk.checksum)
  const script = new Script(text, { filename: `bundle:${name}`, cachedData: cached?.bytecode })
  const isCached = script.cachedDataRejected === false
  if (!isCached || !cached!.isFinal) unsaved.set(name, { script, isCached })
  return (script.runInThisContext() as ChunkFunction)(load, require, distUrl)
}

function load(name: string): Promise<unknown> {
  if (!loaded.has(name)) loaded.set(name, evaluate(name))
  return loaded.get(name)!
}

function save(isFinal: boolean): void {
  if (isFinal) freeReadBuffer()
  // Files of root in another user's package would keep that user from removing it.
  if (unsaved.size === 0 || fstatSync(fd).uid !== process.geteuid!()) return
  if (process.getBuiltinModule('node:worker_threads').getEnvironmentData(HAS_CHANGED_V8_FLAGS) === true) return
  for (const [name, { isCached, script }] of unsaved) {
    if (isCached && !isFinal) continue
    cache?.write(`${BUILD.name}.${name}`, index.chunks[name]!.checksum, isFinal, () => script.createCachedData())
  }
  unsaved.clear()
}

function withSourceLines(stack: string): string {
  let sources: string[] | undefined
  return stack.replace(/bundle:(\d+):(\d+):(\d+)/g, (position, name: string, line: string, column: string) => {
    try {
      const found = findLine(readPart(index.chunks[name]!.lines), Number(line) - 1, Number(column) - 1)
      sources ??= readPart(index.sources).toString().split('\n')
      return found === null ? position : `${sources[found.source]}:${found.sourceLine + 1}`
    } catch {
      return position
    }
  })
}

// V8 calls it when the stack of an error is first read.
const formatStack = Error.prepareStackTrace
Error.prepareStackTrace = (error, frames) => withSourceLines(formatStack(error, frames) as string)
process.on('exit', () => save(false))
// As with a module, a failure is an uncaught exception and not an unhandled rejection.
load(index.entry).catch((error: unknown) => process.nextTick(() => {
  throw error
}))
