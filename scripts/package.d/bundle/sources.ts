// The changes that sources need in a bundle, as an esbuild plugin. None of them moves a line.
import { readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import type { Plugin } from 'esbuild'

/** A module that is named other than in an import is the entry point of a thread or process. */
const ENTRY_POINT = /(?<!\b(?:from|import)\s*\(?\s*)(['"])(\.\.?\/[^'"\n]*)\.ts\1/g
const ERROR_CLASS = /\bclass (\w+) extends \w*Error \{/g
const DEFERRED_ZOD = join(import.meta.dirname, 'deferred-zod.ts')

/** The edits of other packages, by the end of the path. */
type Patches = Readonly<Record<string, (text: string) => string>>

/** The edits that depend on how the output is loaded. */
export type Form = Readonly<{
  /** The text that replaces `path`, which names an entry point without its extension. */
  pathOfEntryPoint: (path: string) => string
  /** The expression that replaces import.meta.url in a file of src/. */
  urlOf: (file: string) => string
  patches: Patches
}>

/** For launcher.ts. */
export const LAUNCHED: Form = {
  pathOfEntryPoint: path => `${path}.cjs`,
  urlOf: file => `(__dist + '${file.replace(/ts$/, 'js')}')`,
  patches: {
    'netlink/dist/raw.js': text =>
      text.replace('__dirname', "require('node:path').dirname(require.resolve('netlink'))"),
  },
}

const PATCHES: Patches = {
  // Messages in sixty languages, and codecs for Wi-Fi and WireGuard, which would be loaded at every start.
  'zod/v4/locales/index.js': () => "export { default as en } from './en.js'",
  'netlink/dist/index.js': text => text.replace(/require\("\.\/(?:nl80211|wg)\/\w+"\)/g, '{}'),
}

/** @param onEntryPoint is given each entry point that a source names, relative to `src` */
export function adaptSources(src: string, form: Form, onEntryPoint: (file: string) => void): Plugin {
  const adaptOwn = (file: string, text: string): string => text
    .replace(ENTRY_POINT, (_, quote: string, path: string) => {
      onEntryPoint(join(dirname(file), `${path}.ts`))
      return `${quote}${form.pathOfEntryPoint(path)}${quote}`
    })
    .replace(/createRequire\(import\.meta\.url\)(?=\(')/g, 'require')
    .replaceAll('import.meta.url', () => form.urlOf(file))
    // esbuild removes the unused parts of a namespace only in this form.
    .replace("import { z } from 'zod'", `import * as z from ${JSON.stringify(DEFERRED_ZOD)}`)
    // esbuild may rename a class, and errors show their name.
    .replace(ERROR_CLASS, "$& static { Object.defineProperty(this, 'name', { value: '$1' }) }")
    // A bundle resolves no modules of its own.
    .replace('export function resolveOwnModulesAtOnce(): void {', '$& return;')
  return {
    name: 'sources',
    setup(build) {
      build.onLoad({ filter: /\.(?:ts|m?js)$/ }, ({ path }) => {
        if (path === DEFERRED_ZOD) return undefined
        const text = readFileSync(path, 'utf8')
        if (path.startsWith(`${src}/`)) {
          if (/^export (?:let|var) /m.test(text)) throw new Error(`${path} exports a variable; export a function`)
          return { contents: adaptOwn(relative(src, path), text), loader: 'ts' }
        }
        const patch = { ...PATCHES, ...form.patches }[path.split('/node_modules/').at(-1)!]
        if (patch?.(text) === text) throw new Error(`${path} has changed; update its patch in scripts/package.d/`)
        // Stack traces name the installed file, and not the source of the package's own source map.
        return { contents: (patch?.(text) ?? text).replace(/^\/\/# sourceMappingURL=.*/m, '') }
      })
    },
  }
}
