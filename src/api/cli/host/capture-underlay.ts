// Captures the underlay with libpcap, which shows what is really on the wire independently of the packet path.
import { plural } from '../../../base/text.ts'
import { openWitness, type WitnessedFrame, WITNESS_SNAP_OCTETS } from '../../../kernel/socket/capture.ts'
import { frameLine, type OpenSealed, vxlanLine } from '../../../wire/dump.ts'
import { ETHERTYPE_IPV4, ETHERTYPE_IPV6, typeFieldAt } from '../../../wire/ether.ts'
import { pcapFileHeader, pcapRecordHeader } from '../../../wire/pcap.ts'
import { clockText, onStop, openCaptureFile } from './capture-output.ts'

export type UnderlayCapture = Readonly<{
  device: string
  filter: string
  /** UDP port of the tunnel. */
  port: number
  /** pcap file, "-" for stdout; undefined: one line per packet on stdout. */
  file: string | undefined
  packetsMax: number
  /** Decrypts datagrams for text output. A file keeps them as they were on the wire. */
  open: OpenSealed
}>
type Sink = Readonly<{ isBehind: boolean; take(witnessed: WitnessedFrame): void; close(): void }>

const ETHERTYPE_OCTETS = 2

/** Captures until `packetsMax` packets have passed or a signal stops it, then prints the count. */
export async function captureUnderlay({ device, filter, port, file, packetsMax, open }: UnderlayCapture): Promise<void> {
  const over = Promise.withResolvers<void>()
  const stop = () => over.resolve()
  let packets = 0
  let sink: Sink | null = null
  const onFrame = (witnessed: WitnessedFrame) => {
    if (packets >= packetsMax || sink === null) return
    packets++
    sink.take(witnessed)
    if (packets >= packetsMax) stop()
  }
  const unwatch = onStop(stop)
  try {
    const witness = openWitness({ device, filter, onFrame, onError: over.reject,
      isBehind: () => sink?.isBehind === true })
    try {
      sink = makeSink(file, port, open)
      process.stderr.write(`capturing on ${device}, filter "${filter}"\n`)
      await over.promise
    } finally {
      witness.close()
      sink?.close()
    }
  } finally {
    unwatch()
  }
  process.stderr.write(`${plural(packets, 'packet')} captured\n`)
}

function makeSink(path: string | undefined, port: number, open: OpenSealed): Sink {
  if (path === undefined) {
    const take = ({ frame, lengthOctets, microseconds, seconds }: WitnessedFrame) => {
      const line = lineOf(frame, lengthOctets, port, open)
      process.stdout.write(`${clockText(seconds * 1e6 + microseconds)} ${line}\n`)
    }
    return { isBehind: false, take, close: () => {} }
  }
  const file = openCaptureFile(path)
  file.write(pcapFileHeader(WITNESS_SNAP_OCTETS))
  const take = ({ frame, lengthOctets, microseconds, originalOctets, seconds }: WitnessedFrame) => {
    const header = pcapRecordHeader(seconds, microseconds, lengthOctets, originalOctets)
    // Write a copy, in one piece, because the capture reuses its buffer for the next packet.
    file.write(Buffer.concat([header, new Uint8Array(frame.buffer, 0, lengthOctets)]))
  }
  return { get isBehind() { return file.isBehind }, take, close: () => file.close() }
}

/** Formats an IP packet with its VXLAN payload, and anything else that the filter matches as a plain frame. */
function lineOf(frame: DataView, lengthOctets: number, port: number, open: OpenSealed): string {
  const typeAt = typeFieldAt(frame, 0, lengthOctets)
  const type = typeAt < 0 ? -1 : frame.getUint16(typeAt)
  if (type !== ETHERTYPE_IPV4 && type !== ETHERTYPE_IPV6) return frameLine(frame, 0, lengthOctets)
  const at = typeAt + ETHERTYPE_OCTETS
  return vxlanLine(frame, at, lengthOctets - at, port, open)
}
