// Captures what reaches a device before any host firewall sees it, with libpcap through the package `cap`. That package
// is built only where a compiler and libpcap-dev are installed. It does not expose the kernel's timestamps; use
// capture.ts for those. Main thread only: its callback runs on the default event loop, and in a worker the first packet
// ends the process.
import { isMainThread } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { AbsentError } from '../../base/errors.ts'
import { loadNativePackage } from '../native-package.ts'

/** Headers would be enough, but the package requests this much of each packet from libpcap. */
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
 * A Cap must never be garbage-collected or reopened: a handle inside it stays registered with the event loop, which
 * would write to freed memory. And destroying one that could not be opened stops a poll that was never started.
 */
const kept: Cap[] = []
/** Shared by all captures, so that the retained objects do not hold a buffer each. */
const packet = Buffer.from(new ArrayBuffer(PACKET_OCTETS))
const frame = new DataView(packet.buffer)

/**
 * Calls `onFrame` for each packet that matches the pcap-filter(7) expression, until the returned function is called.
 * Each frame is overwritten by the next.
 * @throws AbsentError without the package `cap`, the right to capture, or the device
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
