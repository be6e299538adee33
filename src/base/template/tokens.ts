// A template cut into text and actions, and its actions into words, as Go's text/template has them.
import { UsageError } from '../errors.ts'
import type { Budget } from './budget.ts'
import { atAction } from './error.ts'

export type Token = Readonly<{
  /** "chain" is a way to a value: ".", ".A.B", "$x.A"; a ")" may be followed by one: ").A". */
  kind: 'name' | 'chain' | 'text' | 'number' | 'mark'
  text: string
}>
export type Piece = Readonly<{ text: string }> | Readonly<{ action: readonly Token[]; offset: number }>

export type Syntax = Readonly<{
  /** Rewrites the text between actions. */
  unescape?: (text: string) => string
  /** Whether "{{INNER}}" is text. With this option an unclosed "{{" is text too. */
  isText?: (inner: string) => boolean
}>

/** What "{{-" and "-}}" trim. */
const BLANKS = ' \t\r\n'
const SPACE = /\s*/y
const COMMENT = /\s*\/\*[^]*?\*\/(?=\s*-?\}\})/y
const TOKENS: readonly (readonly [kind: Token['kind'], pattern: RegExp])[] = [
  ['text', /"(?:[^"\\\n]|\\.)*"|`[^`]*`/y],
  ['number', /[+-]?\d+(?:\.\d+)?(?![\w.])/y],
  ['chain', /\$\w*(?:\.[A-Za-z_]\w*)*|(?:\.[A-Za-z_]\w*)+|\./y],
  ['mark', /\)(?:\.[A-Za-z_]\w*)*|:=|[(|,=]/y],
  ['name', /[A-Za-z_]\w*/y],
]

/** @throws TemplateError */
export function cutTemplate(source: string, { isText, unescape }: Syntax, budget: Budget): Piece[] {
  const pieces: Piece[] = []
  let trimNext = false
  for (let at = 0; at < source.length;) {
    const open = nextAction(source, at, isText)
    const raw = source.slice(at, open < 0 ? source.length : open)
    const trimLast = open >= 0 && /^-\s/.test(source.slice(open + 2, open + 4))
    const text = trimmed(unescape?.(raw) ?? raw, trimNext, trimLast)
    if (text !== '') pieces.push({ text })
    if (open < 0) break
    const { tokens, end } = atAction(open, () => cutAction(source, open + 2 + (trimLast ? 1 : 0), budget))
    if (tokens.length > 0) pieces.push({ action: tokens, offset: open })
    trimNext = source[end - 3] === '-'
    at = end
  }
  return pieces
}

/** -1: there is none. */
function nextAction(source: string, from: number, isText: Syntax['isText']): number {
  for (let at = from; ;) {
    const open = source.indexOf('{{', at)
    if (open < 0 || isText === undefined) return open
    const close = source.indexOf('}}', open)
    if (close < 0) return -1
    if (!isText(source.slice(open + 2, close))) return open
    at = close + 2
  }
}

function trimmed(text: string, atStart: boolean, atEnd: boolean): string {
  let [start, end] = [0, text.length]
  if (atStart) while (start < end && BLANKS.includes(text[start]!)) start++
  if (atEnd) while (start < end && BLANKS.includes(text[end - 1]!)) end--
  return text.slice(start, end)
}

/** The words from `start` to "}}", and where that ends. */
function cutAction(source: string, start: number, budget: Budget): { tokens: Token[]; end: number } {
  const tokens: Token[] = []
  const comment = lengthAt(COMMENT, source, start)
  for (let at = start + comment;;) {
    budget.step()
    const gap = lengthAt(SPACE, source, at)
    at += gap
    const close = source.startsWith('}}', at) ? 2 : gap > 0 && source.startsWith('-}}', at) ? 3 : 0
    if (close > 0) {
      if (tokens.length === 0 && comment === 0) throw new UsageError('missing value for command in "{{}}"')
      return { tokens, end: at + close }
    }
    const token = tokenAt(source, at)
    tokens.push(token)
    at += token.text.length
  }
}

function tokenAt(source: string, at: number): Token {
  for (const [kind, pattern] of TOKENS) {
    const length = lengthAt(pattern, source, at)
    if (length > 0) return { kind, text: source.slice(at, at + length) }
  }
  const rest = source.slice(at, at + 20)
  throw new UsageError(rest === '' ? 'unclosed action: missing "}}"' : `syntax error at "${rest}"`)
}

function lengthAt(pattern: RegExp, source: string, at: number): number {
  pattern.lastIndex = at
  return pattern.exec(source)?.[0].length ?? 0
}
