// Guesses which files a job of the release set needs. The runner hides the others, so that a pass outlasts their
// changes. After a wrong guess, a job fails or runs more often than necessary, but never passes on an outdated record.
import { dirname, join } from 'node:path'
import type { Job } from './jobs.ts'
import { isIn, isNative } from './sets.ts'

/** What one file of test code names outside of its comments. */
type Mentions = Readonly<{ paths: readonly string[]; needsManual: boolean; buildsPackage: boolean }>

/** With the sources of its figures, and the sequels of its examples. */
const MANUAL = /\.md$|^(?:docs|bench\/results|native-tests\/documents\/sequels)\//
const TEST = /\.test(?:-kit)?\.ts$/
/** Its tests share programs and data, some of which they find by listing a directory. */
const SUBJECT = /^(?:native-tests\/[^/]+|bench|vagrant)\//
/** Below native-tests/. Their tests run the project's scripts, which copy or package the whole tree. */
const SCRIPT_DIRECTORIES = ['package', 'tooling']

const COMMENT = /^\s*(?:\/\/|\/?\*).*/gm
const PATH = /[\w.-]*\/[\w./-]+|[\w.-]+\.ts\b/g
const PAGE = /\.md\b|\bdocs\b/
/** The packaged tree is the only package without the manual. */
const PACKAGE_COMMAND = /\bscripts(?:\/|', ')package\b(?!\W+tree\b)/
/** The argument of runInGuest() that names the test for the guest. */
const TEST_IN_GUEST = /\brunInGuest\('[^']*',\s*'([\w./-]+)'/g

const subjectOf = (path: string): string | undefined => SUBJECT.exec(path)?.[0]
const isTestCode = (path: string): boolean => TEST.test(path) || (path.endsWith('.ts') && SUBJECT.test(path))

function runsScripts(file: string): boolean {
  if (isNative(file)) return SCRIPT_DIRECTORIES.some(directory => isIn(directory, file))
  return !file.startsWith('src/')
}

export class Inputs {
  readonly #paths: ReadonlySet<string>
  readonly #read: (path: string) => string
  readonly #mentions = new Map<string, Mentions>()

  /** @param paths every file of the tree */
  constructor(paths: readonly string[], read: (path: string) => string) {
    this.#paths = new Set(paths)
    this.#read = read
  }

  /** The files that the job may read, in the order of the tree. */
  of({ files, kind }: Job): string[] {
    const named = new Set(files)
    const mentions: Mentions[] = []
    // This also visits what it adds.
    for (const path of named) {
      if (!isTestCode(path)) continue
      const found = this.#mentions.getOrInsertComputed(path, () => this.#mentionsIn(path))
      mentions.push(found)
      for (const other of found.paths) named.add(other)
    }
    if (kind === 'checks' || files.some(runsScripts) || mentions.some(one => one.buildsPackage)) return [...this.#paths]
    const needsManual = mentions.some(one => one.needsManual)
    const subjects = new Set(named.values().map(subjectOf))
    return [...this.#paths].filter(path => {
      if (MANUAL.test(path)) return needsManual
      if (TEST.test(path)) return named.has(path)
      return !SUBJECT.test(path) || subjects.has(subjectOf(path))
    })
  }

  #mentionsIn(file: string): Mentions {
    const code = this.#read(file).replace(COMMENT, '')
    const names = [...code.match(PATH) ?? [], ...code.matchAll(TEST_IN_GUEST).map(([, name]) => `${name}.test.ts`)]
    const directories = [dirname(file), '.', 'native-tests']
    return {
      paths: names.flatMap(name => directories.map(from => join(from, name))).filter(path => this.#paths.has(path)),
      needsManual: PAGE.test(code),
      buildsPackage: PACKAGE_COMMAND.test(code),
    }
  }
}
