// Copies the pages of an SQLite write-ahead log into its database file, as a checkpoint does. The layout is that of
// SQLite, "Database File Format", section 4.1.
import { ftruncateSync, writeSync } from 'node:fs'

const HEADER_BYTES = 32
const PAGE_SIZE_AT = 8
const FRAME_HEADER_BYTES = 24
/** In the last frame of a transaction: the size of the database after it, in pages. */
const PAGE_COUNT_AT = 4

/** `frames` is SQLite's count of the committed frames. Those of a failed transaction or an earlier log may follow. */
export type WalPages = Readonly<{ log: Buffer; frames: number }>

export function writePages(fd: number, { log, frames }: WalPages): void {
  if (frames <= 0) return
  const pageBytes = log.readUInt32BE(PAGE_SIZE_AT)
  const frameAt = (frame: number): number => HEADER_BYTES + frame * (FRAME_HEADER_BYTES + pageBytes)
  const newest = new Map<number, number>()
  for (let frame = 0; frame < frames; frame++) newest.set(log.readUInt32BE(frameAt(frame)), frame)
  for (const [page, frame] of newest) {
    const start = frameAt(frame) + FRAME_HEADER_BYTES
    const position = (page - 1) * pageBytes
    for (let at = 0; at < pageBytes;) at += writeSync(fd, log, start + at, pageBytes - at, position + at)
  }
  ftruncateSync(fd, log.readUInt32BE(frameAt(frames - 1) + PAGE_COUNT_AT) * pageBytes)
}
