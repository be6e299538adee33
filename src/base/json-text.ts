// Shortens text for rows and messages, whose limits count bytes of JSON. There, one UTF-16 code unit takes up to three
// bytes, or six if it is a control character or a lone surrogate.
import { Buffer } from 'node:buffer'

const jsonBytes = (value: unknown): number => Buffer.byteLength(JSON.stringify(value))
const QUOTES_BYTES = 2

/** The longest start of `text` that takes at most `bytesMax` between its quotes. It splits no surrogate pair. */
export function truncateForJson(text: string, bytesMax: number): string {
  let bytes = 0
  let length = 0
  for (const character of text) {
    bytes += jsonBytes(character) - QUOTES_BYTES
    if (bytes > bytesMax) break
    length += character.length
  }
  return text.slice(0, length)
}

/** Truncates one field as far as necessary for the whole object to take at most `bytesMax`. */
export function withFieldTruncated<Field extends string, T extends Readonly<Record<Field, string>>>(object: T,
  field: Field, bytesMax: number): T {
  if (jsonBytes(object) <= bytesMax) return object
  const roomBytes = bytesMax - jsonBytes({ ...object, [field]: '' })
  return { ...object, [field]: truncateForJson(object[field], roomBytes) }
}
