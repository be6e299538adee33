// Certificates that a wrong clock has issued, or that only seem to be from the future.
import test from 'ava'
import { makeCluster, NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { CertificateRenewal } from './certificate-renewal.ts'

const EARLIER_MS = NOW_MS - 70 * 86_400_000

/** The certificate was issued at NOW_MS, and this node's clock shows EARLIER_MS. */
async function renews(confirmedMs: number | null): Promise<boolean> {
  const current = await makeCluster()
  const node = { transport: { isListening: true }, tables: { confirmedMs } }
  return new CertificateRenewal({
    cluster: { node, isManager: true, address: { host: current.certificate.address } },
    host: { clock: { wallMs: () => EARLIER_MS, nowMs: () => 0 }, log: { info() {} } },
    identity: { current, update() {} },
  } as never).renewIfDue()
}

test('a certificate from the future is replaced only if other nodes confirm the time', async t => {
  t.deepEqual([await renews(EARLIER_MS), await renews(NOW_MS), await renews(null)], [true, false, false])
})
