// File names need not be UTF-8, so a copy holds them as strings with one character for each byte. The functions of
// node:path work on these; those of node:fs need bytesOf().
export type BytePath = string

export const bytePath = (text: string): BytePath => Buffer.from(text).toString('latin1')
export const bytesOf = (path: BytePath): Buffer => Buffer.from(path, 'latin1')
/** For messages. */
export const shown = (path: BytePath): string => bytesOf(path).toString()
