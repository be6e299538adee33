import test from 'ava'
import dnsPacket, { type Answer, type Packet } from 'dns-packet'
import { addressesIn } from './addresses.ts'

const a = (name: string, data: string, ttl = 5): Answer => ({ name, type: data.includes(':') ? 'AAAA' : 'A', data,
  ttl })
const cname = (name: string, data: string): Answer => ({ name, type: 'CNAME', data })
const response = (name: string, answers: Answer[], rest: Packet = {}): Buffer =>
  dnsPacket.encode({ type: 'response', questions: [{ name, type: 'A' }], answers, ...rest })
const found = (bytes: Buffer): string[] => addressesIn(bytes).map(one => `${one.name} ${one.address} ${one.ttlSeconds}`)

test('only the end of the CNAME chain counts, in any order and case', t => {
  const answers = [a('C.test', '192.0.2.1'), a('other.test', '192.0.2.2'), cname('b.test', 'c.TEST'),
    cname('a.test', 'b.test'), a('c.test', '2001:db8::1', 2 ** 31), { ...a('c.test', '192.0.2.3'),
    class: 'CH' as const }]
  t.deepEqual(found(response('A.test', answers, { additionals: [a('c.test', '192.0.2.4')] })),
    ['a.test 192.0.2.1 5', 'a.test 2001:db8::1 0'])
})

test('a loop, an error or an incomplete message has no addresses', t => {
  t.deepEqual(found(response('a.test', [cname('a.test', 'b.test'), cname('b.test', 'a.test')])), [])
  t.deepEqual(found(response('a.test', [a('a.test', '192.0.2.1')], { flags: 3 })), [])
  const whole = response('a.test', [a('a.test', '192.0.2.1')])
  for (let length = 0; length < whole.length; length++) t.deepEqual(found(whole.subarray(0, length)), [])
})

test('the question must be a host name', t => {
  for (const name of ['*.test', 'a b.test', '192.0.2.9']) t.deepEqual(found(response(name, [a(name, '192.0.2.1')])), [])
  const dotted = response('a-b.test', [a('a.b.test', '192.0.2.1')])
  dotted.write('.', dotted.indexOf('-'))
  t.deepEqual(found(dotted), [])
})
