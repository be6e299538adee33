// Which recorded connections are superseded.
import test from 'ava'
import type { ConnectionView, PolicyView } from './client.ts'
import { currentConnections } from './current-connections.ts'

const party = (service: string | null) => ({ service, stack: null, task: null, labels: {}, address: null })
const seen = (verdict: string, second: number, more = {}) =>
  ({ direction: 'ingress', target: party('db'), peer: party('api'), network: 'shop', protocol: 'tcp', port: 5432,
    policies: ['db'], verdict, lastSeen: `2026-01-01T00:00:0${second}Z`, ...more }) as ConnectionView
const verdicts = (audit: boolean, ...all: ConnectionView[]) =>
  currentConnections(all, [{ name: 'db', spec: { audit } } as PolicyView]).map(({ verdict }) => verdict)

test('the newest verdict of a connection wins', t => {
  t.deepEqual(verdicts(true, seen('audited', 1), seen('denied', 2), seen('allowed', 3)), ['allowed'])
  t.deepEqual(verdicts(false, seen('allowed', 1), seen('denied', 2)), ['denied'])
})

test('an outside peer is identified by its DNS name', t => {
  const at = (address: string) => ({ peer: { ...party(null), address, dnsName: 'example.org' } })
  t.deepEqual(verdicts(false, seen('denied', 1, at('192.0.2.1')), seen('allowed', 2, at('192.0.2.2'))), ['allowed'])
})

test('other connections do not supersede it', t => {
  for (const more of [{ port: 22 }, { peer: party('web') }, { direction: 'egress' }, { network: null }]) {
    t.deepEqual(verdicts(false, seen('denied', 1), seen('allowed', 2, more)), ['denied', 'allowed'])
  }
  const several = { peer: party(null) }
  t.deepEqual(verdicts(false, seen('denied', 1, several), seen('allowed', 2, several)), ['denied', 'allowed'])
})

test('an audited connection ends with the audit, even without new traffic', t => {
  t.deepEqual(verdicts(true, seen('audited', 1)), ['audited'])
  t.deepEqual(verdicts(false, seen('audited', 1)), [])
})
