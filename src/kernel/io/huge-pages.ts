// Memory in pages of 2 MiB, for what is read all over: a page that the processor has no translation
// for costs more than the octets that are read from it, and far more so on a virtual machine.
import { MADV_HUGEPAGE } from '../constants.ts'
import { addressOf, madvise } from '../syscalls.ts'

/** A multiple of every page size: arm64 kernels have pages of 4, 16 or 64 KiB. */
const ALIGNMENT_BYTES = 65_536

/** Ask for such pages for the first `octets`. A kernel without them refuses, and nothing is lost. */
export function preferHugePages(memory: ArrayBuffer | SharedArrayBuffer, octets = memory.byteLength): void {
  const { start, end } = alignedRange(addressOf(memory), octets)
  if (end > start) madvise(start, end - start, MADV_HUGEPAGE)
}

/** Rounds inward. That loses no huge page, whose own alignment is larger. */
export function alignedRange(address: number, lengthBytes: number): Readonly<{ start: number; end: number }> {
  return {
    start: Math.ceil(address / ALIGNMENT_BYTES) * ALIGNMENT_BYTES,
    end: Math.floor((address + lengthBytes) / ALIGNMENT_BYTES) * ALIGNMENT_BYTES,
  }
}
