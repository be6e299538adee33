// hot: the full addresses of flows with an IPv6 client: the client's own, and the one that it called
//
// A row has 32 bits for each address. They hold the corresponding IPv4 address (fib/ipv6.ts) or, if there is none, a
// hash. The 128 bits are in a parallel array, which IPv4 flows never touch.
import { reserveShared, SHARED_CHUNK_BYTES } from '../../kernel/io/shared-file.ts'
import { hash3 } from '../hash.ts'
import {
  ADDRESS_CLIENT, ADDRESS_VIRTUAL, ADDRESSES_SHIFT, addressesOffset, CHUNK_ADDRESS_ROWS, ROW_MASK, type Shard,
  SHARD_IS_PARTIAL, SHARD_SHIFT,
} from './memory.ts'

type Shards = Readonly<{ shards: readonly Shard[] }>

/** 224.0.0.0/4 is multicast, so a hashed address never equals the address of an endpoint, VIP or gateway. */
const FOLDED = 0xe0000000 | 0
const FOLD_SEED = 0x666f6c64

/** 32 bits that stand for the IPv6 address at `at`, the same on every node. Two addresses may share them. */
export function foldIpv6(view: DataView, at: number): number {
  return FOLDED | hashAddress(FOLD_SEED, view, at) & 0x0fffffff
}

export function isFolded(address: number): boolean {
  return address >> 28 === FOLDED >> 28
}

export function hashAddress(seed: number, view: DataView, at: number): number {
  return hashWords(seed, view.getInt32(at), view.getInt32(at + 4), view.getInt32(at + 8), view.getInt32(at + 12))
}

/** As hashAddress(), for a stored address. */
export function hashStored(seed: number, addresses: Int32Array, at: number): number {
  return hashWords(seed, addresses[at]!, addresses[at + 1]!, addresses[at + 2]!, addresses[at + 3]!)
}

/** One round for each word: a client chooses many bits of its address, and must not find collisions without the seed. */
function hashWords(seed: number, a: number, b: number, c: number, d: number): number {
  return hash3(hash3(hash3(hash3(seed, a, 0, 0), b, 0, 0), c, 0, 0), d, 0, 0)
}

/** Whether the address stored at `stored` equals the one at `at`. */
export function isStored(addresses: Int32Array, stored: number, view: DataView, at: number): boolean {
  return addresses[stored + 3] === view.getInt32(at + 12) && addresses[stored + 2] === view.getInt32(at + 8)
    && addresses[stored + 1] === view.getInt32(at + 4) && addresses[stored] === view.getInt32(at)
}

/**
 * Call it after takeRow() and before writing FLOW_KIND, which signals to other threads that the addresses can be read.
 */
export function storeAddresses(shard: Shard, row: number, view: DataView, clientAt: number, virtualAt: number): void {
  reserveAddresses(shard, row)
  const at = row << ADDRESSES_SHIFT
  for (let n = 0; n < 4; n++) {
    shard.addresses[at + ADDRESS_CLIENT + n] = view.getInt32(clientAt + (n << 2))
    shard.addresses[at + ADDRESS_VIRTUAL + n] = view.getInt32(virtualAt + (n << 2))
  }
}

/** The file takes space for addresses only near rows that have held an IPv6 flow. */
export function reserveAddresses(shard: Shard, row: number): void {
  const chunk = row / CHUNK_ADDRESS_ROWS | 0
  if (shard.reserved[chunk] !== 0) return
  shard.reserved[chunk] = 1
  const offset = shard.memory.offset + addressesOffset(shard.capacity) + chunk * SHARED_CHUNK_BYTES
  if (!reserveShared(shard.memory.kept, offset, SHARED_CHUNK_BYTES)) shard.head[SHARD_IS_PARTIAL] = 1
}

/** Writes the 16 bytes of the flow's client at `at`. */
export function writeClient(t: Shards, flow: number, view: DataView, at: number): void {
  writeStored(t, flow, ADDRESS_CLIENT, view, at)
}

/** Writes the 16 bytes of the address that the flow's client called at `at`. */
export function writeVirtual(t: Shards, flow: number, view: DataView, at: number): void {
  writeStored(t, flow, ADDRESS_VIRTUAL, view, at)
}

function writeStored(t: Shards, flow: number, which: number, view: DataView, at: number): void {
  const { addresses } = t.shards[flow >>> SHARD_SHIFT]!
  const from = ((flow & ROW_MASK) << ADDRESSES_SHIFT) + which
  for (let n = 0; n < 4; n++) view.setInt32(at + (n << 2), addresses[from + n]!)
}
