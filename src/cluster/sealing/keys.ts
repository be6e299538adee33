// Derives a network's key from the gossip key ring, and from that the key for one direction between two nodes:
// docs/explanation/security.md.
import { createHash, hkdfSync, type KeyObject } from 'node:crypto'
import { z } from 'zod'
import { KEY_OCTETS } from '../../wire/sealed.ts'
import { type KeyRing, noticeOf, ringNotice } from '../identity/keyring.ts'

const SECRET_OCTETS = 32
const SPI_OCTETS = 4

/** The format in which managers send a key, and in which it is stored. */
export const networkKey = z.strictObject({
  /** The network's ID and creation time: a network that is recreated under the same name has other keys. */
  network: z.string().max(25),
  createdAt: z.string().max(32),
  /** The key ring that it is derived from, and when that ring was created. */
  ring: ringNotice,
  madeAtMs: z.number().min(0).max(8e15),
  id: z.string(),
  secret: z.hex().length(2 * SECRET_OCTETS),
}).refine(({ id, secret }) => id === idOf(secret))
export type NetworkKey = z.output<typeof networkKey>

/** A node in a network, for as long as it remembers which sequence numbers it has used and accepted there. */
export type TunnelEnd = Readonly<{ node: string; salt: string }>

/** Every manager derives the same key. Workers cannot: they have the ring, but not the certificate authority's key. */
export function deriveNetworkKey(authorityKey: KeyObject, ring: KeyRing, network: string, createdAt: string): NetworkKey {
  const material = Buffer.concat([Buffer.from(authorityKey.export({ format: 'jwk' }).d!, 'base64url'),
    ...ring.current.map(({ octets }) => octets)])
  const secret = Buffer.from(hkdfSync('sha256', material, '', `tapmesh network 1 ${network} ${createdAt}`, SECRET_OCTETS))
    .toString('hex')
  return { network, createdAt, ring: noticeOf(ring), madeAtMs: ring.rotatedAtMs, id: idOf(secret), secret }
}

/** The sender's salt prevents nonce reuse, and the receiver's salt invalidates datagrams recorded before it started. */
export function deriveTunnelKey({ secret }: Pick<NetworkKey, 'secret'>, from: TunnelEnd, to: TunnelEnd,
): { key: Uint8Array; spi: number } {
  const derived = hkdfSync('sha256', Buffer.from(secret, 'hex'), Buffer.from(from.salt + to.salt, 'hex'),
    `tapmesh tunnel 2 ${from.node} ${to.node}`, KEY_OCTETS + SPI_OCTETS)
  return { key: new Uint8Array(derived, 0, KEY_OCTETS), spi: new DataView(derived).getInt32(KEY_OCTETS) }
}

function idOf(secret: string): string {
  return createHash('sha256').update(Buffer.from(secret, 'hex')).digest('hex').slice(0, 16)
}
