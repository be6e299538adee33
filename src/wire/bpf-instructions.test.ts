// Each instruction of classic BPF, with the opcodes of linux/bpf_common.h.
import test from 'ava'
import { BPF_PROGRAM_MAX, bpfFault, type BpfInstruction, runBpf } from './bpf.ts'

const op = (code: number, value = 0): BpfInstruction => [code, 0, 0, value]
const [LD, LDX, ST, STX, RET, TAX, WITH_X, RET_A, LD_MEM, LDX_MEM, TXA] = [0, 1, 2, 3, 6, 7, 8, 0x16, 0x60, 0x61, 0x87]
const PACKET = new DataView(Uint8Array.of(0x45, 2, 3, 4).buffer)

/** The accumulator after these instructions, or the reason to refuse them. */
function run(...instructions: BpfInstruction[]): number | string {
  const program = [...instructions, op(RET_A)]
  return bpfFault(program) ?? runBpf(program, PACKET, 4)
}

test('arithmetic is unsigned and has 32 bits, with a constant or with X', t => {
  for (const [name, code, a, b, result] of [
    ['add', 0x04, 0x7fff_ffff, 1, 2 ** 31],
    ['add', 0x04, 5, 0, 5],
    ['mul', 0x24, 2 ** 31, 3, 2 ** 31],
    ['div', 0x34, 7, 2, 3],
    ['or', 0x44, 0x8000_0003, 6, 0x8000_0007],
    ['and', 0x54, 0x8000_0003, 0x8000_0006, 0x8000_0002],
    ['rsh', 0x74, 2 ** 31, 31, 1],
    ['rsh', 0x74, 2 ** 31, 32, 0],
    ['mod', 0x94, 7, 4, 3],
    ['xor', 0xa4, 0x8000_0003, 6, 0x8000_0005],
  ] as const) {
    t.is(run(op(LD, a), op(code, b)), result, name)
    t.is(run(op(LD, a), op(LDX, b), op(code | WITH_X)), result, name)
  }
})

test('conditional jumps compare with a constant or with X', t => {
  for (const [code, taken] of [[0x15, [2]], [0x25, [3, 4]], [0x35, [2, 3, 4]], [0x45, [2, 3]]] as const) {
    t.deepEqual([1, 2, 3, 4].filter(a => run(op(LD, a), [code, 1, 0, 2], op(RET)) === a), [...taken])
    t.deepEqual([1, 2, 3, 4].filter(a => run(op(LD, a), op(LDX, 2), [code | WITH_X, 1, 0, 0], op(RET)) === a), [
      ...taken,
    ])
  }
})

test('values move between the registers and the scratch memory', t => {
  t.is(run(op(LD, 7), op(TAX), op(LD, 0), op(TXA)), 7)
  t.is(run(op(LDX, 7), op(STX, 3), op(LD, 3), op(LD_MEM, 3)), 7)
  t.is(run(op(LD, 7), op(STX, 3)), 7)
})

test('a load can end at the last byte, and a load beyond it rejects the packet', t => {
  for (const [code, at, value] of [[0x30, 3, 4], [0x28, 2, 0x0304], [0x20, 0, 0x45020304]] as const) {
    t.deepEqual([run(op(LDX, 9), op(code, at)), run(op(code, at + 1), op(LD, 1))], [value, 0])
  }
  t.deepEqual([run(op(0xb1, 0), op(TXA)), run(op(0xb1, 4), op(TXA))], [20, 0])
  t.is(run(op(0x30, 0)), 0x45)
})

test('invalid instructions are refused before they run', t => {
  for (const code of [LD_MEM, LDX_MEM, ST, STX]) t.regex(String(run(op(code, 16))), /invalid scratch memory/)
  t.regex(String(run(op(0x55))), /unknown jump/)
  t.regex(String(run(op(LD), op(0x05, 1))), /out of bounds/)
  t.regex(String(run(op(0x94, 0))), /divides by zero/)
  t.is(run(op(0x94 | WITH_X), op(LD, 1)), 0, 'an X of 0 rejects the packet')
  t.is(bpfFault(Array.from({ length: BPF_PROGRAM_MAX }, () => op(RET))), null)
})
