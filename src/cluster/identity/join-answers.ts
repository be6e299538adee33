// The client's side of the calls for certificates and keys: the proof in a request, and the checks of a response.
import { sign } from 'node:crypto'
import type { Request, Response } from '../rpc/calls.ts'
import type { Line } from '../rpc/dial.ts'
import { tryBase36 } from './base36.ts'
import {
  isPairOf, type KeyPair, makeKeyPair, type NodeCertificate, readNodeCertificate, tryPrivateKey,
} from './certificates.ts'
import type { Identity } from './identity.ts'
import { decodeRing, type KeyRing } from './keyring.ts'
import type { Member, Role } from './member.ts'
import { SECRET_OCTETS, type JoinSecrets } from './token.ts'

/** `secrets` is null for a worker. */
export type SharedKeys = Readonly<{ ring: KeyRing; secrets: JoinSecrets | null }>

/** What the owner of a new key signs to prove that it has the key, on this connection. */
export function proofOctets(exporter: Uint8Array, publicKey: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from('tapmesh join 1\n'), exporter, publicKey])
}

/** The parts of a request that ask for a certificate: the key, and that we have it. */
export function keyRequest(keys: KeyPair, line: Pick<Line, 'exporter'>): { publicKey: Uint8Array; proof: Uint8Array } {
  const publicKey = keys.publicKey.export({ type: 'spki', format: 'der' })
  return { publicKey, proof: sign(null, proofOctets(line.exporter, publicKey), keys.privateKey) }
}

/** Asks a manager to certify a new key for `member`, whose gossip port is `port`. @throws RpcError */
export async function requestRenewal(line: Line, member: Member, port: number,
): Promise<Pick<Identity, 'certificate' | 'privateKey'>> {
  const keys = makeKeyPair()
  const answer = await line.call('renew', { ...keyRequest(keys, line), address: member.address, port })
  keysIn(answer, line)
  return { certificate: certificateIn(answer.certificate, line, keys, member), privateKey: keys.privateKey }
}

/** Asks a manager for the certificate of `member`, whose role has changed, and what goes with it. @throws RpcError */
export async function requestRole(line: Line, member: Member, port: number, handover: Request<'role'>['handover'],
): Promise<Pick<Identity, 'authorityKey' | 'certificate' | 'privateKey' | 'secrets'>> {
  const keys = makeKeyPair()
  const { address, role } = member
  const answer = await line.call('role', { ...keyRequest(keys, line), address, port, role, handover })
  const { authorityKey, secrets } = keysOfRole(answer, line, role)
  return { authorityKey, secrets, certificate: certificateIn(answer.certificate, line, keys, member),
    privateKey: keys.privateKey }
}

/** @throws RpcError they are not exactly those that a node with this role holds */
export function keysOfRole(answer: Response<'role'>, line: Line, role: Role,
): Pick<Identity, 'authorityKey' | 'ring' | 'secrets'> {
  const authorityKey = answer.authorityKey === null ? null : tryPrivateKey(Buffer.from(answer.authorityKey))
  const { ring, secrets } = keysIn(answer, line)
  const isWhole = role === 'manager'
    ? authorityKey !== null && isPairOf(authorityKey, line.authority.publicKey) && secrets !== null
    : answer.authorityKey === null && secrets === null
  if (!isWhole) throw line.unclear()
  return { authorityKey, ring, secrets }
}

/** @throws RpcError it is not the one that was asked for */
export function certificateIn(der: Uint8Array, line: Line, keys: KeyPair, asked: Partial<Member>): NodeCertificate {
  const certificate = readNodeCertificate(line.authority, der)
  if (typeof certificate === 'string') throw line.unclear()
  const names = Object.keys(asked) as (keyof Member)[]
  const isAsked = names.every(name => certificate[name] === asked[name])
  if (!isAsked || !isPairOf(keys.privateKey, certificate.publicKey)) throw line.unclear()
  return certificate
}

/** @throws RpcError */
export function keysIn(answer: Response<'keys'>, line: Line): SharedKeys {
  const ring = decodeRing(answer.ring)
  if (ring === null) throw line.unclear()
  if (answer.secrets === null) return { ring, secrets: null }
  const worker = tryBase36(answer.secrets.worker, SECRET_OCTETS)
  const manager = tryBase36(answer.secrets.manager, SECRET_OCTETS)
  if (worker === null || manager === null) throw line.unclear()
  return { ring, secrets: { worker, manager } }
}
