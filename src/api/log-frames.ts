// The client's side of a task's log in frames.
import { UsageError } from '../base/errors.ts'
import { FRAME, FrameReader } from './attach-frames.ts'

export type LoggedOutput = Readonly<{ from: 'stdout' | 'stderr'; octets: Uint8Array }>

/** @param read requests the log. A daemon of an earlier release refuses frames; all of its output is stdout. */
export async function* loggedOutput(read: (frames: true | undefined) => AsyncIterable<Uint8Array>,
): AsyncGenerator<LoggedOutput, void> {
  const reader = new FrameReader()
  try {
    for await (const data of read(true)) {
      for (const { kind, octets } of reader.read(data)) {
        yield { from: kind === FRAME.stderr ? 'stderr' : 'stdout', octets }
      }
    }
  } catch (error) {
    if (!(error instanceof UsageError) || !error.message.includes('frames')) throw error
    for await (const octets of read(undefined)) yield { from: 'stdout', octets }
  }
}
