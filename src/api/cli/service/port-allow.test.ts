// `allow` of a published port, in --publish and in stack files.
import test from 'ava'
import { ports } from '../../values/compose-ports.ts'
import { portsOf } from '../../values/ports.ts'

test('allow can be repeated, and takes CIDRs and addresses of both families', t => {
  t.deepEqual(portsOf('target=80,allow=192.0.2.9/24,allow=192.0.2.7,allow=2001:DB8::1')[0]!.allow,
    ['192.0.2.0/24', '192.0.2.7/32', '2001:db8::1/128'])
})

test('a value that could match no client is refused', t => {
  for (const text of ['', 'office', '10.0.0.0/33', '10.0.0', '::ffff:192.0.2.0/120', 'fe80::1%eth0']) {
    t.throws(() => portsOf(`target=80,allow=${text}`), { message: /invalid allow/ }, text)
    t.false(ports.safeParse({ target: 80, allow: [text] }).success, text)
  }
})

test('a stack file has a list, one CIDR or the form of --publish, but no empty list', t => {
  for (const entry of [{ target: 80, allow: ['10.0.0.0/8'] }, { target: 80, allow: '10.0.0.0/8' },
    'target=80,allow=10.0.0.0/8']) t.like(ports.parse(entry), [{ target: 80, allow: ['10.0.0.0/8'] }])
  for (const allow of [[], null]) t.false(ports.safeParse({ target: 80, allow }).success)
})
