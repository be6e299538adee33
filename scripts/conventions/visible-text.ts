// Extracts the text that users read from a file, leaving out comments and identifiers.
import { SourceMap } from 'node:module'
import { transformSync } from 'esbuild'
import { isEnglishMarkdown } from './files.ts'
import { tokensOf } from './tokens.test-kit.ts'

/** `line` is where `text` starts. */
export type Passage = Readonly<{ line: number; text: string }>

const TEST = /\.(?:test|test-kit)\.\w+$/
/** These files quote the terms that they reject. */
export const CHECKS = 'scripts/conventions/'
/** Literals that cannot change: SQL with stored column names, and the JSON value of `obstacles[].hinders`. */
const RELEASED = /^\s*(?:SELECT|INSERT|CREATE TABLE|PRAGMA) |^way out$/

export function visibleText(path: string, text: string): Passage[] {
  if (isEnglishMarkdown(path)) return [{ line: 1, text: text.replace(/\]\([^)\s]*\)/g, ']') }]
  if (TEST.test(path) || path.startsWith(CHECKS) || path.startsWith('native-tests/')) return []
  if (path.endsWith('.tsx')) return jsxStrings(text)
  if (path.endsWith('.ts')) return strings(text)
  if (isShell(path, text) || /^Vagrantfile$|\.rb$/.test(path)) return shellStrings(text)
  if (path === 'packaging/tapmesh.yaml' || path.endsWith('.html')) return [{ line: 1, text }]
  if (/^(?:packaging\/|monitoring\/|package\.json$)/.test(path)) {
    return [{ line: 1, text: text.replace(/^[ \t]*#.*/gm, '') }]
  }
  return []
}

function isShell(path: string, text: string): boolean {
  return /^#!.*\b(?:ba)?sh\b|^# shellcheck shell=/.test(text) || /\.sh$|^scripts\/\w+\.d\/[\w-]+$/.test(path)
}

function hasSeveralWords({ text }: Passage): boolean {
  return /\s/.test(text) && /\p{L}{2}/u.test(text)
}

function strings(source: string): Passage[] {
  return tokensOf(source)
    .filter(({ kind }) => kind === 'string' || kind === 'template')
    .map(({ line, text }) => ({ line, text: text.slice(1, -1).replace(/\\[nt]/g, ' ').replace(/\\(?=['"`])/g, '') }))
    .filter(passage => hasSeveralWords(passage) && !RELEASED.test(passage.text))
}

/** The scanner does not know JSX, so esbuild first turns its text into string literals. */
function jsxStrings(source: string): Passage[] {
  const { code, map } = transformSync(source, { loader: 'tsx', sourcemap: true, charset: 'utf8' })
  const lines = new SourceMap(JSON.parse(map))
  return strings(code).map(({ line, text }) => {
    const entry = lines.findEntry(line - 1, Number.MAX_SAFE_INTEGER)
    return { line: 'originalLine' in entry ? entry.originalLine + 1 : line, text }
  })
}

const SHELL_PIECE = new RegExp([
  /\\[\s\S]|(?<=^|\s)#.*/,
  /(?<!<)<<[-~]?\s*['"]?(?<end>[A-Z_]+)['"]?(?<document>.*\n[\s\S]*?)^\s*\k<end>$/,
  /'(?<single>[^']*)'/,
  /"(?<double>(?:\\[\s\S]|\$\((?:[^()]|\([^()]*\))*\)|[^"\\])*)"/,
  /\becho (?<bare>[a-zA-Z][\w ,.:-]*)/,
].map(({ source }) => source).join('|'), 'gm')

/** Here-documents, quoted strings and the arguments of echo, without variables and the names of commands. */
function shellStrings(source: string): Passage[] {
  return [...source.matchAll(SHELL_PIECE)].map(({ index, groups }) => ({
    line: source.slice(0, index).split('\n').length,
    text: (groups!.document ?? groups!.single ?? groups!.double ?? groups!.bare ?? '')
      .replace(/^[ \t]*# .*/gm, '').replace(/\$\(\(.*?\)\)|\$[({]*[#!]?\w+/g, '$$').replace(/\\[nt]/g, ' '),
  })).filter(hasSeveralWords)
}
