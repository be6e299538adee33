import test from 'ava'
import { onLabelAddresses, withoutLabelAddresses } from './published-addresses.ts'

const label = value => ({ 'tapmesh.published-addresses': value })
const BOTH = label('192.0.2.10, FD00::10')
const port = { protocol: 'tcp', published: 443, target: 80 }
const addressesOf = ports => ports.map(({ hostIp }) => hostIp)

test('a port without a host address gets each address of its family', t => {
  t.deepEqual(addressesOf(onLabelAddresses([port], BOTH)), ['192.0.2.10', 'fd00::10'])
  t.deepEqual(addressesOf(onLabelAddresses([{ ...port, family: 'ipv6' }], BOTH)), ['fd00::10'])
  t.deepEqual(addressesOf(onLabelAddresses([{ ...port, hostIp: '127.0.0.1' }], BOTH)), ['127.0.0.1'])
  t.deepEqual(onLabelAddresses([port], {}), [port])
})

test('the label can be applied twice, and taken back', t => {
  const applied = onLabelAddresses([port, { ...port, published: 8443, hostIp: '127.0.0.1' }], BOTH)
  t.deepEqual(onLabelAddresses(applied, BOTH), applied)
  t.deepEqual(addressesOf(withoutLabelAddresses(applied, BOTH)), [undefined, '127.0.0.1'])
})

test('a label that cannot apply is refused', t => {
  t.throws(() => onLabelAddresses([], label('web')), { message: /invalid address "web"/ })
  t.throws(() => onLabelAddresses([{ ...port, family: 'ipv6' }], label('192.0.2.10')), {
    message: /no address for port 80/,
  })
  t.throws(() => onLabelAddresses([{ target: 80 }], BOTH), { message: /needs a published port/ })
})

test('empty entries do not hide the addresses after them', t => {
  t.deepEqual(addressesOf(onLabelAddresses([port], label(`${','.repeat(20)}192.0.2.10`))), ['192.0.2.10'])
  const many = Array.from({ length: 17 }, (_, n) => `192.0.2.${n + 1}`)
  t.throws(() => onLabelAddresses([port], label(`,${many}`)), { message: /at most 16 addresses/ })
})
