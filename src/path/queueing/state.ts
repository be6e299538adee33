// The queueing state of one packet worker. src/path/README.md describes the rules.
import { BULK_SENDERS, defaultSenders, RECEIVERS } from '../../kernel/io/port.ts'
import { PORTS_MAX } from '../fib/image.ts'
import { BulkFlows } from './bulk-flows.ts'
import { makeVerdicts } from './dropped-fragments.ts'
import { Overrun } from './overruns.ts'
import { ReadQueues } from './read-queues.ts'
import { SendQueues } from './send-queues.ts'

/** Shorter than for the sockets, because a task's light flows wait in the same TAP. */
export const TAP_INTERVAL_MS = 30
export const RECEIVE_INTERVAL_MS = 100

export type Queueing = {
  readonly flows: BulkFlows
  readonly sockets: SendQueues
  /** By bulk socket. */
  readonly overruns: readonly Overrun[]
  /** Of recent fragmented datagrams. */
  readonly verdicts: Int32Array
  /** By slot. */
  readonly taps: ReadQueues
  readonly receivers: ReadQueues
  /** The number of light sockets of all workers. */
  readonly senders: number
  /** A light flow takes the socket `lightSender | hash & lightMask`. */
  readonly lightSender: number
  readonly lightMask: number
  /** This worker's first among the bulk sockets of all workers. */
  readonly firstBulkSender: number
  /** After this time no flow is bulk. */
  bulkUntilSeconds: number
  /** Whether the frame that was admitted last may use tunnel GSO. */
  mayBypassSocket: boolean
}

/** With the default number of source ports, the light flows of a worker share one, and so their UDP GSO batches. */
export function makeQueueing(worker = 0, workers = 1, senders = defaultSenders(workers)): Queueing {
  const sockets = new SendQueues(workers)
  const isSpread = senders !== defaultSenders(workers)
  return {
    flows: new BulkFlows(sockets),
    sockets,
    overruns: Array.from({ length: BULK_SENDERS }, () => new Overrun()),
    verdicts: makeVerdicts(),
    taps: new ReadQueues(PORTS_MAX, TAP_INTERVAL_MS),
    receivers: new ReadQueues(RECEIVERS, RECEIVE_INTERVAL_MS),
    senders,
    lightSender: isSpread ? 0 : Math.ceil(worker * senders / workers),
    lightMask: isSpread ? senders - 1 : 0,
    firstBulkSender: worker * BULK_SENDERS,
    bulkUntilSeconds: -1,
    mayBypassSocket: true,
  }
}
