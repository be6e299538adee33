// `npm-package.ts DIRECTORY` turns a directory with dist/ into an npm package: it writes package.json and includes the
// two native packages, already compiled. So an installation needs neither a compiler nor an install script. They also
// get the headers that they compile with, because the override in this package.json applies only to this tree.
import { copyFileSync, existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

type Manifest = Record<string, unknown> & { dependencies?: Record<string, string> }

const ROOT = join(import.meta.dirname, '..', '..')
const MODULES = join(ROOT, 'node_modules')
const HEADERS = 'nan'
/** The native packages, each with its compiled addon. */
const NATIVE = { 'cap': 'build/Release/cap.node', 'raw-socket': 'build/Release/raw.node' }
/** The files of a native package that are needed to run it, or to compile it on another machine. */
const KEPT = /^(?:(?:lib|src)\/[^/]+|[^/]+\.(?:js|h|gyp)|licen[cs]e[^/]*)$/i
/** The fields copied from package.json; the others are only for development. */
const FIELDS = ['name', 'version', 'description', 'license', 'private', 'type', 'exports', 'bin',
  'engines', 'dependencies', 'optionalDependencies']

const target = process.argv[2]
if (target === undefined) throw new Error('usage: npm-package.ts DIRECTORY')
const own = manifestOf(ROOT)
const compiled = Object.entries(NATIVE)
  .filter(([name, addon]) => existsSync(join(MODULES, name, addon)))
for (const [name, addon] of compiled) putNative(name, addon)
if (compiled.length > 0) put(HEADERS, manifestOf(join(MODULES, HEADERS)))
write(target, {
  ...Object.fromEntries(FIELDS.map(field => [field, own[field]])),
  exports: {
    ...own['exports'] as object,
    // In the checkout this names the source, so that the example runs there without a build.
    './overlay': { types: './dist/overlay/overlay.d.ts', default: './dist/overlay/overlay.js' },
  },
  os: ['linux'],
  man: globSync('man/*/*', { cwd: target }).sort(),
  bundleDependencies: compiled.map(([name]) => name),
})
for (const name of Object.keys(NATIVE)) {
  if (compiled.every(([other]) => other !== name)) console.log(name)
}

function manifestOf(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest
}

function write(folder: string, manifest: Manifest): void {
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
}

/** The addon is compiled during installation only on another architecture. */
function putNative(name: string, addon: string): void {
  const headers = manifestOf(join(MODULES, HEADERS))['version'] as string
  const isThere = `process.exit(process.arch === '${process.arch}' ? 0 : 1)`
  put(name, {
    ...manifestOf(join(MODULES, name)),
    dependencies: { [HEADERS]: headers },
    scripts: { install: `node -e "${isThere}" || node-gyp rebuild` },
  })
  copy(name, addon)
}

function put(name: string, manifest: Manifest): void {
  const { devDependencies: _, ...rest } = manifest
  write(join(target!, 'node_modules', name), rest)
  for (const file of globSync('**/*', { cwd: join(MODULES, name) })) {
    if (KEPT.test(file)) copy(name, file)
  }
}

function copy(name: string, file: string): void {
  const to = join(target!, 'node_modules', name, file)
  mkdirSync(dirname(to), { recursive: true })
  copyFileSync(join(MODULES, name, file), to)
}
