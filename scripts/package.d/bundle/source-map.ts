// Decodes the "mappings" of a source map (ECMA-426).
import type { Mapping } from './source-lines.ts'

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'
const CONTINUES = 32

function numbersOf(segment: string): number[] {
  const numbers: number[] = []
  let [value, shift] = [0, 0]
  for (const character of segment) {
    const digit = DIGITS.indexOf(character)
    value |= (digit % CONTINUES) << shift
    shift += 5
    if (digit >= CONTINUES) continue
    numbers.push(value & 1 ? -(value >> 1) : value >> 1)
    value = shift = 0
  }
  return numbers
}

/** @param sources the number to give to each source of the map */
export function decodeMappings(mappings: string, sources: readonly number[]): Mapping[] {
  const decoded: Mapping[] = []
  let [source, sourceLine] = [0, 0]
  for (const [line, segments] of mappings.split(';').entries()) {
    let column = 0
    for (const numbers of segments.split(',').map(numbersOf)) {
      column += numbers[0] ?? 0
      if (numbers.length < 4) continue
      source += numbers[1]!
      sourceLine += numbers[2]!
      decoded.push({ line, column, source: sources[source]!, sourceLine })
    }
  }
  return decoded
}
