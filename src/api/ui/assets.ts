// The static files of the web UI. A package contains the built script; in a working tree it is built when the UI is
// served, so that it is never older than its source.
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { AbsentError } from '../../base/errors.ts'

export type Asset = Readonly<{ type: string; octets: Buffer }>

const FOLDER = new URL('page/', import.meta.url)
const SCRIPT = 'page.js'
const TYPES: Readonly<Record<string, string>> = {
  'index.html': 'text/html; charset=utf-8',
  'page.css': 'text/css; charset=utf-8',
  'map/map.css': 'text/css; charset=utf-8',
  'icon.svg': 'image/svg+xml',
}
/** The native binary, because npm's wrapper in .bin would run with whichever Node is on the PATH. */
const BUNDLER = fileURLToPath(
  new URL(`../../../node_modules/@esbuild/linux-${process.arch}/bin/esbuild`, import.meta.url))
/** The script contains these, and starts with their licenses. */
const LIBRARIES = ['preact', '@dagrejs/dagre', '@dagrejs/graphlib']
const BUNDLER_TIMEOUT_MS = 30_000
const SCRIPT_OCTETS_MAX = 8 << 20

/**
 * The files by URL path; "/" is index.html.
 * @throws AbsentError if a working tree lacks the build tools
 */
export async function readAssets(): Promise<ReadonlyMap<string, Asset>> {
  const files = Object.entries(TYPES).map(async ([name, type]) => {
    const path = name === 'index.html' ? '/' : `/${name}`
    return [path, { type, octets: await readFile(new URL(name, FOLDER)) }] as const
  })
  const isTree = import.meta.url.endsWith('.ts')
  const script = isTree ? bundlePage() : readFile(new URL(SCRIPT, FOLDER))
  return new Map([...await Promise.all(files),
    [`/${SCRIPT}`, { type: 'text/javascript; charset=utf-8', octets: await script }]])
}

let bundled: Promise<Buffer> | undefined

/** The web UI's script with all its imports, built once. */
export function bundlePage(): Promise<Buffer> {
  return bundled ??= bundle()
}

async function bundle(): Promise<Buffer> {
  try {
    const licenses = await Promise.all(LIBRARIES.map(async name => {
      const text = await readFile(new URL(`../../../node_modules/${name}/LICENSE`, import.meta.url), 'utf8')
      return `/* ${name}: ${text.trim()} */`
    }))
    const { stdout } = await promisify(execFile)(BUNDLER, ['main.tsx', '--bundle', '--minify',
      '--format=esm', '--target=es2022', '--jsx=automatic', '--jsx-import-source=preact', '--charset=utf8',
      `--banner:js=${licenses.join('\n')}`, '--legal-comments=none', '--log-level=warning'],
    { cwd: fileURLToPath(FOLDER), encoding: 'buffer', maxBuffer: SCRIPT_OCTETS_MAX, timeout: BUNDLER_TIMEOUT_MS })
    return stdout
  } catch (error) {
    // The message of a failed command repeats its arguments, which hold the licenses.
    const why = String((error as { stderr?: Buffer }).stderr ?? '').trim() || (error as Error).message.trim()
    throw new AbsentError(`cannot build the web UI: ${why}; run scripts/setup to install the build tools`, {}, error)
  }
}
