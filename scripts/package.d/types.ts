// `types.ts DIRECTORY MODULE...` writes the types of a package's exports, which are paths below src/. Of the compiler's
// declaration files, it keeps only those that their types refer to.
import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { writeTypesOut } from './plain-types.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const COMPILER = join(ROOT, 'node_modules', 'typescript', 'bin', 'tsc')
const COMPILER_TIMEOUT_MS = 300_000
/** A relative module path in a declaration. */
const MODULE = /(['"])(\.\.?\/[^'"\n]*)\.ts\1/g

const [target, ...entries] = process.argv.slice(2)
if (target === undefined || entries.length === 0) throw new Error('usage: types.ts DIRECTORY MODULE...')
const declared = mkdtempSync(join(tmpdir(), 'tapmesh-types-'))
try {
  declare(declared)
  const all = new Map(globSync('**/*.d.ts', { cwd: declared }).map(path =>
    [path.replace(/\.d\.ts$/, '.ts'), readFileSync(join(declared, path), 'utf8')]))
  await writeTypesOut(all, join(ROOT, 'src'))
  const files = new Set(entries)
  for (const file of files) {
    const path = join(target, file.replace(/\.ts$/, '.d.ts'))
    const text = all.get(file)!
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text.replace(MODULE, '$1$2.js$1'))
    for (const [, , module] of text.matchAll(MODULE)) files.add(join(dirname(file), `${module}.ts`))
  }
  console.log(`types in ${files.size} files in ${target}`)
} finally {
  rmSync(declared, { recursive: true, force: true })
}

/** @throws Error with the compiler's output */
function declare(outDir: string): void {
  const config = join(outDir, 'tsconfig.json')
  writeFileSync(config, JSON.stringify({
    extends: join(ROOT, 'tsconfig.json'),
    compilerOptions: {
      noEmit: false, declaration: true, emitDeclarationOnly: true, outDir, rootDir: join(ROOT, 'src'),
      typeRoots: [join(ROOT, 'node_modules', '@types')],
    },
    include: [],
    files: [...entries, 'wire/webassembly.d.ts'].map(file => join(ROOT, 'src', file)),
  }))
  execFileSync(process.execPath, [COMPILER, '--project', config],
    { stdio: ['ignore', 'inherit', 'inherit'], timeout: COMPILER_TIMEOUT_MS })
}
