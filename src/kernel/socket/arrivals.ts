// What reaches a device, before any filter of the host has a say: by libpcap, through the package `cap`. It is
// compiled where a compiler and libpcap-dev are, and absent elsewhere. Who wants the kernel's time stamps,
// which the package does not hand over, takes capture.ts. Main thread only: its callback runs on the default
// event loop, and in a worker the first packet ends the process.
import { isMainThread } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { AbsentError } from '../../base/errors.ts'
import { loadNativePackage } from '../native-package.ts'

/** Headers are enough, but the package asks libpcap for this much of a packet. */
const PACKET_OCTETS = 65_535
/** Packets wait here, in the kernel, while one is being handled. */
const KERNEL_BUFFER_OCTETS = 1 << 20

type Cap = {
  open(device: string, filter: string, bufferOctets: number, packet: Buffer): string
  /** A second call does nothing. */
  close(): void
  removeAllListeners(): void
  on(event: 'packet', handler: (lengthOctets: number) => void): void
}

/**
 * No Cap may be collected, nor opened again: a handle inside it stays among those of the event loop for ever, which would
 * write to freed memory. And the end of one that could not be opened stops a poll that never began.
 */
const kept: Cap[] = []
/** Of all of them, so that those that are kept hold no buffer each. */
const packet = Buffer.from(new ArrayBuffer(PACKET_OCTETS))
const frame = new DataView(packet.buffer)

/**
 * Call `onFrame` for each packet that fits `filter`, pcap-filter(7), until the answer is called. The frame is
 * overwritten by the next one.
 * @throws AbsentError no package `cap`, no right to capture, or no such device
 */
export function watchArrivals(device: string, filter: string,
  onFrame: (frame: DataView, lengthOctets: number) => void): () => void {
  assert(isMainThread, 'arrivals are watched on the main thread')
  const { Cap } = loadNativePackage('cap', 'capturing underlay packets') as { Cap: new () => Cap }
  const cap = new Cap()
  kept.push(cap)
  try {
    cap.open(device, filter, KERNEL_BUFFER_OCTETS, packet)
  } catch (error) {
    throw new AbsentError(`cannot capture on ${device}: ${(error as Error).message}`, { device }, error)
  }
  cap.on('packet', lengthOctets => onFrame(frame, lengthOctets))
  return () => {
    cap.removeAllListeners()
    cap.close()
  }
}
