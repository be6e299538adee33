// hot: the rate limit of ICMP errors. Each port has a few of its own, so no task can stop another's path MTU discovery.
import { PORTS_MAX } from '../fib/image.ts'

/** What a port gets even after other ports have used up the shared limit. */
export const ICMP_PER_PORT_SECOND = 10

type IcmpLimit = { icmpLeft: number; readonly icmpByPort: Int32Array; readonly nowSeconds: number }

/** For each slot, a second and the number of errors in it. */
export function makeIcmpByPort(): Int32Array {
  return new Int32Array(2 * PORTS_MAX)
}

/** Whether an error may be sent to the port in `slot`. If so, it is counted against the limit. */
export function takeIcmpError(limit: IcmpLimit, slot: number): boolean {
  const { icmpByPort, nowSeconds } = limit
  const sent = icmpByPort[2 * slot] === nowSeconds ? icmpByPort[2 * slot + 1]! : 0
  if (limit.icmpLeft > 0) limit.icmpLeft -= 1
  else if (sent >= ICMP_PER_PORT_SECOND) return false
  icmpByPort[2 * slot] = nowSeconds
  icmpByPort[2 * slot + 1] = sent + 1
  return true
}
