// Derives the hints of roles.ts from a task's TCP sockets.
import { type Connections, KEY_FLAGS, KEY_LOCAL, KEY_PORTS, KEY_REMOTE, KEY_TASK, KEY_WORDS } from './connections.ts'
import { FLAG_IPV6 } from './packet.ts'
import { addHint, FIRST_EPHEMERAL_PORT } from './roles.ts'
import { EGRESS, INGRESS } from './state.ts'

/** Addresses have 4 or 16 bytes. */
type TcpConnection = Readonly<{ address: Buffer; port: number; remoteAddress: Buffer; remotePort: number }>
export type TaskSockets = Readonly<{ listeners: readonly { port: number }[]; connections: readonly TcpConnection[] }>

const IPV4_MAPPED = Buffer.from('00000000000000000000ffff', 'hex')

/**
 * A task can listen on any port, so listening must open nothing. It counts only for the connections that exist now,
 * and never against a peer's port that looks like a server's.
 * @param task as in its GuardRow
 */
export function addHints(table: Connections, task: number, { connections, listeners }: TaskSockets,
  nowSeconds: number): void {
  const listening = new Set(listeners.map(({ port }) => port))
  for (const connection of connections) {
    const { port, remotePort } = connection
    if (Math.min(port, remotePort) < FIRST_EPHEMERAL_PORT) continue
    addHint(table, keyOf(task, connection), listening.has(port) ? INGRESS : EGRESS, nowSeconds)
  }
}

function keyOf(task: number, { address, port, remoteAddress, remotePort }: TcpConnection): Int32Array {
  const key = new Int32Array(KEY_WORDS)
  const start = address.subarray(0, IPV4_MAPPED.length).equals(IPV4_MAPPED) ? IPV4_MAPPED.length : 0
  const words = (address.length - start) / 4
  key[KEY_TASK] = task
  key[KEY_FLAGS] = words === 1 ? 0 : FLAG_IPV6
  key[KEY_PORTS] = (port << 16) | remotePort
  for (let n = 0; n < words; n++) {
    key[KEY_LOCAL + n] = address.readInt32BE(start + 4 * n)
    key[KEY_REMOTE + n] = remoteAddress.readInt32BE(start + 4 * n)
  }
  return key
}
