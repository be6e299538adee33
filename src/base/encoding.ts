// Text files as editors save them.
import { UsageError } from './errors.ts'

const MARKS: readonly (readonly [encoding: string, ...bytes: number[]])[] =
  [['utf-16le', 0xff, 0xfe], ['utf-16be', 0xfe, 0xff]]

/** Characters that look like a space, or like nothing, and are not white space to YAML. They come with pasted text. */
export const UNUSUAL_SPACE = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u2060\u3000\ufeff]/

/** UTF-8, unless the file starts with a UTF-16 byte order mark, as Windows writes it. */
export function encodingOf(bytes: Uint8Array): string {
  return MARKS.find(([, ...mark]) => mark.every((byte, n) => bytes[n] === byte))?.[0] ?? 'utf-8'
}

/**
 * The text without a byte order mark, and with "\n" for every kind of line end.
 * @throws UsageError with `path` and the line of the first invalid byte or NUL
 */
export function plainText(bytes: Uint8Array, path: string): string {
  const encoding = encodingOf(bytes)
  const refuse = (before: string, why: string): UsageError => {
    const line = before.split(/\r\n?|\n/).length
    return new UsageError(`${path}:${line}: ${why}; save the file as UTF-8`, { path, line })
  }
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    throw refuse(validPrefix(bytes, encoding), `the line is not valid ${encoding.toUpperCase()}`)
  }
  const nul = text.indexOf('\0')
  if (nul >= 0) throw refuse(text.slice(0, nul), 'the line contains a NUL byte')
  return text.replaceAll(/\r\n?/g, '\n')
}

/** The text before the first invalid byte. A valid file may contain U+FFFD too, so this searches by decoding. */
function validPrefix(bytes: Uint8Array, encoding: string): string {
  let text = ''
  for (let valid = 0, invalid = bytes.length + 1; invalid - valid > 1;) {
    const length = (valid + invalid) >> 1
    try {
      text = new TextDecoder(encoding, { fatal: true }).decode(bytes.subarray(0, length), { stream: true })
      valid = length
    } catch {
      invalid = length
    }
  }
  return text
}

/** "U+00A0" */
export function codePointOf(character: string): string {
  return `U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}`
}
