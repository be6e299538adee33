// The address range of a new overlay network.
import { UsageError } from '../../../base/errors.ts'
import { parseAddress, parsePrefix } from '../../../base/ip.ts'
import { capacityOfRange, checkRange } from '../../../cluster/networks/ipam.ts'
import type { NetworkSpec } from './views.ts'

/** @throws UsageError */
export function rangeOf({ ipRange, subnet }: NetworkSpec, gateway: string): { ipRange?: string } {
  if (ipRange === undefined) return {}
  if (subnet === undefined)
    throw new UsageError(`address range ${ipRange} needs a subnet that contains it; specify one`)
  const range = checkRange(ipRange, subnet)
  if (capacityOfRange(parsePrefix(range), parsePrefix(subnet), parseAddress(gateway)) > 0) return { ipRange: range }
  throw new UsageError(`address range ${ipRange} has no address for a task; specify a larger one`)
}
