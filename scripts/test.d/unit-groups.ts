// Decides which unit test files share a process. Starting Node and loading the code under test costs more than the
// tests of most files: about 3 s of CPU time for the daemon.
import { dirname, join } from 'node:path'
import { setOf } from './sets.ts'

/** Short enough that no process is left running alone at the end. */
const FILES_MAX = 20

/** Code that changes or measures its whole process, or a comment that gives another reason. */
const PROCESS_WIDE = new RegExp([
  /\n\/\/ alone: /,
  /\b(?:lengthen\w*Timeouts|replacements\.set|registerHooks|syncBuiltinESMExports|setFlagsFromString|mock\.\w+)\(/,
  /\bprocess\.(?:chdir|umask|on|once|memoryUsage|getActiveResourcesInfo)\b/,
  /(?:\bprocess\.env\S+|\bglobalThis\.\w+|\bDate\.now|\.prototype\.\w+) = /,
  /\bObject\.assign\((?:globalThis|process)\b|\/proc\/self\/fd'/,
].map(({ source }) => source).join('|'))
/** unit-turns.ts offers only test() and test.serial(). */
const NEEDS_AVA = /(?<![\w./-])test\.(?:serial\.|before|after|macro|meta|only|skip|todo|failing)/
const KIT_IMPORT = /'(\.[^']*\.test-kit\.ts)'/g

type Read = (path: string) => string

/** The test kits that a file imports, directly or through other kits. */
function kitsOf(file: string, read: Read): string[] {
  const found = new Set([file])
  for (const path of found)
    for (const [, kit] of read(path).matchAll(KIT_IMPORT)) found.add(join(dirname(path), kit!))
  return [...found].slice(1)
}

/** Files with the same key may share a process: each finds it changed by the same kits as when it runs alone. */
function keyOf(file: string, read: Read): string {
  const kits = kitsOf(file, read)
  const isAlone = setOf(file) !== 'gate' || PROCESS_WIDE.test(read(file))
    || [file, ...kits].some(path => NEEDS_AVA.test(read(path)))
  if (isAlone) return file
  return [...dirname(file).split('/').slice(0, 2), ...kits.filter(kit => PROCESS_WIDE.test(read(kit))).sort()].join(' ')
}

/** @returns the files of each process, the largest group first */
export function groupsOf(files: readonly string[], read: Read): string[][] {
  return [...Map.groupBy(files.toSorted(), file => keyOf(file, read)).values()].flatMap(alike => {
    const count = Math.ceil(alike.length / FILES_MAX)
    const startOf = (n: number): number => Math.ceil(n * alike.length / count)
    return Array.from({ length: count }, (_, n) => alike.slice(startOf(n), startOf(n + 1)))
  }).sort((a, b) => b.length - a.length)
}
