// hot: reads the time without allocating. A fractional number that a function returns is put on the heap, unless the
// engine happens to inline the function.
import { monotonicOffsetMs } from '../../base/clock.ts'
import { CLOCK_MONOTONIC } from '../constants.ts'
import { clockGettime } from '../syscalls.ts'
import type { Stamp } from './port.ts'
import { ADDRESS_STEP_OCTETS, makeAddressedRoom, type Ring } from './ring.ts'

/** The stamp uses the same time base as systemClock. */
export function makeStamp(ring: Ring): Stamp {
  const timespec = makeAddressedRoom(ring, 16)
  const originMs = monotonicOffsetMs()
  return (timesMs, index) => {
    clockGettime(CLOCK_MONOTONIC, ring.addresses[timespec / ADDRESS_STEP_OCTETS] as number)
    timesMs[index] = ring.view.getInt32(timespec, true) * 1000 + ring.view.getInt32(timespec + 8, true) / 1e6 - originMs
  }
}
