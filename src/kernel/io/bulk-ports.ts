// The source ports of bulk flows, and the program with which a receiver queues them separately. This is a wire format.
//
// The ports from 49,088 form 16 blocks of 1,024. A worker's light port is near the start of a block, and its bulk ports
// are in the middle of the same one. The block selects the receiving worker, so a flow keeps it when it becomes bulk.
import type { Instruction } from '../socket/filter.ts'

const BLOCK_BITS = 10
const BLOCK_MASK = (1 << BLOCK_BITS) - 1
/** Blocks start this far below a multiple of their size, because some light ports do. */
const BLOCK_LEAD = 64
const BULK_OFFSET = 512
const BULK_PORTS = 64

// linux/bpf_common.h, linux/filter.h
const LOAD_WORD = 0x20
const LOAD_HALF = 0x28
const ADD = 0x04
const ADD_X = 0x0c
const MULTIPLY = 0x24
const AND = 0x54
const SHIFT_RIGHT = 0x74
const MODULO = 0x94
const JUMP_IF_EQUAL = 0x15
const A_TO_X = 0x07
const X_TO_A = 0x87
const RETURN_A = 0x16
const NETWORK_HEADER = -0x10_0000

export function firstBulkPort(lightPort: number): number {
  return (lightPort + BLOCK_LEAD & ~BLOCK_MASK) - BLOCK_LEAD + BULK_OFFSET
}

/**
 * For SO_ATTACH_REUSEPORT_CBPF. It returns the index of a socket in the order in which they were bound: the light ones
 * of all workers, then their bulk ones. If the bulk ones are closed, the kernel falls back to its hash.
 */
export function receiverProgram(family: 4 | 6, workers: number): Instruction[] {
  const step = (code: number, value = 0): Instruction => [code, 0, 0, value]
  const port = [step(LOAD_HALF, NETWORK_HEADER + (family === 4 ? 20 : 40)), step(ADD, BLOCK_LEAD)]
  const sourceHash = [step(LOAD_WORD, NETWORK_HEADER + (family === 4 ? 12 : 20)), step(MULTIPLY, 0x9e3779b1),
    step(SHIFT_RIGHT, 16),
    step(MULTIPLY, workers), step(SHIFT_RIGHT, 16)]
  const sendingWorker = [...port, step(SHIFT_RIGHT, BLOCK_BITS), step(AND, 15), step(MULTIPLY, workers),
    step(SHIFT_RIGHT, 4)]
  const worker = [...sendingWorker, step(A_TO_X), ...sourceHash, step(ADD_X), step(MODULO, workers), step(A_TO_X)]
  const light = [step(X_TO_A), step(RETURN_A)]
  const bulk = [step(X_TO_A), step(ADD, workers), step(RETURN_A)]
  return [...worker, ...port, step(AND, BLOCK_MASK & -BULK_PORTS), [JUMP_IF_EQUAL, light.length, 0, BULK_OFFSET],
    ...light, ...bulk]
}
