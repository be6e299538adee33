// When a node replaces its certificate, and who issues the new one.
import test from 'ava'
import { renewalDueMs } from '../../../cluster/identity/certificates.ts'
import { createIdentity, loadIdentity } from '../../../cluster/identity/files.ts'
import { NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { temporaryDirectory } from '../../store/directory.test-kit.ts'
import { CertificateRenewal, renewExpired } from './certificate-renewal.ts'
import { manager, trustPartsOf, worker } from './trust-parts.test-kit.ts'

const EARLIER_MS = NOW_MS - 70 * 86_400_000
const DUE_MS = renewalDueMs(manager.certificate)
const { notAfterMs, notBeforeMs } = manager.certificate

function setUp(identity, wallMs: number) {
  const parts = trustPartsOf(identity)
  parts.clock.wallMs = () => wallMs
  return { ...parts, renewal: new CertificateRenewal(parts, () => parts.calls.push('renewed')) }
}

const move = ({ cluster }) => cluster.address = { host: '192.0.2.9', port: 7946 }

for (const [what, wallMs, prepare, calls] of [
  ['a certificate that is not due', DUE_MS - 1, () => {}, []],
  ['one that is due', DUE_MS, () => {}, ['renewed']],
  ['one that has expired', notAfterMs + 1, () => {}, ['renewed', 'rewrite']],
  ['one for another address', NOW_MS, move, ['renewed']],
  ['one for an absent address', NOW_MS, parts => (move(parts), parts.node.transport.isListening = false),
    []],
  ['that of a demoted manager', DUE_MS, ({ cluster }) => cluster.isManager = false, []],
  ['one from the future, as other nodes confirm', EARLIER_MS, ({ node }) => node.tables.confirmedMs = EARLIER_MS, [
    'renewed',
  ]],
  ['one that only this clock puts in the future', EARLIER_MS, ({ node }) => node.tables.confirmedMs = notBeforeMs, []],
  ['one from the future, without other nodes', EARLIER_MS, () => {}, []],
  ['one that only other clocks put in the future', notBeforeMs, ({ node }) => node.tables.confirmedMs = EARLIER_MS, []],
]) {
  test(`${what} is ${calls.length > 0 ? 'replaced' : 'kept'}`, async t => {
    const parts = setUp(manager, wallMs)
    prepare(parts)
    const isRenewed = await parts.renewal.renewIfDue()
    t.deepEqual([parts.calls, isRenewed], [calls, calls.length > 0])
    t.is(parts.identity.current.certificate === manager.certificate, !isRenewed)
  })
}

test('a worker asks the managers every 10 s, and one that it is connected to at once', async t => {
  const { clock, cluster, renewal } = setUp(worker, DUE_MS)
  cluster.rpc.anyManager = (_, { includeDown }) => Promise.reject(new Error(`includeDown ${includeDown}`))
  await t.throwsAsync(renewal.renewIfDue(), { message: 'includeDown true' })
  clock.advance(9999)
  t.false(await renewal.renewIfDue())
  clock.advance(1)
  await t.throwsAsync(renewal.renewIfDue())
  const line = { exporter: new Uint8Array(32), call: name => Promise.reject(new Error(name)) }
  await t.throwsAsync(renewal.renewIfDue(line), { message: 'renew' })
})

test('a renewal does not replace the certificate of a role that has changed meanwhile', async t => {
  const { identity, renewal } = setUp(manager, DUE_MS)
  const renewing = renewal.renewIfDue()
  identity.update(worker)
  t.deepEqual([await renewing, identity.current.certificate], [false, worker.certificate])
})

test('at its start, only a manager with a valid CA renews an expired certificate, even if it cannot save it', async t => {
  const state = temporaryDirectory(t)
  const start = (identity, wallMs: number) =>
    renewExpired(identity, { ...setUp(identity, wallMs).host, config: { paths: { state } } })
  for (const [identity, wallMs] of [[manager, notAfterMs - 1], [worker, notAfterMs], [manager,
    manager.authority.notAfterMs]]) {
    t.is(await start(identity, wallMs), identity)
  }
  t.true((await start(manager, notAfterMs)).certificate.notAfterMs > notAfterMs)
  await createIdentity(state, manager)
  await start(manager, notAfterMs)
  t.true(loadIdentity(state).certificate.notAfterMs > notAfterMs)
})
