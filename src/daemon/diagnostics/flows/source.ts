// What the two sources of a collection have in common: the packet workers, and the kernel for the veth pairs.
import type { Direction } from '../../../cluster/policy/spec.ts'
import type { Needs } from '../../network/parts.ts'
import type { AddressBook } from './address-book.ts'
import type { End } from './ends.ts'
import type { FlowLog } from './flow-log.ts'

export type SourceParts = Needs<'clock' | 'config' | 'plane' | 'state'> & Readonly<{
  book: AddressBook
  flows: FlowLog
  /** The names of the policies that decide for a local task, or last did. */
  policiesOf(end: End, direction: Direction): string[]
  /** The name that a local task resolved to an outside address. */
  dnsNameOf(taskId: string, address: string): string | null
}>
