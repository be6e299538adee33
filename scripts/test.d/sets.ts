// Which set a test file belongs to. Only its path decides, so a commit always runs the same tests.

/** CI also runs the gate, and a release runs all three. */
export type TestSet = 'gate' | 'ci' | 'release'

const SET_OF_SUFFIX: Readonly<Record<string, TestSet>> = { gate: 'gate', ci: 'ci', long: 'release' }
const SUFFIX = /\.(gate|ci|long)(?=(?:\.test(?:\.ts)?)?$)/
/** Below native-tests/. */
const RELEASE_DIRECTORIES = ['differential', 'documents', 'guests', 'integrations', 'neighbors', 'orchestrators',
  'package', 'tooling']

export const isNative = (file: string): boolean => file.startsWith('native-tests/')
export const isIn = (directory: string, file: string): boolean => file.startsWith(`native-tests/${directory}/`)
export const releaseDirectoryOf = (file: string): string | undefined =>
  RELEASE_DIRECTORIES.find(directory => isIn(directory, file))
export const withoutSuffix = (file: string): string => file.replace(SUFFIX, '')

export function setOf(file: string): TestSet {
  const suffix = SUFFIX.exec(file)?.[1]
  if (suffix !== undefined) return SET_OF_SUFFIX[suffix]!
  if (!isNative(file)) return 'gate'
  return releaseDirectoryOf(file) === undefined ? 'ci' : 'release'
}
