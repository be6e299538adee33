// hot: the last source that each port was refused, which `tapmesh doctor` reports. It is kept even while nothing is
// traced, because a task announces a new address only a few times.
import { PORT_ID } from '../fib/image.ts'
import { portWord } from '../fib/tables.ts'
import type { Plane } from '../plane.ts'
import { SPOOFED_AT, SPOOFED_BYTES, SPOOFED_PORT, SPOOFED_SECONDS, SPOOFED_SOURCE, SPOOFED_WORDS } from './memory.ts'

/** @param bytes of the MAC, IPv4 or IPv6 address at `at` */
export function noteSpoofed(plane: Plane, slot: number, at: number, bytes: number): void {
  const { control, originMs } = plane.trace
  const row = SPOOFED_AT + slot * SPOOFED_WORDS
  control[row + SPOOFED_PORT] = portWord(plane.tables, slot, PORT_ID)
  control[row + SPOOFED_SECONDS] = originMs / 1000 + plane.nowSeconds
  control[row + SPOOFED_BYTES] = bytes
  for (let n = 0; 4 * n < bytes; n++) control[row + SPOOFED_SOURCE + n] = plane.ring.view.getInt32(at + 4 * n)
}
