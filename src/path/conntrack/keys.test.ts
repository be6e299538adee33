// A packet must never match another conversation's flow, even if their hashes collide.
import test from 'ava'
import { foldIpv6, isFolded } from './addresses.ts'
import { isUsedDirectly, noteDirect } from './direct.ts'
import { add, byReply, byRequest, FLOW, makeAddresses, twoWorkers } from './flows.test-kit.ts'
import { findFragment, FRAGMENT_SECONDS, makeFragments, noteFragment } from './fragments.ts'
import { DATAGRAMS_SECONDS, KIND_IPV6, KIND_TRANSLATED } from './memory.ts'
import { NO_FLOW, removeFlow, ROW_MASK } from './table.ts'
import { discardFlow } from './tracking.ts'

const FOLDED = foldIpv6(makeAddresses(), 0)
const FLOW6 = { ...FLOW, kind: FLOW.kind | KIND_IPV6, client: FOLDED, source: FOLDED, addresses: makeAddresses() }

/** Tries enough keys for several collisions: a table of 8 flows has 16 chains and 512 tags. */
function findsAny(find: (change: number) => number): boolean {
  for (let change = 1; change < 40_000; change++) if (find(change) !== NO_FLOW) return true
  return false
}

const KEYS = [
  ['an IPv4 request', FLOW, byRequest, ['kind', 'client', 'virtual', 'ports'], 0],
  ['an IPv4 reply', FLOW, byReply, ['kind', 'backend', 'source', 'replyPorts'], 0],
  ['an IPv6 request', FLOW6, byRequest, ['kind', 'ports'], 32],
  ['an IPv6 reply', FLOW6, byReply, ['kind', 'backend', 'source', 'replyPorts'], 16],
] as const
for (const [name, flow, find, fields, addressBytes] of KEYS) {
  test(`${name} matches only if every word of its key is equal`, t => {
    const { owner } = twoWorkers()
    t.is(add(owner, flow), find(owner, flow))
    for (const field of fields) {
      const key = { ...flow }
      t.false(findsAny(change => {
        key[field] = flow[field] ^ change
        return find(owner, key)
      }), field)
    }
    for (let at = 0; at < addressBytes; at += 4) {
      const key = { ...flow, addresses: makeAddresses() }
      t.false(findsAny(change => {
        key.addresses.setInt32(at, change)
        return find(owner, key)
      }), `byte ${at}`)
    }
  })

  test(`every worker finds ${name} in a full table, until its flow is discarded`, t => {
    const { other, owner } = twoWorkers(64)
    const keys = Array.from({ length: 128 }, (_, n) => ({ ...flow, ports: n, replyPorts: n }))
    const flows = keys.map((key, n) => add(n % 2 === 0 ? owner : other, key))
    for (let n = 0; n < flows.length; n += 3) {
      discardFlow(owner, flows[n]!, 0)
      flows[n] = NO_FLOW
    }
    for (const worker of [owner, other]) t.deepEqual(keys.map(key => find(worker, key)), flows)
  })
}

test('the search for a conflicting claim skips the flows of the worker itself', t => {
  const { other, owner } = twoWorkers()
  for (const key of [FLOW, FLOW6]) {
    const flow = add(owner, key)
    t.deepEqual([byReply(owner, key, 1), byReply(other, key, 1)], [NO_FLOW, flow])
  }
})

test('a translated flow matches IPv6 requests and IPv4 replies', t => {
  const { owner } = twoWorkers()
  const flow = add(owner, { kind: FLOW.kind | KIND_TRANSLATED, addresses: makeAddresses() })
  t.deepEqual([byRequest(owner, FLOW6), byReply(owner), byRequest(owner), byReply(owner, FLOW6)],
    [flow, flow, NO_FLOW, NO_FLOW])
})

test('the hash of an IPv6 address is a multicast address, and depends on every byte', t => {
  const hashes = Array.from({ length: 16 }, (_, at) => {
    const address = makeAddresses()
    address.setUint8(at, 0)
    return foldIpv6(address, 0)
  })
  t.is(new Set(hashes).size, 16)
  t.true(hashes.every(hash => hash >>> 28 === 0xe && isFolded(hash)))
  t.false([0, FLOW.client, 0xdfff_ffff, 0xf000_0000].some(address => isFolded(address)))
})

test('a later fragment matches only its own datagram, for 30 seconds, while the flow exists', t => {
  const { owner } = twoWorkers(1)
  const fragments = makeFragments()
  const flow = add(owner)
  for (const id of [4, 5]) noteFragment(fragments, owner, 1, 2, 3, id, flow, 100)
  const find = (kind = 1, source = 2, destination = 3, id = 4, nowSeconds = 100) =>
    findFragment(fragments, owner, kind, source, destination, id, nowSeconds)
  t.false(findsAny(n => find(1 + n) || find(1, 2 + n) || find(1, 2, 3 + n) || find(1, 2, 3, 5 + n)))
  t.is(find(1, 2, 3, 4, 99 + FRAGMENT_SECONDS), flow)
  t.is(find(1, 2, 3, 4, 100 + FRAGMENT_SECONDS), NO_FLOW)
  removeFlow(owner, flow & ROW_MASK)
  t.is(find(), NO_FLOW)
  t.is(add(owner, { client: 9 }), flow)
  t.is(find(), NO_FLOW, 'another flow has the row')
})

test('every worker sees the ports of a direct conversation for at least five minutes', t => {
  const { other, owner } = twoWorkers()
  const ports = Array.from({ length: 200 }, (_, n) => n)
  const usedAt = (nowSeconds: number) => {
    noteDirect(owner, FLOW.kind, 7, 8, 9, nowSeconds)
    return ports.filter(port => isUsedDirectly(other, FLOW.kind, 1, 2, port))
  }
  for (const port of ports.slice(100)) noteDirect(owner, FLOW.kind, 1, 2, port, DATAGRAMS_SECONDS - 1)
  t.deepEqual(usedAt(DATAGRAMS_SECONDS), ports.slice(100))
  t.deepEqual(usedAt(2 * DATAGRAMS_SECONDS - 1), ports.slice(100))
  t.deepEqual(usedAt(2 * DATAGRAMS_SECONDS), [])
})

test('a client with very many direct conversations blocks no port of other clients', t => {
  const { owner } = twoWorkers()
  for (let port = 0; port < 30_000; port++) noteDirect(owner, FLOW.kind, 1, 2, port, 0)
  for (let client = 3; client < 100; client++) t.false(isUsedDirectly(owner, FLOW.kind, 1, client, 80))
})

test('a lookup reads at most 64 rows of a chain, and removed flows leave their chains', t => {
  for (const [name, key, find] of KEYS) {
    const { other, owner } = twoWorkers(128)
    const flow = add(owner, key)
    const newer = Array.from({ length: 64 }, () => add(owner, key))
    for (const one of newer) discardFlow(other, one, 0)
    t.is(find(owner, key), NO_FLOW, name)
    removeFlow(owner, newer[9]! & ROW_MASK)
    t.is(find(owner, key), flow, name)
  }
})
