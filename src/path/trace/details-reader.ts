// Reads what details.ts attaches to a record, and translates the numbers that only this node understands.
import { type Family, familyOf } from '../../base/ip.ts'
import { formatIpv4 } from '../../base/text.ts'
import { isUnknownSender, senderOf } from '../../kernel/io/port.ts'
import { type Scheduler, SCHEDULERS } from '../fib/rows.ts'
import { UNKNOWN_VTEP, vtepText } from '../vtep-numbers.ts'
import { DETAIL_BACKENDS, DETAIL_BACKENDS_MAX, DETAIL_FLOW_HASH, DETAIL_IS_ENCRYPTED, DETAIL_MARK, DETAIL_NUMBER,
  DETAIL_PEER, DETAIL_PEER_PORT, DETAIL_SCHEDULER, DETAIL_TURN, DETAIL_TURNS, DETAIL_WORDS, HOP_FROM_TUNNEL,
  HOP_TO_TUNNEL } from './memory.ts'

/** The outer headers at this node's socket. A port that is not known is 0. */
export type OuterHeaders = Readonly<
  { from: string; to: string; fromPort: number; toPort: number; isEncrypted: boolean }
>

/** A scheduler chose position `turn` of `turns`. `backends` are the addresses from position `first` on. All count from 0. */
type Choice = Readonly<{ scheduler: Scheduler; turn: number; turns: number; first: number; backends: string[] }>

/** The mark is the one that `tapmesh lb` shows. Without `choice`, the connection table had the packet's connection. */
export type BalancerRow = Readonly<{ mark: number; service: string; choice?: Choice | undefined }>

export type RecordDetails = Readonly<{ outer?: OuterHeaders | undefined; balancer?: BalancerRow | undefined }>

type BoundSockets = Readonly<
  { address: string; port: number; sourcePorts: readonly number[]; bulkPorts?: readonly number[] | undefined }
>

export type DetailContext = Readonly<{
  /** What the underlay sockets are bound to. */
  socketsOf(family: Family): BoundSockets | undefined
  /** @param rowMark the mark in the forwarding tables */
  serviceOf(rowMark: number): Omit<BalancerRow, 'choice'> | undefined
}>

type Owner = Readonly<{ number: number; hop: number; vtep: string }>

/** Empty if the row has been reused. */
export function readDetails(details: Int32Array, row: number, record: Owner, context: DetailContext): RecordDetails {
  const { hop, number } = record
  const at = row * DETAIL_WORDS
  const words = details.slice(at, at + DETAIL_WORDS)
  if (Atomics.compareExchange(details, at + DETAIL_NUMBER, number, number) !== number) return {}
  const outer = hop === HOP_FROM_TUNNEL || hop === HOP_TO_TUNNEL ? outerOf(words, record, context) : undefined
  const balancer = hop === HOP_FROM_TUNNEL ? undefined : balancerOf(words, context)
  return { ...outer && { outer }, ...balancer && { balancer } }
}

function outerOf(words: Int32Array, { hop, vtep }: Owner, context: DetailContext): OuterHeaders | undefined {
  if (words[DETAIL_PEER] === 0) return undefined
  const peer = isUnknownSender(words[DETAIL_PEER]!) ? vtep : vtepText(words[DETAIL_PEER]!)
  const sockets = peer === UNKNOWN_VTEP ? undefined : context.socketsOf(familyOf(peer))
  if (sockets === undefined) return undefined
  const { address, bulkPorts, port, sourcePorts } = sockets
  const [peerPort, isEncrypted] = [words[DETAIL_PEER_PORT]!, words[DETAIL_IS_ENCRYPTED] !== 0]
  if (hop === HOP_FROM_TUNNEL) return { from: peer, to: address, fromPort: peerPort, toPort: port, isEncrypted }
  const fromPort = senderOf(words[DETAIL_FLOW_HASH]!, sourcePorts, bulkPorts)
  return { from: address, to: peer, fromPort, toPort: peerPort, isEncrypted }
}

function balancerOf(words: Int32Array, context: DetailContext): BalancerRow | undefined {
  const service = words[DETAIL_MARK] === 0 ? undefined : context.serviceOf(words[DETAIL_MARK]!)
  const [turn, turns] = [words[DETAIL_TURN]!, words[DETAIL_TURNS]!]
  if (service === undefined || turns === 0) return service
  const first = turn - turn % DETAIL_BACKENDS_MAX
  const backends = [...words.subarray(DETAIL_BACKENDS)].slice(0, turns - first).map(address => formatIpv4(address))
  return { ...service, choice: { scheduler: SCHEDULERS[words[DETAIL_SCHEDULER]!]!, turn, turns, first, backends } }
}
