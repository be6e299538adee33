// The only binding to libpcap, through koffi, and synchronous only. Commands that capture load it, and the daemon only
// for `doctor`. There is one function for each call of pcap(3PCAP), and no policy.
import koffi, { type LibraryHandle } from 'koffi'
import { missingProgram } from '../base/requirements.ts'

/** Debian's name for the library, and that of other distributions. */
const LIBRARIES = ['libpcap.so.0.8', 'libpcap.so.1']
/** PCAP_ERRBUF_SIZE */
export const ERROR_OCTETS = 256
/** PCAP_NETMASK_UNKNOWN: only "ip broadcast" would need it. */
const NO_NETMASK = 0xffff_ffff
/** struct pcap_if: next, name, description, addresses, flags. */
const DEVICE_WORDS = 5

export type Pcap = ReturnType<typeof loadPcap>

let loaded: Pcap | undefined

/** @throws AbsentError */
export function pcapLibrary(): Pcap {
  return loaded ??= loadPcap()
}

function loadPcap() {
  const library = openLibrary()
  const compile = library.func('int pcap_compile(uintptr_t, void *, const char *, int, uint32_t)')
  // It comes with libc, on which libpcap depends.
  const memcpy = library.func('void *memcpy(void *, uintptr_t, size_t)')
  return {
    /** Returns a handle, or 0 if memory is short. */
    openDead: library.func('uintptr_t pcap_open_dead(int, int)') as (link: number, snapOctets: number) => number,
    /** Returns 0 and fills the struct `program`, or returns -1, and getError() has the reason. */
    compile: (handle: number, program: Uint8Array, filter: string): number => compile(handle, program, filter, 1, NO_NETMASK),
    getError: library.func('const char *pcap_geterr(uintptr_t)') as (handle: number) => string,
    freeCode: library.func('void pcap_freecode(void *)') as (program: Uint8Array) => void,
    offlineFilter: library.func('int pcap_offline_filter(void *, void *, void *)') as
      (program: Uint8Array, header: Uint8Array, packet: Uint8Array) => number,
    create: library.func('uintptr_t pcap_create(const char *, void *)') as (device: string, error: Uint8Array) => number,
    setSnapOctets: library.func('int pcap_set_snaplen(uintptr_t, int)') as (handle: number, octets: number) => number,
    setPromiscuous: library.func('int pcap_set_promisc(uintptr_t, int)') as (handle: number, yes: number) => number,
    setTimeoutMs: library.func('int pcap_set_timeout(uintptr_t, int)') as (handle: number, ms: number) => number,
    setBufferOctets: library.func('int pcap_set_buffer_size(uintptr_t, int)') as (handle: number, octets: number) => number,
    /** Returns 0, a positive warning, or a negative error. */
    activate: library.func('int pcap_activate(uintptr_t)') as (handle: number) => number,
    statusText: library.func('const char *pcap_statustostr(int)') as (status: number) => string,
    linkType: library.func('int pcap_datalink(uintptr_t)') as (handle: number) => number,
    linkName: library.func('const char *pcap_datalink_val_to_name(int)') as (link: number) => string | null,
    setFilter: library.func('int pcap_setfilter(uintptr_t, void *)') as (handle: number, program: Uint8Array) => number,
    setNonBlocking: library.func('int pcap_setnonblock(uintptr_t, int, void *)') as
      (handle: number, yes: number, error: Uint8Array) => number,
    /**
     * Returns 1 and sets the addresses of the header and the packet; 0 if there is no packet; negative for an error.
     */
    next: library.func('int pcap_next_ex(uintptr_t, void *, void *)') as
      (handle: number, header: BigUint64Array, packet: BigUint64Array) => number,
    close: library.func('void pcap_close(uintptr_t)') as (handle: number) => void,
    /** The names of the devices that can be captured on. */
    devices: (): string[] => devicesOf(library, memcpy),
    /** Fills `to` from an address that a call has returned. */
    copy: memcpy as (to: Uint8Array, from: bigint, octets: number) => void,
  }
}

export function hasLibpcap(): boolean {
  return findLibrary() !== null
}

function openLibrary(): LibraryHandle {
  const library = findLibrary()
  if (library === null) throw missingProgram('libpcap')
  return library
}

function findLibrary(): LibraryHandle | null {
  for (const name of LIBRARIES) {
    try {
      return koffi.load(name)
    } catch {
      continue
    }
  }
  return null
}

function devicesOf(library: LibraryHandle, memcpy: (...words: unknown[]) => unknown): string[] {
  const list = new BigUint64Array(1)
  if (library.func('int pcap_findalldevs(void *, void *)')(list, new Uint8Array(ERROR_OCTETS)) !== 0) return []
  const names: string[] = []
  const device = new BigUint64Array(DEVICE_WORDS)
  for (let at = list[0]!; at !== 0n; at = device[0]!) {
    memcpy(device, at, device.byteLength)
    names.push(koffi.decode(device[1]!, 'char', -1) as string)
  }
  library.func('void pcap_freealldevs(uintptr_t)')(list[0])
  return names
}
