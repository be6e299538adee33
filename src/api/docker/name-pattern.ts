// The regular expressions of the container filter "name". A client with read-only access must not be able to stall the
// daemon with one, so they are matched without backtracking, in time proportional to pattern length × name length.
import { UsageError } from '../../base/errors.ts'

/** Of all name filters of a request together. */
export const NAME_PATTERN_LENGTH_MAX = 1024

/** From the positions in the text at which a part may start to those at which it may end, as bits. */
type Step = (from: bigint, text: Text) => bigint
type Text = Readonly<{ length: number; positionsOf(character: RegExp): bigint }>

const TOKEN = /\\.|\[\^?(?:\\.|[^\\\]])+\]|\(\?:|[*+?]\??|[^]/g

/** The test of the "name" filter, for one request. */
export function nameFilter(): (item: Readonly<{ name: string }>, pattern: string) => boolean {
  const compiled = new Map<string, (name: string) => boolean>()
  return ({ name }, pattern) => {
    // Plain names do not count toward the limit.
    if (/^\^?[\w-]*\$?$/.test(pattern)) return `^${name}$`.includes(pattern)
    if (!compiled.has(pattern)) {
      if ([...compiled.keys(), pattern].join('|').length > NAME_PATTERN_LENGTH_MAX) {
        throw new UsageError(`invalid filter 'name': its values exceed ${NAME_PATTERN_LENGTH_MAX} characters`)
      }
      compiled.set(pattern, compileNamePattern(pattern))
    }
    return compiled.get(pattern)!(name)
  }
}

/** Supports literals, ".", classes, anchors, groups, "|" and "?"; "*" and "+" only after a single character. */
export function compileNamePattern(pattern: string): (name: string) => boolean {
  const tokens = [...pattern.match(TOKEN) ?? []].reverse()
  const characters = new Map<string, RegExp>()
  const refuse = (why: string): never => {
    throw new UsageError(`invalid filter 'name=${pattern}': ${why}`)
  }
  const alternatives = (): Step => {
    const options: Step[][] = [[]]
    while (tokens.length > 0 && tokens.at(-1) !== ')') {
      const token = tokens.pop()!
      if (token === '|') options.push([])
      else options.at(-1)!.push(term(token))
    }
    return (from, text) => options.reduce((all, steps) =>
      all | steps.reduce((at, step) => at === 0n ? at : step(at, text), from), 0n)
  }
  const term = (token: string): Step => {
    if (token === '^') return from => from & 1n
    if (token === '$') return (from, text) => from & 1n << BigInt(text.length)
    const isGroup = token.startsWith('(')
    const character = isGroup ? null : characterOf(token)
    const once: Step = character === null ? alternatives() : (from, text) => (from & text.positionsOf(character)) << 1n
    if (isGroup && tokens.pop() !== ')') refuse('missing ")"')
    const quantifier = /^[*+?]/.test(tokens.at(-1) ?? '') ? tokens.pop()![0] : undefined
    if (quantifier === undefined) return once
    if (quantifier === '?') return (from, text) => from | once(from, text)
    if (character === null) return refuse(`"${quantifier}" after a group is not supported`)
    return (from, text) => {
      const start = quantifier === '+' ? once(from, text) : from
      const runs = text.positionsOf(character)
      // The carry of the addition passes through each run of matching characters.
      return start | ((start & runs) + runs ^ runs)
    }
  }
  const characterOf = (token: string): RegExp => {
    if (/^(?:[*+?{]|\[$|\\$|\\[^dDwWsS\W]|\[\[:)/.test(token)) refuse(`"${token}" is not supported here`)
    try {
      if (!characters.has(token)) characters.set(token, new RegExp(token, 'g'))
    } catch {
      refuse(`"${token}" is not a valid character class`)
    }
    return characters.get(token)!
  }
  const whole = alternatives()
  if (tokens.length > 0) refuse('unexpected ")"')
  return name => whole((2n << BigInt(name.length)) - 1n, textOf(name)) !== 0n
}

function textOf(name: string): Text {
  const known = new Map<RegExp, bigint>()
  return {
    length: name.length,
    positionsOf(character) {
      if (!known.has(character)) {
        known.set(character, [...name.matchAll(character)].reduce((all, { index }) => all | 1n << BigInt(index), 0n))
      }
      return known.get(character)!
    },
  }
}
