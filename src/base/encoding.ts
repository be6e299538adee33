// Text files as editors save them.

const MARKS: readonly (readonly [encoding: string, ...octets: number[]])[] =
  [['utf-16le', 0xff, 0xfe], ['utf-16be', 0xfe, 0xff]]

/** UTF-8, or what the file's first octets say, as Windows writes it. */
export function encodingOf(octets: Uint8Array): string {
  return MARKS.find(([, ...mark]) => mark.every((octet, n) => octets[n] === octet))?.[0] ?? 'utf-8'
}

/** Without a byte order mark, and with "\n" at the end of lines, whatever the file has there. */
export function plainText(octets: Uint8Array): string {
  return new TextDecoder(encodingOf(octets)).decode(octets).replaceAll(/\r\n?/g, '\n')
}
