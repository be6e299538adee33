// A netlink socket of the fake kernel: dumps are empty, and changes succeed.
import { AbsentError } from '../../base/errors.ts'
import type { Rtnetlink } from '../../kernel/netlink/rtnetlink.ts'
import { asInstance } from './loader.test-kit.ts'

/** Each socket has fields that record where it was opened. A test may pass any object with these fields as a socket. */
export function makeNetlink<Place extends object>(
  placeNow: () => Place,
): { open(): Rtnetlink; placeOf(rt: Rtnetlink): Place } {
  return {
    open: () =>
      asInstance<Rtnetlink>({ ...placeNow(), dump: async () => [], change: async () => {}, changeSync() {}, close() {},
        get: type => Promise.reject(new AbsentError(`the fake kernel has no response to netlink request ${type}`)) }),
    placeOf: rt => rt as Rtnetlink & Place,
  }
}
