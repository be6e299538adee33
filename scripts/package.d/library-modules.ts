// Compiles the library, and each thread that it starts, into ES modules in one directory. They include the JavaScript of
// the dependencies, which would otherwise add their commands, install scripts and types to the user's project.
import { basename, join } from 'node:path'
import { build } from 'esbuild'
import { writeNotices } from './bundle/notices.ts'
import { adaptSources, type Form, LAUNCHED } from './bundle/sources.ts'

/** For the CommonJS dependencies. netlink loads its addon from ../prebuilds/. */
const BANNER = "import { createRequire as __createRequire } from 'node:module'; "
  + 'const require = __createRequire(import.meta.url), __dirname = import.meta.dirname;'
const MISSING_ADDON = '`the overlay requires the optional package @koromix/koffi-linux-${process.arch}, which is not '
  + 'installed; run "npm install --include=optional" on this machine`'

/** `installed`: the package depends on koffi and netlink. `included`: it has only their addons. */
type NativePackages = 'installed' | 'included'

function libraryForm(src: string, native: NativePackages): Form {
  return {
    pathOfEntryPoint: path => `./${basename(path)}.js`,
    urlOf: () => 'import.meta.url',
    patches: native === 'installed' ? LAUNCHED.patches : {
      'koffi/src/koffi/index.js': text =>
        text.replace(
          /new Error\("Cannot find the native Koffi module[^]*/,
          rest => `${rest.replace(/^.*/, () => `new AbsentError(${MISSING_ADDON});`)}
            import { AbsentError } from ${JSON.stringify(join(src, 'base/errors.ts'))}`,
        ),
    },
  }
}

/** @param root the directory with src/ and node_modules/ @param main relative to src/ */
export async function writeLibraryModules(root: string, main: string, dist: string,
  native: NativePackages): Promise<void> {
  const src = join(root, 'src')
  const entryPoints = new Set([main])
  const inputs: string[] = []
  // Separate builds, so that no thread loads code that only another one uses.
  for (const entryPoint of entryPoints) {
    const first = [...entryPoints].find(other => basename(other) === basename(entryPoint))
    if (first !== entryPoint) throw new Error(`src/${entryPoint} and src/${first} would become one file; rename one`)
    const { metafile } = await build({
      absWorkingDir: root,
      entryPoints: [`src/${entryPoint}`],
      outdir: dist,
      bundle: true,
      external: native === 'installed' ? ['koffi'] : [],
      // The entry point must load on an old Node.js, to report that. It then imports the rest.
      splitting: true,
      format: 'esm',
      platform: 'node',
      target: 'node26',
      banner: { js: BANNER },
      legalComments: 'none',
      preserveSymlinks: true,
      metafile: true,
      logLevel: 'silent',
      plugins: [adaptSources(src, libraryForm(src, native), file => entryPoints.add(file))],
    })
    inputs.push(...Object.keys(metafile.inputs))
  }
  writeNotices(root, inputs, dist)
}
