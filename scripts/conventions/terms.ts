// Nonstandard terms and their replacements. Run it to list those in documents, user-visible strings, comments and
// test titles:
//   node scripts/conventions/terms.ts [PATH…]
import { basename, resolve } from 'node:path'
import { filesIn, read, ROOT } from './files.ts'
import { tokensOf } from './tokens.test-kit.ts'
import { CHECKS, type Passage, visibleText } from './visible-text.ts'

type Term = readonly [pattern: RegExp, replacement: string]

/** Each pattern matches whole words, in lower case or capitalized. A space matches any whitespace. */
const TERMS: readonly Term[] = [
  [/octets?/, 'bytes'],
  [/(?:un)?seal(?:s|ed|ing)?/, 'encrypt, decrypt'],
  [/ways?[\s-]out/, 'egress'],
  [/(?<!(?:same|either|this|that|one|two|three|both|several|which|easiest|fastest|only) |-)ways?(?![\s-]out)/,
    'path, route, direction'],
  [/mend(?:s|ed|ing)?/, 'fix'],
  [/breaths?/, 'poll iteration'],
  [/trains?/, 'UDP GSO batch'],
  [/super-?frames?/, 'GSO packet'],
  [/(?<!(?:ca|certificate|oci|javascript) )bundles?/, 'GRO packet'],
  [/(?:un)?fold(?:s|ed|ing)?/, 'ACK coalescing'],
  [/news/, 'gossip update'],
  [/stations?/, 'FDB entry'],
  [/rest(?:s|ed|ing)|(?:at|to|their|its|of|a|may|must) rest|rest (?:for|time|period)/, 'address reuse delay'],
  [/(?<!(?:\d|\$\{\}) ?\w* )apart(?! from)/, 'isolated'],
  // "who-has A tell B" is how tcpdump prints an ARP request.
  [/says?|said|saying|(?<!who-has \S+ )tells?|told|telling/, 'run, specify, report'],
  [/look(?:s|ed|ing)?(?![\s-]up| (?:it|them) up| like)/, 'check, poll'],
  // "answered" is also a hop of `capture`, listed after "dropped" or before a counter, and a verdict of `trace` and `flows`.
  [/(?<!dns |refused\||refused\|un|dropped,? (?:or |and )?)(?:un)?answer(?:s|ed|ing)?(?! (?:section|record|in \d|arp\.)|\x20{2})/,
    'response, respond, return'],
  [/stands?(?! for|-in)|stood|standing/, 'be stored, appear'],
  [/begins?(?! with)|began|begun|anew/, 'start, restart'],
  [/(?<!(?:user:?|-u) )(?:some|no|any|every)body|whoever|he|his|him|ours/, 'the actual actor'],
  [/folders?/, 'directory'],
  [/processors?/, 'CPU'],
  [/(?:a|the|network) split(?![\s-]brain)/, 'partition'],
  [/the page(?! (?:cache|size|table))/, 'web UI'],
  [/(?<!(?:no|enough|make|makes|leave|leaves|has) )rooms?(?! for)/, 'layer'],
  [/spoil(?:s|t|ed|ing)?/, 'inject a fault, corrupt'],
  [/for ever/, 'indefinitely'],
]

/**
 * The files that are older than the linter keep their comments and test titles until they are rewritten. They are the
 * last section of the formatter's exempt list, so a move or a rewrite updates only that list.
 */
const OLD_CODE = new Set(read('scripts/format.d/exempt.txt').split('\n# Older than the linter.')[1]!.split('\n'))

/** Here a bundle is a JavaScript bundle. */
const BUNDLER = 'scripts/package.d/bundle/'

/** Code that has been rewritten in standard terms. Its identifiers and file names are checked too. */
const STANDARD_CODE = /^src\/(?:daemon\/diagnostics|api\/cli)\/trace\/.*\.ts$/

/** Rejected only in that code, because these words also have ordinary uses in documents. */
const CODE_TERMS: readonly Term[] = [
  [/stor(?:y|ies)/, 'description'],
  [/thoughts?|rehears(?:als?|ed?)/, 'simulation'],
  [/wanted|meant/, 'selected'],
  [/crossings?/, 'transit'],
  [/gather(?:ing|ed)/, 'merge, buffer'],
  [/questions?|ask(?:s|ed|er|ing)?/, 'request, poll'],
  [/heard|noted/, 'received, recorded'],
]

/** Of TERMS, those that no released or imported name in that code contains. */
const NAME_TERMS: readonly Term[] = [[/says?|said|tell(?:ing)?|told|who|ways?/, 'the specific verb or noun']]

