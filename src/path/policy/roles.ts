// hot: which side opened a TCP connection that is older than its task's first policy, where the ports do not show it
//
// The main thread reads that from the task's sockets, and leaves a hint in the connection table: a row with VNI 0,
// which no packet has. A hint permits nothing. It only selects the direction whose rules decide.
import { PROTOCOL_TCP } from '../../wire/ipv4.ts'
import { ESTABLISHED_SECONDS } from '../conntrack/memory.ts'
import { addConnection, type Connections, directionOf, findConnection, hashKey, KEY_KIND, KEY_REMOTE, KEY_WORDS,
  leaseOf, NO_CONNECTION, renewConnection } from './connections.ts'
import { EGRESS, INGRESS } from './state.ts'

/** The start of the default net.ipv4.ip_local_port_range. */
export const FIRST_EPHEMERAL_PORT = 32_768
export const NO_HINT = -1

function makeKey(): Int32Array {
  return new Int32Array(KEY_WORDS)
}

const hint = makeKey()

/** A client's socket may have a VIP where its packets have the backend, so its hint has no peer address. */
function fillHint(key: Int32Array, direction: number): void {
  for (let n = 0; n < KEY_WORDS; n++) hint[n] = n >= KEY_REMOTE && direction === EGRESS ? 0 : key[n]!
  hint[KEY_KIND] = PROTOCOL_TCP << 24
}

function hasHint(t: Connections, key: Int32Array, direction: number, nowSeconds: number): boolean {
  fillHint(key, direction)
  const row = findConnection(t, hint, hashKey(t.seed, hint), nowSeconds)
  return row !== NO_CONNECTION && directionOf(row) === direction
}

/** The direction of the connection with this key, or NO_HINT. */
export function findHint(t: Connections, key: Int32Array, nowSeconds: number): number {
  if (hasHint(t, key, INGRESS, nowSeconds)) return INGRESS
  return hasHint(t, key, EGRESS, nowSeconds) ? EGRESS : NO_HINT
}

/** The hint lasts as long as an idle connection, but is evicted for connections if the table is full. */
export function addHint(t: Connections, key: Int32Array, direction: number, nowSeconds: number): void {
  fillHint(key, direction)
  const hash = hashKey(t.seed, hint)
  let row = findConnection(t, hint, hash, nowSeconds)
  if (row === NO_CONNECTION) row = addConnection(t, hint, hash, direction, nowSeconds)
  if (row !== NO_CONNECTION) renewConnection(t, row, leaseOf(t, row), nowSeconds + ESTABLISHED_SECONDS, false)
}
