// Bundles a program, and each thread and process that it starts. An entry point NAME.ts becomes NAME.bundle and its
// launcher, NAME.cjs. A bundle is split into chunks at every import(), so it loads no more code than the source does.
import { mkdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { crc32 } from 'node:zlib'
import { build, type BuildOptions, type Metafile, type OutputFile, transformSync } from 'esbuild'
import { toChunkFunction } from './chunk-function.ts'
import { type Chunk, type Extent, type Index, INDEX_OFFSET } from './format.ts'
import { writeNotices } from './notices.ts'
import { encodeLines } from './source-lines.ts'
import { decodeMappings } from './source-map.ts'
import { adaptSources, LAUNCHED } from './sources.ts'

/** Loaded from node_modules: koffi finds its addon by its own path, and few daemons log to a terminal. */
const EXTERNAL = ['koffi', 'pino-pretty']
/** Node prints the line of an uncaught exception, and source-lines.ts limits the columns. */
const LINE_LENGTH = 200
const COMMON = { bundle: true, platform: 'node', target: 'node26', logLevel: 'silent' } satisfies BuildOptions

type SourceMap = Readonly<{ mappings: string; sources: readonly string[] }>

export type BundleOptions = Readonly<{
  /** The directory with src/ and node_modules/. */
  root: string
  /** Relative to src/. */
  main: string
  dist: string
  /** The directory of the compile cache at run time: absolute, or relative to `dist`. */
  cache: string
}>

/** @returns the entry points */
export async function writeBundles({ cache, dist, main, root }: BundleOptions): Promise<string[]> {
  const entryPoints = new Set([main])
  const inputs = new Set<string>()
  for (const entryPoint of entryPoints) {
    const { metafile, outputFiles } = await build({
      ...COMMON, absWorkingDir: root, entryPoints: [`src/${entryPoint}`], external: EXTERNAL, format: 'esm',
      splitting: true, minifySyntax: true, legalComments: 'none', conditions: [], preserveSymlinks: true,
      banner: { js: '//' }, sourcemap: 'external', sourcesContent: false, outdir: '.', write: false, metafile: true,
      plugins: [adaptSources(join(root, 'src'), LAUNCHED, file => entryPoints.add(file))],
    })
    const name = entryPoint.replace(/\.ts$/, '')
    const path = join(dist, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(`${path}.bundle`, pack(`src/${entryPoint}`, metafile, outputFiles))
    const settings = { dist: relative(dirname(path), dist), cache, name: name.replaceAll('/', '.') }
    await build({ ...COMMON, absWorkingDir: import.meta.dirname, entryPoints: ['launcher.ts'], format: 'cjs',
      outfile: `${path}.cjs`, define: { BUILD: JSON.stringify(settings) } })
    for (const input of Object.keys(metafile.inputs)) inputs.add(input)
  }
  writeNotices(root, [...inputs], dist)
  return [...entryPoints]
}

function pack(entryPoint: string, { outputs }: Metafile, files: readonly OutputFile[]): Buffer {
  const texts = new Map(files.map(({ path, text }) => [basename(path), text]))
  const modules = Object.keys(outputs).filter(file => file.endsWith('.js'))
  const sources = [...new Set(modules.flatMap(file => Object.keys(outputs[file]!.inputs)))]
  const parts: Buffer[] = []
  let length = 0
  const add = (part: Buffer): Extent => {
    parts.push(part)
    length += part.length
    return [length - part.length, part.length]
  }
  // Chunks are numbered, so that a new version replaces the cache files of the old one.
  const chunks = modules.map((file): Chunk => {
    const imports = new Map(outputs[file]!.imports.map(({ external, path }) =>
      external ? [path, path] : [`./${path}`, String(modules.indexOf(path))]))
    const { code, map } = removeWhitespace(toChunkFunction(texts.get(file)!, imports), texts.get(`${file}.map`)!)
    const mappings = decodeMappings(map.mappings, map.sources.map(source => sources.indexOf(source)))
      .filter(({ source }) => source >= 0) // a chunk that only imports has no source
    return { code: add(code), checksum: crc32(code), lines: add(encodeLines(mappings)) }
  })
  const index = Buffer.from(JSON.stringify({
    entry: String(modules.findIndex(file => outputs[file]!.entryPoint === entryPoint)),
    chunks: Object.fromEntries(chunks.entries()),
    sources: add(Buffer.from(sources.join('\n'))),
  } satisfies Index))
  const header = Buffer.alloc(INDEX_OFFSET)
  header.writeUInt32LE(index.length)
  return Buffer.concat([header, index, ...parts])
}

/** V8 keeps the text of each loaded chunk in memory. Names are not shortened, because stack traces show them. */
function removeWhitespace(text: string, sourceMap: string): Readonly<{ code: Buffer; map: SourceMap }> {
  const { code, map } = transformSync(`${text}\n//# sourceMappingURL=data:application/json;base64,${
    Buffer.from(sourceMap).toString('base64')}`, {
    target: COMMON.target, minifyWhitespace: true, lineLimit: LINE_LENGTH, sourcemap: 'external', sourcesContent: false,
  })
  return { code: Buffer.from(code), map: JSON.parse(map) as SourceMap }
}
