// Turns an ES module that esbuild has written into a ChunkFunction, because V8 can save the bytecode of a script after
// it has run, but not that of a module. All code keeps its line, so esbuild's source map stays valid.
// Imports become copies: an exported variable must not be assigned later.
import { Script } from 'node:vm'

const IMPORT = /^import (?:([\w$]+)(?:, | from ))?(?:(\{[^}]*\}|\* as [\w$]+) from )?"([^"\n]+)";$/gm
const DYNAMIC_IMPORT = /\bimport\("([^"\n]+)"\)/g
const EXPORT = /^export (\{[^}]*\});\n$(?![^])/m
/** One of these, in a regular expression or a comment, would double the memory for the text of a chunk. */
const WIDE_CHARACTER = /(String\.raw`[^`]*`)|(?<!\\)[\u0100-\uffff]/g
/** On a line of its own, for which the build adds a banner. */
const HEAD = '(async function (__load, require, __dist) { "use strict";'

/**
 * @param imports for each path that the module imports, the name to load
 * @throws if the result does not compile
 */
export function toChunkFunction(module: string, imports: ReadonlyMap<string, string>): string {
  const body = module
    .replace(IMPORT, (statement, main: string | undefined, names: string | undefined, path: string) => {
      if (!imports.has(path)) return statement
      const loaded = `await __load("${imports.get(path)}")`
      const named = names?.replace('* as ', '').replaceAll(' as ', ': ')
      return (main === undefined ? '' : `const ${main} = (${loaded}).default ?? ${loaded}; `)
        + (named === undefined ? `${loaded};` : `const ${named} = ${loaded};`)
    })
    .replace(DYNAMIC_IMPORT, (call, path: string) =>
      imports.has(path) ? `__load("${imports.get(path)}")`.padEnd(call.length) : call)
    .replace(EXPORT, (_, names: string) => `return ${names.replace(/([\w$]+) as ([\w$]+)/g, '$2: $1')};\n`)
    .replace(WIDE_CHARACTER, (match, raw?: string) => raw ?? `\\u${match.charCodeAt(0).toString(16).padStart(4, '0')}`)
  const code = `${HEAD}${body}})`
  void new Script(code)
  return code
}
