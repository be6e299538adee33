// Compiles src/ for a package: javascript.ts DIRECTORY [CACHE]. The command runs from bundles, with its compile cache
// in CACHE (default: DIRECTORY/.cache). Programs import single modules, such as the client; these only have their types
// blanked out, which preserves line numbers.
import {
  copyFileSync, existsSync, globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync,
} from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import { bundlePage } from '../../src/api/ui/assets.ts'
import { writeBundles } from './bundle/build.ts'
import { writeLibraryModules } from './library-modules.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const SRC = join(ROOT, 'src')
/**
 * Files for tests, contributors, the type checker and docs/openapi.json, and the sources of the WebAssembly bytes and of
 * the page's script.
 */
const LEFT_OUT = new RegExp('\\.test(?:-kit)?\\.(?:ts|py)$|\\.d\\.ts$|\\.(?:md|wat)$|^api/openapi/|^api/ui/page/.*(?:tsx?|json)$|'
  + '^tsconfig\\.json$|^daemon/(?:\\w+/)*view(?:s|-parts)\\.ts$|(?:^|/)(?:simulation/|vectors[/.])')
/** Beside the JavaScript of a tree are the packages that were made of it. */
const PACKAGES = 'packages'
/** A module of ours, as imports and `new URL()` name it. */
const MODULE = /(['"])(\.\.?\/[^'"\n]*)\.ts\1/g

const [target, cache = '.cache'] = process.argv.slice(2)
if (target === undefined) throw new Error('usage: javascript.ts DIRECTORY [CACHE]')
mkdirSync(target, { recursive: true })
for (const name of readdirSync(target)) {
  if (name !== PACKAGES) rmSync(join(target, name), { recursive: true, force: true })
}
const files = globSync('**/*.*', { cwd: SRC }).filter(file => !LEFT_OUT.test(file)).sort()
for (const file of files) {
  mkdirSync(dirname(join(target, file)), { recursive: true })
  if (file.endsWith('.ts')) translate(file)
  else copyFileSync(join(SRC, file), join(target, file))
}
writeFileSync(join(target, 'api/ui/page/page.js'), await bundlePage())
// The library's threads share no object with the program, and need less memory as one module each.
await writeLibraryModules(ROOT, 'overlay/library/control-thread.ts', resolve(target, 'overlay/library'), 'installed')
const entryPoints = await writeBundles({ root: ROOT, main: 'api/cli/main.ts', dist: resolve(target), cache })
console.log(`${files.length} files and ${entryPoints.length} entry points in ${target}`)

/** @throws Error when a module that it names is not among the files */
function translate(file: string): void {
  const text = stripTypeScriptTypes(readFileSync(join(SRC, file), 'utf8'))
  const script = text.replace(MODULE, (_, quote: string, path: string) => {
    const named = join(dirname(file), `${path}.ts`)
    if (existsSync(join(SRC, named)) && !LEFT_OUT.test(named)) return `${quote}${path}.js${quote}`
    throw new Error(`src/${file} names ${path}.ts, which is not packaged`)
  })
  writeFileSync(join(target!, file.replace(/\.ts$/, '.js')), script)
}