/** A word that is part of a name, path or option, a JSON key, or alone in quotes is a released name. */
const BEFORE_WORD = /(?<![\w./$=]|--[\w-]*)/.source
const AFTER_WORD = /(?![\w/=]|\.[\w*<])/.source
const QUOTED_NAME = /`[^`\s]+`|"[\w.-]+"|'[\w.-]+'/g

/** A comment, including the following lines of a `//` comment. */
const COMMENT = /(?<=^|[\s{])(?:\/\/ .*(?:\n *\/\/(?: .*)?$)*|\/\*\*? [^]*?\*\/|\/\*\*\n[^]*?\*\/)/gm
/** A string that is the first of several arguments of `test()`, `lab.test()`, `netnsTest()` and the like. */
const TEST_TITLE = /(?<=\b(?:test(?:\.serial|[A-Z]\w*)?|\w+Test|scenario)\(\s*(['"`]))(?:\\.|(?!\1).)*(?=\1\s*[,+])/g
/** In comments and titles these name code: text in backticks, a substitution, a documented parameter, a function. */
const CODE_NAME = /`[^`]*`|\$\{[^}]*\}|@(?:param|property) +\w+|\w+\(\)/g

const matchersOf = (terms: readonly Term[]) => terms.map(([{ source }, replacement]) => ({
  pattern: new RegExp(`${BEFORE_WORD}(?:${source.replaceAll(' ', '\\s')})${AFTER_WORD}`, 'gi'),
  replacement,
}))

const MATCHERS = matchersOf(TERMS)
const COMMENT_MATCHERS = matchersOf([...TERMS, ...CODE_TERMS])
const NAME_MATCHERS = matchersOf([...NAME_TERMS, ...CODE_TERMS])

export type Finding = Readonly<{ path: string; line: number; term: string; replacement: string; context: string }>

export function termsIn(path: string, source: string): Finding[] {
  const found = findTerms(path, visibleText(path, source), MATCHERS)
  if (STANDARD_CODE.test(path)) {
    found.push(...findTerms(path, commentsAndTitles(source), COMMENT_MATCHERS),
      ...findTerms(path, namesIn(path, source), NAME_MATCHERS))
  } else if (/\.tsx?$/.test(path) && !OLD_CODE.has(path) && !path.startsWith(CHECKS)) {
    found.push(...findTerms(path, commentsAndTitles(source), MATCHERS)
      .filter(({ term }) => !(path.startsWith(BUNDLER) && /^bundle/i.test(term))))
  }
  return found.sort((one, other) => one.line - other.line)
}

/** Without the comment markers of continuation lines, so that a phrase is recognized across a line break. */
function commentsAndTitles(source: string): Passage[] {
  return [...source.matchAll(COMMENT), ...source.matchAll(TEST_TITLE)].map(({ 0: text, index }) => ({
    line: source.slice(0, index).split('\n').length,
    text: text.replace(/\n *(?:\/\/|\*) */g, '\n').replace(CODE_NAME, name => name.replace(/./g, '_')),
  }))
}

/** The file name and the identifiers, each as lowercase words. */
function namesIn(path: string, source: string): Passage[] {
  return [{ line: 1, text: basename(path) }, ...tokensOf(source).filter(({ kind }) => kind === 'word')]
    .map(({ line, text }) => ({ line, text: text.replace(/(?<=[a-z])(?=[A-Z])|[#_.-]/g, ' ').toLowerCase() }))
}

function findTerms(path: string, passages: readonly Passage[], matchers: typeof MATCHERS): Finding[] {
  return passages.flatMap(({ line, text }) => {
    const prose = text.replace(QUOTED_NAME, name => '_'.repeat(name.length))
    return matchers.flatMap(({ pattern, replacement }) => [...prose.matchAll(pattern)]
      // Table columns are in capitals, and are released names too.
      .filter(([term]) => term !== term.toUpperCase())
      .map(({ 0: term, index }) => ({
        path, term, replacement,
        line: line + text.slice(0, index).split('\n').length - 1,
        context: text.slice(Math.max(0, index - 30), index + term.length + 30).replace(/\s+/g, ' '),
      })))
  })
}

/** One line for each nonstandard term in the files at or below `paths`. */
export function reportTerms(paths: readonly string[] = [ROOT]): string[] {
  return paths.flatMap(path => filesIn(resolve(path))).flatMap(path => termsIn(path, read(path)))
    .map(({ path, line, term, replacement, context }) =>
      `${path}:${line}: "${term.replace(/\s+/g, ' ')}" (use: ${replacement}): ${context}`)
}

if (import.meta.main) {
  const paths = process.argv.slice(2)
  const lines = reportTerms(paths.length > 0 ? paths : undefined)
  for (const line of lines) console.log(line)
  if (lines.length > 0) process.exitCode = 1
}
