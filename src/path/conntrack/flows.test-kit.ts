// Flow tables that tests fill directly, without packets.
import { makeCounters } from '../counters.ts'
import { viewOf } from '../frames.test-kit.ts'
import { storeAddresses } from './addresses.ts'
import { FLOW_SHIFT, makeFlowMemory } from './memory.ts'
import { makeFlowRows } from './rows.ts'
import { enterFlow, findForward, findForward6, findReply6, type Flows, makeFlows, takeRow } from './table.ts'
import { STATE_IN_MIDDLE } from './tracking.ts'

export const FLOW = {
  kind: 6 << 24 | 4097,
  client: 0x0a000102,
  virtual: 0x0a000164,
  ports: 5000 << 16 | 8080,
  backend: 0x0a000109,
  source: 0x0a000101,
  replyPorts: 80 << 16 | 6000,
  mark: 256,
  state: STATE_IN_MIDDLE,
  backendId: 3,
  nowSeconds: 0,
  /** The IPv6 client, then the address that it called. */
  addresses: undefined as DataView | undefined,
}
export type Flow = typeof FLOW

/** The bytes 0x80 to 0x9f. */
export const makeAddresses = (): DataView => viewOf(Uint8Array.from({ length: 32 }, (_, n) => 0x80 + n))

/** `owner` is worker 1, so that the numbers of its flows differ from their rows. */
export function twoWorkers(capacity = 8): { owner: Flows; other: Flows } {
  const memories = [makeFlowMemory(capacity), makeFlowMemory(capacity)]
  const worker = (mine: number) => makeFlows(77, makeCounters(), { memories, mine, capacity })
  return { owner: worker(1), other: worker(0) }
}

export function add(flows: Flows, changes: Partial<Flow> = {}): number {
  const flow = { ...FLOW, ...changes }
  const row = takeRow(flows)
  if (flow.addresses !== undefined) storeAddresses(flows.own, row, flow.addresses, 0, 16)
  const { kind, client, virtual, ports, backend, source, replyPorts, mark } = flow
  flows.own.rows.set([kind, client, virtual, ports, backend, source, replyPorts, mark], row << FLOW_SHIFT)
  return enterFlow(flows, row, flow.state, flow.backendId, flow.nowSeconds)
}

export function byRequest(flows: Flows, { addresses, client, kind, ports, virtual }: Flow = FLOW): number {
  return addresses === undefined ? findForward(flows, kind, client, virtual, ports)
    : findForward6(flows, kind, addresses, 0, 16, ports)
}

export function byReply(flows: Flows, { addresses, backend, kind, replyPorts, source }: Flow = FLOW, skip = 0): number {
  return findReply6(flows, kind, backend, source, addresses!, 0, replyPorts, skip)
}

export const listed = (flows: Flows) => makeFlowRows(flows.shards, () => true, Infinity)
