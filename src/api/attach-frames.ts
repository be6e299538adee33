// The frames that travel in both directions on an upgraded connection to a task's terminal or pipes. Each has a header
// (one byte for the kind, and a 32-bit length in network byte order), followed by the payload.
import { LimitError, UsageError } from '../base/errors.ts'
import type { WindowSize } from '../kernel/process/terminal.ts'

/** The value of the Upgrade header. */
export const ATTACH_PROTOCOL = 'tapmesh-attach'
/** The maximum payload of a frame; longer frames are refused. */
export const FRAME_OCTETS_MAX = 65_536
const HEADER_OCTETS = 5

/** stdin, stdout and stderr have the numbers of their descriptors. */
export const FRAME = {
  stdin: 0,
  stdout: 1,
  stderr: 2,
  /** Columns and rows, 16 bits each. */
  window: 3,
  /** End of file on stdin. */
  end: 4,
  /** The task has ended: {"exitCode":0,"state":"exited"}. */
  ended: 5,
} as const
type FrameKind = typeof FRAME[keyof typeof FRAME]
export type Frame = Readonly<{ kind: FrameKind; octets: Buffer }>

const NOTHING = new Uint8Array()

/** Encodes the bytes in as many frames as they need. */
export function framesOf(kind: FrameKind, octets: Uint8Array = NOTHING): Buffer {
  const parts: Uint8Array[] = []
  let at = 0
  do {
    const part = octets.subarray(at, at + FRAME_OCTETS_MAX)
    const header = Buffer.alloc(HEADER_OCTETS)
    header.writeUInt8(kind)
    header.writeUInt32BE(part.length, 1)
    parts.push(header, part)
    at += FRAME_OCTETS_MAX
  } while (at < octets.length)
  return Buffer.concat(parts)
}

export function windowFrame({ columns, rows }: WindowSize): Buffer {
  const octets = Buffer.alloc(4)
  octets.writeUInt16BE(columns)
  octets.writeUInt16BE(rows, 2)
  return framesOf(FRAME.window, octets)
}

/** @throws UsageError */
export function windowIn(octets: Buffer): WindowSize {
  if (octets.length !== 4) throw new UsageError('invalid window size frame: expected 16-bit columns and 16-bit rows')
  return { columns: octets.readUInt16BE(), rows: octets.readUInt16BE(2) }
}

/** Reassembles frames from a stream that may be cut anywhere. */
export class FrameReader {
  #rest: Buffer = Buffer.alloc(0)

  /**
   * Returns the frames that these bytes complete.
   * @throws UsageError for an unknown kind; LimitError for a frame that is too long
   */
  read(octets: Uint8Array): Frame[] {
    const all = this.#rest.length === 0 ? Buffer.from(octets.buffer, octets.byteOffset, octets.length)
      : Buffer.concat([this.#rest, octets])
    const frames: Frame[] = []
    let at = 0
    while (all.length - at >= HEADER_OCTETS) {
      const kind = all.readUInt8(at)
      const length = all.readUInt32BE(at + 1)
      if (!isKind(kind)) throw new UsageError(`unknown frame type ${kind}`)
      if (length > FRAME_OCTETS_MAX) {
        throw new LimitError(`frame of ${length} bytes exceeds the limit of ${FRAME_OCTETS_MAX}`)
      }
      const end = at + HEADER_OCTETS + length
      if (end > all.length) break
      frames.push({ kind, octets: all.subarray(at + HEADER_OCTETS, end) })
      at = end
    }
    this.#rest = all.subarray(at)
    return frames
  }
}

const KINDS: readonly number[] = Object.values(FRAME)

function isKind(kind: number): kind is FrameKind {
  return KINDS.includes(kind)
}
