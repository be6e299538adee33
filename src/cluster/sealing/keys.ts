// From the mesh's key ring to the key of a network, and from that to the key of one way between two nodes:
// docs/explanation/security.md.
import { createHash, hkdfSync, type KeyObject } from 'node:crypto'
import { z } from 'zod'
import { KEY_OCTETS } from '../../wire/sealed.ts'
import { type KeyRing, noticeOf, ringNotice } from '../identity/keyring.ts'

const SECRET_OCTETS = 32
const SPI_OCTETS = 4

/** As managers hand it over, and as it is on disk. */
export const networkKey = z.strictObject({
  /** Its id, and when it was created: one that is made again under its name has other keys. */
  network: z.string().max(25),
  createdAt: z.string().max(32),
  /** What it comes from, and when that was made. */
  ring: ringNotice,
  madeAtMs: z.number().min(0).max(8e15),
  id: z.string(),
  secret: z.hex().length(2 * SECRET_OCTETS),
}).refine(({ id, secret }) => id === idOf(secret))
export type NetworkKey = z.output<typeof networkKey>

/** A node in a network, for as long as it remembers which sequence numbers it has used and accepted there. */
export type TunnelEnd = Readonly<{ node: string; salt: string }>

/** Every manager finds the same. Workers have the ring, too, but not the key of the authority. */
export function deriveNetworkKey(authorityKey: KeyObject, ring: KeyRing, network: string, createdAt: string): NetworkKey {
  const material = Buffer.concat([Buffer.from(authorityKey.export({ format: 'jwk' }).d!, 'base64url'),
    ...ring.current.map(({ octets }) => octets)])
  const secret = Buffer.from(hkdfSync('sha256', material, '', `tapmesh network 1 ${network} ${createdAt}`, SECRET_OCTETS))
    .toString('hex')
  return { network, createdAt, ring: noticeOf(ring), madeAtMs: ring.rotatedAtMs, id: idOf(secret), secret }
}

/** The sender's salt keeps nonces from coming twice, the receiver's ends what was recorded before its start. */
export function deriveTunnelKey({ secret }: Pick<NetworkKey, 'secret'>, from: TunnelEnd, to: TunnelEnd,
): { key: Uint8Array; spi: number } {
  const derived = hkdfSync('sha256', Buffer.from(secret, 'hex'), Buffer.from(from.salt + to.salt, 'hex'),
    `tapmesh tunnel 2 ${from.node} ${to.node}`, KEY_OCTETS + SPI_OCTETS)
  return { key: new Uint8Array(derived, 0, KEY_OCTETS), spi: new DataView(derived).getInt32(KEY_OCTETS) }
}

function idOf(secret: string): string {
  return createHash('sha256').update(Buffer.from(secret, 'hex')).digest('hex').slice(0, 16)
}
