// What --format templates can call: Docker's own functions, and Go's.
import { UsageError } from '../../../base/errors.ts'
import {
  GO_FUNCTIONS, goText, NO_VALUE, numberOf, type TemplateFunctions, WIDTH_MAX,
} from '../../../base/template/functions.ts'
import { jsonText } from '../../../base/text.ts'

export const FUNCTIONS: TemplateFunctions = {
  json: value => jsonText(value === NO_VALUE || value === undefined ? null : value),
  join: (list, separator) => listOf('join', list).map(goText).join(goText(separator)),
  split: (value, separator) => goText(value).split(goText(separator)),
  lower: value => goText(value).toLowerCase(),
  upper: value => goText(value).toUpperCase(),
  title: value => goText(value).replaceAll(/(?<!\S)\S/gu, letter => letter.toUpperCase()),
  pad: (value, before, after) =>
    goText(value) === '' ? '' : blanks(before) + goText(value) + blanks(after),
  truncate: (value, length) => goText(value).slice(0, Math.max(0, numberOf(length))),
  ...GO_FUNCTIONS,
}

/** In the heading of a table these leave the name of the column as it is. */
export const HEADING_FUNCTIONS: TemplateFunctions = {
  ...FUNCTIONS,
  ...Object.fromEntries(['json', 'join', 'split', 'lower', 'upper', 'title', 'pad', 'truncate']
    .map(name => [name, (value: unknown) => value])),
}

function listOf(name: string, value: unknown): unknown[] {
  if (Array.isArray(value)) return value
  throw new UsageError(`${name} requires a list, not ${goText(value)}`)
}

function blanks(count: unknown): string {
  return ' '.repeat(Math.min(WIDTH_MAX, Math.max(0, numberOf(count) || 0)))
}
