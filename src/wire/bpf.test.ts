// Small classic BPF programs, written out. kernel/socket/pcap-filter.test.ts compares compiled ones with libpcap.
import test from 'ava'
import { bpfFault, type BpfInstruction, runBpf } from './bpf.ts'
import { octetsOf } from './vectors.test-kit.ts'

const PACKET = new DataView(Uint8Array.from(octetsOf('0102030445060708090a')).buffer)
const RETURN_A: BpfInstruction = [0x16, 0, 0, 0]

const runs: [name: string, program: BpfInstruction[], result: number][] = [
  ['a constant', [[0x06, 0, 0, 7]], 7],
  ['a word', [[0x20, 0, 0, 1], RETURN_A], 0x02030445],
  ['half a word', [[0x28, 0, 0, 8], RETURN_A], 0x090a],
  ['behind the end', [[0x28, 0, 0, 9], [0x06, 0, 0, 7]], 0],
  ['an octet behind X', [[0x01, 0, 0, 3], [0x50, 0, 0, 2], RETURN_A], 6],
  ['length on the wire', [[0x80, 0, 0, 0], RETURN_A], 1500],
  ['length of an IPv4 header', [[0xb1, 0, 0, 4], [0x87, 0, 0, 0], RETURN_A], 20],
  ['memory', [[0x00, 0, 0, 9], [0x02, 0, 0, 3], [0x00, 0, 0, 1], [0x61, 0, 0, 3], [0x0c, 0, 0, 0], RETURN_A], 10],
  ['memory of the last run', [[0x60, 0, 0, 3], RETURN_A], 0],
  ['below zero', [[0x00, 0, 0, 1], [0x14, 0, 0, 2], RETURN_A], 0xffff_ffff],
  ['multiplied', [[0x00, 0, 0, 0xffff_ffff], [0x24, 0, 0, 0xffff_ffff], RETURN_A], 1],
  ['divided by X, which is 0', [[0x00, 0, 0, 1], [0x3c, 0, 0, 0], [0x06, 0, 0, 7]], 0],
  ['the rest of a division', [[0x00, 0, 0, 17], [0x94, 0, 0, 5], RETURN_A], 2],
  ['shifted out', [[0x00, 0, 0, 1], [0x64, 0, 0, 32], RETURN_A], 0],
  ['shifted to the highest bit', [[0x00, 0, 0, 1], [0x64, 0, 0, 31], RETURN_A], 2 ** 31],
  ['negative', [[0x00, 0, 0, 1], [0x84, 0, 0, 0], RETURN_A], 0xffff_ffff],
  ['a jump over', [[0x05, 0, 0, 1], [0x06, 0, 0, 1], [0x06, 0, 0, 2]], 2],
  ['greater, without a sign', [[0x00, 0, 0, 2 ** 31], [0x25, 0, 1, 5], [0x06, 0, 0, 1], [0x06, 0, 0, 2]], 1],
]
for (const [name, program, result] of runs) {
  test(`runs: ${name}`, t => {
    t.is(bpfFault(program), null)
    t.is(runBpf(program, PACKET, 1500), result)
  })
}

const faults: [name: string, program: BpfInstruction[], why: RegExp][] = [
  ['nothing', [], /must have 1 to 4096/],
  ['too much', Array.from({ length: 4097 }, () => RETURN_A), /must have 1 to 4096/],
  ['no end', [[0x00, 0, 0, 1]], /does not end/],
  ['a jump out', [[0x15, 1, 0, 0], RETURN_A], /out of bounds/],
  ['a jump back', [[0x05, 0, 0, 0xffff_fffe], RETURN_A], /jumps backward or out of bounds at instruction 0/],
  ['memory that is not there', [[0x02, 0, 0, 16], RETURN_A], /memory/],
  ['division by zero', [[0x34, 0, 0, 0], RETURN_A], /divides by zero/],
  ['unknown arithmetic', [[0xc4, 0, 0, 1], RETURN_A], /ALU operation/],
]
for (const [name, program, why] of faults) test(`refused: ${name}`, t => t.regex(bpfFault(program) ?? '', why))
