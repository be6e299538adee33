// The independent witness: packets of a device as libpcap sees them, with the kernel's time stamps.
import { constants } from 'node:os'
import { AbsentError, KernelError, NotFoundError, UsageError } from '../../base/errors.ts'
import { ERROR_OCTETS, type Pcap, pcapLibrary } from '../libpcap.ts'
import { withProgram } from './pcap-filter.ts'

/** Of a packet so much is kept, which is all of it but for some super-frames. */
export const WITNESS_SNAP_OCTETS = 65_535
/** Packets wait here, in the kernel, while others are being handled. */
export const KERNEL_BUFFER_OCTETS = 16 << 20
/** How long the kernel gathers packets, and how often we look for them. Their times do not depend on it. */
const LOOK_MS = 20
/** Packets that are handled before others, a signal perhaps, have their turn. */
const TURN_PACKETS = 1000
const LINK_ETHERNET = 1
/** PCAP_ERROR_…, of pcap/pcap.h */
const NO_SUCH_DEVICE = -5
const PERMISSION_DENIED = -8
const NOT_UP = -9
const PROMISCUOUS_DENIED = -11
/** struct pcap_pkthdr: seconds, microseconds, octets that were kept, octets on the wire. */
const HEADER_OCTETS = 24

type Witness = { close(): void }

export type WitnessedFrame = Readonly<{
  /** An Ethernet frame in its first `lengthOctets`; the next one overwrites it. */
  frame: DataView<ArrayBuffer>
  lengthOctets: number
  /** On the wire. */
  originalOctets: number
  /** When the kernel saw it, since 1970-01-01 UTC. */
  seconds: number
  microseconds: number
}>

type WitnessOptions = {
  device: string
  /** pcap-filter(7); empty: every packet. */
  filter: string
  /** Called for each packet. An error that it throws goes to `onError` and ends the capture. */
  onFrame: (witnessed: WitnessedFrame) => void
  onError: (error: unknown) => void
  /** Whoever takes the packets should get no more now: they wait in the kernel, as long as they fit there. */
  isBehind?: () => boolean
}

/**
 * Show every packet that passes `device`, in both directions, until closed.
 * @throws AbsentError    no libpcap, or no right to capture
 * @throws NotFoundError  no such device in this network namespace
 * @throws UsageError     the filter is wrong, or the device does not carry Ethernet frames
 * @throws KernelError    the device is down
 */
export function openWitness({ device, filter, isBehind = () => false, onFrame, onError }: WitnessOptions): Witness {
  const pcap = pcapLibrary()
  const handle = openDevice(pcap, device)
  try {
    const link = pcap.linkType(handle)
    if (link !== LINK_ETHERNET) {
      throw new UsageError(`device ${device} is not an Ethernet device (${pcap.linkName(link)})`, { device })
    }
    const fault = withProgram(pcap, handle, filter, program =>
      pcap.setFilter(handle, program) === 0 ? null : pcap.getError(handle))
    if (fault !== null) throw new UsageError(`invalid filter "${filter}": ${fault}; see pcap-filter(7)`, { filter })
    if (pcap.setNonBlocking(handle, 1, new Uint8Array(ERROR_OCTETS)) !== 0) throw failed(pcap, handle, device)
  } catch (error) {
    pcap.close(handle)
    throw error
  }
  let timer: NodeJS.Timeout | undefined
  let isOpen = true
  const close = (): void => {
    if (!isOpen) return
    isOpen = false
    clearTimeout(timer)
    pcap.close(handle)
  }
  const read = makeReader(pcap, handle)
  const look = (): void => {
    try {
      for (let n = 0; n < TURN_PACKETS && isOpen; n++) {
        const witnessed = isBehind() ? null : read()
        if (witnessed === null) {
          timer = setTimeout(look, LOOK_MS)
          return
        }
        onFrame(witnessed)
      }
      if (isOpen) timer = setTimeout(look, 0)
    } catch (error) {
      close()
      onError(error)
    }
  }
  look()
  return { close }
}

function openDevice(pcap: Pcap, device: string): number {
  const error = new Uint8Array(ERROR_OCTETS)
  const handle = pcap.create(device, error)
  if (handle === 0) throw new AbsentError(`cannot capture on ${device}: ${textOf(error)}`, { device })
  pcap.setSnapOctets(handle, WITNESS_SNAP_OCTETS)
  pcap.setPromiscuous(handle, 1)
  pcap.setTimeoutMs(handle, LOOK_MS)
  pcap.setBufferOctets(handle, KERNEL_BUFFER_OCTETS)
  const status = pcap.activate(handle)
  if (status >= 0) return handle
  const fault = faultOf(pcap, handle, device, status)
  pcap.close(handle)
  throw fault
}

function faultOf(pcap: Pcap, handle: number, device: string, status: number): Error {
  if (status === NO_SUCH_DEVICE) return unknownDevice(device, pcap.devices())
  if (status === PERMISSION_DENIED || status === PROMISCUOUS_DENIED) {
    return new AbsentError('packet capture requires root or CAP_NET_RAW', { device })
  }
  if (status === NOT_UP) {
    return new KernelError('capture', constants.errno.ENETDOWN, { device }, `run \`ip link set dev ${device} up\``)
  }
  return new AbsentError(`cannot capture on ${device}: ${pcap.getError(handle) || pcap.statusText(status)}`, { device })
}

/** Answers the next packet, or null when there is none now. */
function makeReader(pcap: Pcap, handle: number): () => WitnessedFrame | null {
  const headerPlace = new BigUint64Array(1)
  const packetPlace = new BigUint64Array(1)
  const header = new DataView(new ArrayBuffer(HEADER_OCTETS))
  const headerOctets = new Uint8Array(header.buffer)
  const frame = new DataView(new ArrayBuffer(WITNESS_SNAP_OCTETS))
  const frameOctets = new Uint8Array(frame.buffer)
  return () => {
    const count = pcap.next(handle, headerPlace, packetPlace)
    if (count === 0) return null
    if (count < 0) throw failed(pcap, handle, '')
    pcap.copy(headerOctets, headerPlace[0]!, HEADER_OCTETS)
    const lengthOctets = Math.min(WITNESS_SNAP_OCTETS, header.getUint32(16, true))
    pcap.copy(frameOctets, packetPlace[0]!, lengthOctets)
    return {
      frame, lengthOctets, originalOctets: header.getUint32(20, true),
      seconds: Number(header.getBigInt64(0, true)), microseconds: Number(header.getBigInt64(8, true)),
    }
  }
}

function failed(pcap: Pcap, handle: number, device: string): Error {
  return new AbsentError(`capture stopped: ${pcap.getError(handle)}`, { device })
}

function textOf(octets: Uint8Array): string {
  return Buffer.from(octets.subarray(0, octets.indexOf(0))).toString()
}

function unknownDevice(device: string, known: string[]): Error {
  // libpcap also lists what is not a device of the network, such as "any" and "nflog".
  const names = known.filter(name => !/^(any|nf|bluetooth|usb|dbus)/.test(name)).join(', ')
  return new NotFoundError(
    `device ${device} not found in this network namespace; available devices: ${names}`, { device })
}
