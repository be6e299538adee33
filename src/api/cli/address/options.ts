// The options that `address create` and `address update` share.
import { Option } from 'commander'
import type { FloatingAddressCreate } from '../../client.ts'

export type SharedOptions = Pick<FloatingAddressCreate, 'onPartition'>

export function onPartitionOption(): Option {
  return new Option('--on-partition <mode>', 'cluster (for a new address, the default): the holder needs a majority if '
    + 'the cluster requires one; continue: the last node still serves it, and each side of a partition has a holder')
    .choices(['cluster', 'continue'])
}
