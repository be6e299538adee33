// hot: whether a published port accepts a client, on the node where the client arrives
//
// Every packet is checked, in both directions, so removing a client from the list ends its connections.
import { ipv4Destination, ipv4Source } from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE } from '../../wire/ipv6.ts'
import { writeClient, writeVirtual } from '../conntrack/addresses.ts'
import { FLOW_CLIENT, FLOW_KIND, FLOW_PORTS, FLOW_VIRTUAL, KIND_IPV6_CLIENT, protocolOf } from '../conntrack/memory.ts'
import { flowWord } from '../conntrack/table.ts'
import { ALLOW_RANGE_WORDS, PUBLISHED_AT_ALLOW } from '../fib/published.ts'
import { findPublished, findPublished6, publishedWord, type Tables } from '../fib/tables.ts'
import { isIpv6 } from '../frame.ts'
import type { Plane } from '../plane.ts'
import { ADDRESS_BYTES, ADDRESSES } from './allowed-clients-state.ts'

/** plane.frame comes from a client, and has its ports. */
export function allowsRequest(plane: Plane, protocol: number): boolean {
  const { frame, tables } = plane
  const { view } = plane.ring
  const { l3At } = frame
  const port = view.getUint16(frame.transportAt + 2)
  return isIpv6(frame) ? allows6(tables, protocol, view, l3At + IPV6_SOURCE, l3At + IPV6_DESTINATION, port)
    : allows4(tables, protocol, ipv4Source(view, l3At), ipv4Destination(view, l3At), port)
}

/** @param flow of a client that arrived at this node */
export function allowsReply(plane: Plane, flow: number): boolean {
  const { flows, tables } = plane
  const kind = flowWord(flows, flow, FLOW_KIND)
  const port = flowWord(flows, flow, FLOW_PORTS) & 0xffff
  if ((kind & KIND_IPV6_CLIENT) === 0) {
    return allows4(tables, protocolOf(kind), flowWord(flows, flow, FLOW_CLIENT), flowWord(flows, flow, FLOW_VIRTUAL),
      port)
  }
  writeClient(flows, flow, ADDRESSES, 0)
  writeVirtual(flows, flow, ADDRESSES, ADDRESS_BYTES)
  return allows6(tables, protocolOf(kind), ADDRESSES, 0, ADDRESS_BYTES, port)
}

function allows4(tables: Tables, protocol: number, client: number, called: number, port: number): boolean {
  const list = listOf(tables, findPublished(tables, protocol, called, port))
  return list === 0 || isListed(tables.words, list, 0, 0, 0, client | 0)
}

function allows6(tables: Tables, protocol: number, view: DataView, clientAt: number, calledAt: number,
  port: number): boolean {
  const list = listOf(tables, findPublished6(tables, protocol, view, calledAt, port))
  return list === 0 || isListed(tables.words, list, view.getInt32(clientAt), view.getInt32(clientAt + 4),
    view.getInt32(clientAt + 8), view.getInt32(clientAt + 12))
}

function listOf(tables: Tables, published: number): number {
  return published < 0 ? 0 : publishedWord(tables, published, PUBLISHED_AT_ALLOW)
}

export function isListed(words: Int32Array, list: number, a: number, b: number, c: number, d: number): boolean {
  let low = 0
  let high = words[list]!
  while (low < high) {
    const middle = low + high >> 1
    const at = list + 1 + middle * ALLOW_RANGE_WORDS
    if (compare(words, at, a, b, c, d) < 0) high = middle
    else if (compare(words, at + 4, a, b, c, d) > 0) low = middle + 1
    else return true
  }
  return false
}

/** Negative if the address a, b, c, d is below the one at `at`, and positive if it is above. */
function compare(words: Int32Array, at: number, a: number, b: number, c: number, d: number): number {
  return compareWords(a, words[at]!) || compareWords(b, words[at + 1]!) || compareWords(c, words[at + 2]!)
    || compareWords(d, words[at + 3]!)
}

function compareWords(a: number, b: number): number {
  return a === b ? 0 : a >>> 0 < b >>> 0 ? -1 : 1
}
