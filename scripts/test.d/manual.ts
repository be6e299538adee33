// Hides the manual from the jobs of the release set that do not need it, so that their passes outlast its changes.
import { spawnSync } from 'node:child_process'
import { dirname, join } from 'node:path'
import type { Job } from './jobs.ts'
import { isIn, isNative } from './sets.ts'

type Read = (path: string) => string

/** Whole directories, besides the Markdown files. The figures of the manual come from bench/results. */
const DIRECTORIES = ['docs', 'bench/results']
/** Below native-tests/. Their tests run the project's scripts, which copy the tree or package its manual. */
const READING_DIRECTORIES = ['documents', 'package', 'tooling']
/** The packaged tree is the only package without the manual. */
const MENTION = /\.md\b|\bdocs\b|\bscripts(?:\/|', ')package\b(?!\W+tree\b)/
const COMMENT = /^\s*(?:\/\/|\/?\*).*/gm
const IMPORT = /(?:from |import[ (])'(\.[^']*\.ts)'/g
/** The argument of runInGuest() or runWithoutModules() that names the test for the guest. */
const TEST_IN_GUEST = /\b(?:runInGuest\('[^']*'|runWithoutModules\([^)]*?),\s*'([\w.-]+\/[\w./-]+)'/g

/**
 * A device file without a driver covers each Markdown file. Opening it fails even for root, so a test cannot pass
 * because it finds an empty page. The overlay of a guest takes this device for a deleted file.
 */
const HIDE = `for directory in ${DIRECTORIES.join(' ')}; do mount -t tmpfs -o mode=755 manual "$directory"; done
  device=$directory/hidden
  mknod "$device" c 0 0
  while [ "$1" != -- ]; do mount --bind "$device" "$1"; shift; done
  shift
  exec "$@"`

const isInDirectories = (path: string): boolean => DIRECTORIES.some(directory => path.startsWith(`${directory}/`))

/** Every package is built from all files below src/. */
export const isManual = (path: string): boolean =>
  (path.endsWith('.md') && !path.startsWith('src/')) || isInDirectories(path)

/** The test code that the files load, here or in a guest, without its comments. */
function testCodeOf(files: readonly string[], read: Read): string[] {
  const found = new Set(files)
  const texts: string[] = []
  for (const path of found) {
    const text = read(path).replace(COMMENT, '')
    texts.push(text)
    for (const [, name] of text.matchAll(IMPORT)) {
      const imported = join(dirname(path), name!)
      if (isNative(imported) || /\.test(?:-kit)?\.ts$/.test(imported)) found.add(imported)
    }
    for (const [, name] of text.matchAll(TEST_IN_GUEST)) {
      found.add(`native-tests/${name}${name!.endsWith('.ts') ? '' : '.test.ts'}`)
    }
  }
  return texts
}

/** A guess. If it is wrong, a job fails or runs more often than necessary, but never passes on an outdated record. */
export function needsManual({ files, kind }: Job, read: Read): boolean {
  const runsScripts = (file: string): boolean =>
    isNative(file) ? READING_DIRECTORIES.some(directory => isIn(directory, file)) : !file.startsWith('src/')
  return kind === 'checks' || files.some(runsScripts) || testCodeOf(files, read).some(text => MENTION.test(text))
}

/**
 * @param paths every file of the tree
 * @returns what to put before a command that runs in `root`, or null if this process cannot mount file systems
 */
export function hidingPrefix(root: string, paths: readonly string[]): string[] | null {
  const pages = paths.filter(path => isManual(path) && !isInDirectories(path))
  const words = ['--mount', '--propagation', 'slave', 'sh', '-ec', HIDE, 'sh', ...pages, '--']
  return spawnSync('unshare', [...words, 'true'], { cwd: root }).status === 0 ? ['unshare', ...words] : null
}
