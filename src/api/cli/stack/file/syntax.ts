// YAML text -> syntax tree. Accepts what Docker's YAML 1.1 parser accepts beyond YAML 1.2: a comment directly after a
// quote or bracket, and bracketed or quoted text that continues at any indentation.
import { Composer, CST, isScalar, Lexer, LineCounter, type ParsedNode, Parser, type ScalarTag } from 'yaml'
import { codePointOf, UNUSUAL_SPACE } from '../../../../base/encoding.ts'
import { mistake } from './mistake.ts'

export const YAML_DEPTH_MAX = 200

export type Syntax = Readonly<{
  /** null: the file is empty */
  root: ParsedNode | null
  /** "stack.yml:7" */
  placeOf: (offset: number) => string
}>

export type Remarks = {
  warnings: string[]
  /** The first unusual space where YAML needs a plain one. It is the likely cause of any error in the file. */
  unusualSpace?: string
}

/** As Docker reads modes: 0440 is octal. */
const OCTAL: ScalarTag = { identify: () => false, default: true, tag: 'tag:yaml.org,2002:int', test: /^0[0-7]+$/,
  resolve: digits => BigInt(`0o${digits}`) }

/** At the start or end of unquoted text, or after its ":" or leading "-". */
const MISPLACED_SPACE = new RegExp(`${UNUSUAL_SPACE.source}(?:$|(?<=(?:^[ \\t]*-?|:).))`, 'm')

type State = Generator<string, string>
type LexerInternals = { indentNext: number; parseFlowCollection(): State; parseQuotedScalar(): State }

/** The library has no option for this, so two private methods of its lexer are wrapped. */
function lenientLexer(): Lexer {
  const lexer = new Lexer()
  const internals = lexer as unknown as LexerInternals
  for (const method of ['parseFlowCollection', 'parseQuotedScalar'] as const) {
    const strict = internals[method].bind(lexer)
    internals[method] = function* () {
      const { indentNext } = internals
      internals.indentNext = 0
      const next = yield* strict()
      internals.indentNext = indentNext
      return next
    }
  }
  return lexer
}

/** An outermost bracket or a quote, with the offsets at which it opens and closes. */
type Span = { mark: string; start: number; end: number }

/** @throws UsageError with file and line */
export function parseSyntax(text: string, path: string, remarks: Remarks): Syntax {
  const lines = new LineCounter()
  for (const { index } of `\n${text}`.matchAll(/\n/g)) lines.addNewLine(index)
  const lineOf = (offset: number): number => lines.linePos(Math.max(0, Math.min(offset, text.length - 1))).line
  const placeOf = (offset: number): string => `${path}:${lineOf(offset)}`
  const spans: Span[] = []
  // The library's check for duplicate keys takes quadratic time; values.ts does it instead.
  const composer = new Composer({ schema: 'core', merge: false, uniqueKeys: false, intAsBigInt: true,
    resolveKnownTags: false, customTags: tags => [OCTAL, ...tags] })
  const documents = [...composer.compose(tokensOf(text, placeOf, spans, remarks), true, text.length)]
  for (const { errors, warnings } of documents) {
    const error = errors.find(({ message }) => !message.startsWith('Comments must be separated'))
    if (error !== undefined) {
      const fence = text.search(/^```/m)
      if (fence >= 0) throw mistake(placeOf(fence), 'this is a Markdown code fence, not YAML; remove it')
      const line = lineOf(error.pos[0])
      const open = spans.find(({ end, start }) => lineOf(start) < line && line <= lineOf(end))
      const hint = open === undefined ? '' : `; check that the ${open.mark} on line ${lineOf(open.start)} is closed`
      throw mistake(placeOf(error.pos[0]), `${error.message}${hint}`)
    }
    for (const { pos: [start, end] } of warnings.filter(({ code }) => code === 'TAG_RESOLVE_FAILED')) {
      remarks.warnings.push(`${placeOf(start)}: ignored: the YAML tag ${text.slice(start, end)}`)
    }
  }
  const [root = null, second] = documents.flatMap(({ contents }) =>
    contents === null || (isScalar(contents) && contents.value === null) ? [] : [contents])
  if (second !== undefined) {
    throw mistake(placeOf(second.range[0]), 'a second YAML document starts here; remove the "---" before it, or '
      + 'move it to another file and pass both with -c')
  }
  return { root, placeOf }
}

function* tokensOf(text: string, placeOf: Syntax['placeOf'], spans: Span[], remarks: Remarks): Generator<CST.Token> {
  const parser = new Parser()
  let [brackets, isScalarNext, isBlockNext] = [0, false, false]
  for (const lexeme of lenientLexer().lex(text)) {
    const { offset } = parser
    const type: string | null = isScalarNext ? 'text' : CST.tokenType(lexeme)
    isScalarNext = type === 'scalar'
    if (type === 'text' && !isBlockNext && remarks.unusualSpace === undefined) {
      const found = MISPLACED_SPACE.exec(lexeme)
      if (found !== null) {
        remarks.unusualSpace = `${placeOf(offset + found.index)}: the character ${codePointOf(found[0])} is not a `
          + 'space in YAML; replace it with a plain space, or quote the text'
      }
    }
    if (type === 'text' || type === 'block-scalar-header') isBlockNext = type !== 'text'
    else if (type === 'flow-seq-start' || type === 'flow-map-start') {
      if (brackets++ === 0) spans.push({ mark: lexeme, start: offset, end: text.length })
    } else if (type === 'flow-seq-end' || type === 'flow-map-end') {
      if (brackets > 0 && --brackets === 0) spans.at(-1)!.end = offset
    } else if (brackets === 0 && type?.endsWith('quoted-scalar') === true) {
      spans.push({ mark: lexeme[0]!, start: offset, end: offset + lexeme.length })
    }
    yield* parser.next(lexeme)
    if (parser.stack.length > YAML_DEPTH_MAX) {
      throw mistake(placeOf(offset), `the YAML is nested more than ${YAML_DEPTH_MAX} levels deep`)
    }
  }
  yield* parser.end()
}
