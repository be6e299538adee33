// The output streams of logs and exec: Docker's multiplexing of stdout and stderr, and backpressure.
import { once } from 'node:events'
import type { Writable } from 'node:stream'

/** A frame of type `error` ends the stream with an error in the client. */
const STREAM_TYPES = { stdout: 1, stderr: 2, error: 3 } as const
const HEADER_BYTES = 8
/** The first version that has a content type for multiplexed streams. */
const MULTIPLEXED_SINCE_MINOR = 42

export type StreamName = keyof typeof STREAM_TYPES

export function streamType(tty: boolean, apiMinor: number): string {
  return `application/vnd.docker.${tty || apiMinor < MULTIPLEXED_SINCE_MINOR ? 'raw' : 'multiplexed'}-stream`
}

/** The output of a terminal has no frames. */
export function encodeOutput(tty: boolean, stream: StreamName, part: Uint8Array): Uint8Array {
  return tty ? part : encodeFrames(stream, [part])
}

export function encodeFrames(stream: StreamName, parts: readonly Uint8Array[]): Buffer {
  const frames = Buffer.alloc(parts.reduce((sum, { length }) => sum + HEADER_BYTES + length, 0))
  let at = 0
  for (const part of parts) {
    frames[at] = STREAM_TYPES[stream]
    frames.writeUInt32BE(part.length, at + 4)
    frames.set(part, at + HEADER_BYTES)
    at += HEADER_BYTES + part.length
  }
  return frames
}

/** Waits while the client is behind. @throws when `signal` fires */
export async function write(output: Writable, data: Uint8Array | string, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted()
  if (!output.write(data)) await once(output, 'drain', { signal })
}
