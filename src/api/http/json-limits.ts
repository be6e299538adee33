// Limits the number of entries in a request body before it is parsed. The cost of parsing, converting and validating
// grows with the entries, and 4 MiB holds two million. Every body of every socket passes through here, so a list
// without a limit of its own still has this one.
import { UsageError } from '../../base/errors.ts'
import { printableLine } from '../../base/text.ts'

/** Of one list or object. The longest valid list is the command of a Docker exec: 64 KiB of one-letter arguments. */
export const LIST_ENTRIES_MAX = 16_384
/** Of all lists and objects together. A policy of the maximum size, 2 MiB, has at most one entry in 8 bytes. */
export const BODY_ENTRIES_MAX = 262_144
const PATH_LENGTH_MAX = 200

const [QUOTE, BACKSLASH, COMMA, COLON, OPEN_LIST, CLOSE_LIST, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('"\\,:[]{}')

/** An open list or object, with the index of its current entry and the position of that entry's key. */
type Level = { isList: boolean; index: number; keyStart: number; keyEnd: number }

/**
 * Leaves syntax errors to the parser. An empty list or object counts as having one entry.
 * @throws UsageError that names the list or object
 */
export function checkEntryCounts(json: Buffer): void {
  const parents: Level[] = []
  let level = newLevel(true)
  let entries = 0
  let stringStart = 0
  let stringEnd = 0
  for (let at = 0; at < json.length; at += 1) {
    const byte = json[at]
    if (byte === QUOTE) {
      stringStart = at + 1
      stringEnd = at = endOfString(json, stringStart)
    } else if (byte === COLON) {
      level.keyStart = stringStart
      level.keyEnd = stringEnd
    } else if (byte === OPEN_LIST || byte === OPEN_OBJECT) {
      parents.push(level)
      level = newLevel(byte === OPEN_LIST)
      entries += 1
    } else if (byte === CLOSE_LIST || byte === CLOSE_OBJECT) {
      level = parents.pop() ?? level
    } else if (byte === COMMA) {
      level.index += 1
      entries += 1
      if (level.index >= LIST_ENTRIES_MAX) throw tooLong(pathOf(json, parents.slice(1)))
    }
    if (entries > BODY_ENTRIES_MAX) {
      throw new UsageError(
        `request body has more than ${BODY_ENTRIES_MAX} entries in its lists and objects; shorten them`,
      )
    }
  }
}

/** Whether the lists and objects of a parsed value have more than `max` entries in total. */
export function hasMoreEntries(value: unknown, max: number): boolean {
  const found = [value]
  for (const item of found) {
    if (typeof item !== 'object' || item === null) continue
    const entries = Object.values(item)
    if (found.length - 1 + entries.length > max) return true
    found.push(...entries)
  }
  return false
}

function newLevel(isList: boolean): Level {
  return { isList, index: 0, keyStart: 0, keyEnd: 0 }
}

function endOfString(json: Buffer, start: number): number {
  let at = start
  while (at < json.length && json[at] !== QUOTE) at += json[at] === BACKSLASH ? 2 : 1
  return at
}

/** "networks[0].aliases" */
function pathOf(json: Buffer, levels: readonly Level[]): string {
  const parts = levels.map(({ index, isList, keyEnd, keyStart }) =>
    isList ? `[${index}]` : `.${json.toString('utf8', keyStart, keyEnd)}`
  )
  return printableLine(parts.join('').replace(/^\./, '').slice(0, PATH_LENGTH_MAX))
}

function tooLong(path: string): UsageError {
  const problem = `has more than ${LIST_ENTRIES_MAX} entries; shorten it`
  return new UsageError(`${path || 'request body'} ${problem}`, { [path]: problem })
}
