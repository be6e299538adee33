// Expressions of pcap-filter(7), compiled by libpcap itself into programs that can also be run elsewhere:
// see wire/bpf.ts.
import type { BpfInstruction } from '../../wire/bpf.ts'
import { type Pcap, pcapLibrary } from '../libpcap.ts'

/** struct bpf_program: how many instructions, and their address. */
const PROGRAM_OCTETS = 16
const INSTRUCTION_OCTETS = 8
const LINK_ETHERNET = 1

/**
 * The program for Ethernet frames, or libpcap's error message.
 * @throws AbsentError without libpcap
 */
export function compileFilter(expression: string, snapOctets: number): BpfInstruction[] | string {
  const pcap = pcapLibrary()
  const handle = pcap.openDead(LINK_ETHERNET, snapOctets)
  try {
    return withProgram(pcap, handle, expression, program => {
      const view = new DataView(program.buffer as ArrayBuffer)
      const octets = new Uint8Array(view.getUint32(0, true) * INSTRUCTION_OCTETS)
      pcap.copy(octets, view.getBigUint64(8, true), octets.length)
      const words = new DataView(octets.buffer)
      return Array.from({ length: octets.length / INSTRUCTION_OCTETS }, (_, n): BpfInstruction => {
        const at = n * INSTRUCTION_OCTETS
        return [words.getUint16(at, true), octets[at + 2]!, octets[at + 3]!, words.getUint32(at + 4, true)]
      })
    })
  } finally {
    pcap.close(handle)
  }
}

/** Passes the compiled program to `use`, and frees it afterwards. Returns the result, or libpcap's error message. */
export function withProgram<T>(pcap: Pcap, handle: number, expression: string, use: (program: Uint8Array) => T): T | string {
  const program = new Uint8Array(PROGRAM_OCTETS)
  if (pcap.compile(handle, program, expression) !== 0) return pcap.getError(handle)
  try {
    return use(program)
  } finally {
    pcap.freeCode(program)
  }
}
