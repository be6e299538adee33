// Reads parts of files into one reused buffer. With a buffer for each part, the freed memory would stay resident.
import { readSync } from 'node:fs'

let buffer = Buffer.allocUnsafeSlow(1 << 20)

/** Frees the buffer now, instead of at a later garbage collection. */
export function freeReadBuffer(): void {
  buffer = Buffer.from(buffer.buffer.transfer(0))
}

/** The result is valid until the next call, and is shorter than `length` at the end of the file. */
export function readAt(fd: number, offset: number, length: number): Buffer {
  if (length > buffer.length) buffer = Buffer.allocUnsafeSlow(length)
  return buffer.subarray(0, readSync(fd, buffer, 0, length, offset))
}
