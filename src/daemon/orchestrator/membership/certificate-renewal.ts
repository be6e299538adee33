// Replaces this node's certificate before it expires, and when the node's address has changed.
import { certify } from '../../../cluster/identity/ca.ts'
import { makeKeyPair, renewalDueMs } from '../../../cluster/identity/certificates.ts'
import { saveCertificate } from '../../../cluster/identity/files.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { requestRenewal } from '../../../cluster/identity/join-answers.ts'
import type { Line } from '../../../cluster/rpc/dial.ts'
import type { ClusterHost } from './host.ts'
import type { TrustParts } from './trust-parts.ts'

/** Between two requests: a manager that refused one does so for some time. */
const RENEW_EVERY_MS = 10_000

/**
 * For a manager that was switched off for months, or restored from an old backup. It signs rows as soon as it starts,
 * and the other nodes would reject those for good.
 */
export async function renewExpired(identity: Identity, { clock, config, log }: ClusterHost): Promise<Identity> {
  const { authority, authorityKey, certificate: { address, nodeId, nodeName, notAfterMs, role } } = identity
  const wallMs = clock.wallMs()
  if (authorityKey === null || wallMs < notAfterMs || wallMs >= authority.notAfterMs) return identity
  const { publicKey, privateKey } = makeKeyPair()
  const certificate = await certify(authority, authorityKey, { nodeId, nodeName, role, address }, publicKey, wallMs)
  const renewed = { ...identity, certificate, privateKey }
  try {
    await saveCertificate(config.paths.state, identity, renewed)
  } catch (error) {
    log.warn({ err: error }, 'failed to save the renewed certificate') // the next start issues another
  }
  log.info({ until: new Date(certificate.notAfterMs).toISOString() }, 'certificate renewed')
  return renewed
}

export class CertificateRenewal {
  readonly #parts: TrustParts
  readonly #onRenewed: () => void
  #renewAfterMs = 0

  constructor(parts: TrustParts, onRenewed = (): void => {}) {
    this.#onRenewed = onRenewed
    this.#parts = parts
  }

  /**
   * @param manager a connection to use instead of the listed managers
   * @returns whether there is a new certificate
   * @throws RpcError no manager gives one
   */
  async renewIfDue(manager?: Line): Promise<boolean> {
    const { cluster, host: { clock, log }, identity } = this.#parts
    const { certificate } = identity.current
    const hasMoved = cluster.node.transport.isListening && certificate.address !== cluster.address.host
    // It was issued while this node's clock was ahead.
    const isEarly = clock.wallMs() < certificate.notBeforeMs
      && (cluster.node.tables.confirmedMs ?? Infinity) < certificate.notBeforeMs
    const isDue = hasMoved || isEarly || clock.wallMs() >= renewalDueMs(certificate)
    // A demoted manager is about to get another certificate, and must not issue its own.
    const isDemoted = certificate.role === 'manager' && !cluster.isManager
    if (!isDue || isDemoted || (manager === undefined && clock.nowMs() < this.#renewAfterMs)) return false
    this.#renewAfterMs = clock.nowMs() + RENEW_EVERY_MS
    const renewed = await this.#obtain(manager)
    if (identity.current.certificate !== certificate) return false // the role has changed meanwhile
    identity.update(renewed)
    this.#onRenewed()
    // The other nodes have refused what this one has signed since the certificate expired.
    if (clock.wallMs() > certificate.notAfterMs) cluster.node.step({ type: 'rewrite' })
    log.info({ until: new Date(renewed.certificate.notAfterMs).toISOString() }, 'certificate renewed')
    return true
  }

  /** A worker asks a manager. A manager has the CA key, and may be the only one. */
  async #obtain(manager?: Line): Promise<Pick<Identity, 'certificate' | 'privateKey'>> {
    const { cluster: { address, rpc }, host: { clock }, identity } = this.#parts
    const { authority, authorityKey, certificate: { nodeId, nodeName, role } } = identity.current
    const member = { nodeId, nodeName, role, address: address.host }
    const request = (line: Line) => requestRenewal(line, member, address.port)
    if (authorityKey === null) return manager ? request(manager) : rpc.anyManager(request, { includeDown: true })
    const { publicKey, privateKey } = makeKeyPair()
    return { certificate: await certify(authority, authorityKey, member, publicKey, clock.wallMs()), privateKey }
  }
}
