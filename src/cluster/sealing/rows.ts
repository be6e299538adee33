// The row that a node publishes for each encrypted network in which it has endpoints. Nothing in it is secret.
import { z } from 'zod'

export const TABLE_SEALING = 'sealing'
export const SALT_OCTETS = 16
/** Keys of one network on one node: the newest, and those that slower nodes still need. */
export const NETWORK_KEYS_MAX = 4
export const FAULT_LETTERS_MAX = 300
/** Sixteen workers with sixteen source ports. */
const LANES_MAX = 256

/** Key "NODE/NETWORK", written by that node, signed. */
export const sealingRow = z.object({
  /** New whenever the node starts to serve the network, except when it resumes after a restart. */
  salt: z.hex().length(2 * SALT_OCTETS),
  lanes: z.int().min(1).max(LANES_MAX),
  /** Ids of the keys that it has, newest first. */
  keys: z.array(z.hex().length(16)).max(NETWORK_KEYS_MAX),
  /** Why it cannot get the newest key. */
  fault: z.string().max(FAULT_LETTERS_MAX).regex(/^[ -~]*$/).nullable(),
})
export type SealingRow = z.output<typeof sealingRow>

export const sealingRowKey = (nodeId: string, networkId: string): string => `${nodeId}/${networkId}`
