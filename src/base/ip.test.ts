import test from 'ava'
import {
  canonicalIp, formatHostPort, fromUint32, IpAddress, isAddress, macOf, parseAddress, parseAddressPort, parseHostPort,
  parseIp, parseIpPrefix, parsePrefix, Prefix, toUint32,
} from './ip.ts'

const ip = (text: string): IpAddress => IpAddress.tryParse(text)!
const prefix = (text: string): Prefix => Prefix.tryParse(text)!

test('addresses are written in their canonical form', t => {
  for (const [text, canonical = text] of [
    ['0.0.0.0'], ['10.0.1.8'], ['255.255.255.255'], ['::'], ['::1'], ['fd00::'], ['2001:db8:0:1:1:1:1:1'],
    ['2001:0DB8:0:0:0:0:0:0001', '2001:db8::1'], ['2001:db8:0:0:1:0:0:1', '2001:db8::1:0:0:1'],
    ['1:0:0:2:0:0:0:3', '1:0:0:2::3'], ['::2:3:4:5:6:7:8', '0:2:3:4:5:6:7:8'], ['1:2:3:4:5:6:7::', '1:2:3:4:5:6:7:0'],
    ['::ffff:10.0.1.8', '::ffff:a00:108'], ['::10.0.1.8', '::a00:108'], ['1:2:3:4:5:6:1.2.3.4', '1:2:3:4:5:6:102:304'],
  ]) t.is(String(ip(text!)), canonical!)
  t.is(JSON.stringify([ip('fd00::1'), prefix('10.0.1.8/24')]), '["fd00::1","10.0.1.0/24"]')
})

test('ambiguous and malformed text is refused', t => {
  for (const text of ['', '10', '10.1', '10.0.1', '010.0.1.8', '0x0a.0.1.8', '167772424', '256.0.0.1', '10.0.1.8 ',
    '10.0.1.8\n', '1::2::3', 'fe80::1%eth0', '[::1]', '::ffff:010.0.1.8', '12345::', '10.0.1.8/24']) {
    t.is(IpAddress.tryParse(text), null, text)
  }
  for (const text of ['10.0.1.0', '10.0.1.0/', '10.0.1.0/33', '10.0.1.0/024', '10.0.1.0/-1', '10/8', '::/129', '/8']) {
    t.is(Prefix.tryParse(text), null, text)
  }
})

test('addresses are ordered by family, then by value', t => {
  const sorted = ['9.0.0.0', '10.0.0.2', '10.0.0.10', '200.0.0.0', '::1', 'fd00::2', 'fd00::10']
  t.deepEqual(sorted.toReversed().map(ip).sort((a, b) => a.compare(b)).map(String), sorted)
  t.true(ip('fd00::1').equals(ip('FD00:0::1')))
  t.false(ip('0.0.0.1').equals(ip('::1')))
})

test('arithmetic carries, and stays within the family', t => {
  t.is(String(ip('10.0.1.255').plus(1)), '10.0.2.0')
  t.is(String(ip('fd00:0:0:1::').plus(-1)), 'fd00::ffff:ffff:ffff:ffff')
  t.is(String(ip('fd00::').plus(1n << 64n)), 'fd00:0:0:1::')
  t.throws(() => ip('255.255.255.255').plus(1))
  t.throws(() => ip('::').plus(-1))
})

test('a prefix keeps its address, and knows its range', t => {
  for (const [text, first, last, size] of [
    ['10.0.1.8/24', '10.0.1.0', '10.0.1.255', 256n], ['10.0.1.8/32', '10.0.1.8', '10.0.1.8', 1n],
    ['200.0.0.1/0', '0.0.0.0', '255.255.255.255', 1n << 32n], ['fd00::8/128', 'fd00::8', 'fd00::8', 1n],
    ['fd00::8/64', 'fd00::', 'fd00::ffff:ffff:ffff:ffff', 1n << 64n],
  ] as const) {
    const one = prefix(text)
    t.deepEqual([`${one.address}/${one.length}`, `${one.first}`, `${one.last}`, one.size], [text, first, last, size])
    t.true(one.contains(one.first) && one.contains(one.last))
    t.false(one.hasHost(one.first) || one.hasHost(one.last))
    t.is(one.hasHost(one.address), size > 1n)
  }
})

test('containment and overlap never cross families', t => {
  t.false(prefix('10.0.1.0/24').contains(ip('10.0.2.0')) || prefix('10.0.1.0/24').contains(ip('10.0.0.255')))
  t.false(prefix('::/0').contains(ip('10.0.1.8')) || prefix('0.0.0.0/0').contains(ip('::1')))
  for (const [a, b, overlaps] of [
    ['10.0.0.0/8', '10.0.1.0/24', true], ['10.0.0.0/24', '10.0.1.0/24', false], ['fd00::/8', 'fd00:1::/64', true],
    ['fd00::/64', 'fd00:0:0:1::/64', false], ['0.0.0.0/0', '::/0', false],
  ] as const) t.deepEqual([prefix(a).overlaps(prefix(b)), prefix(b).overlaps(prefix(a))], [overlaps, overlaps])
})

test('the IPv4 helpers refuse IPv6', t => {
  t.deepEqual(['10.0.1.8', 'fd00::1', 'x'].map(isAddress), [true, false, false])
  t.throws(() => parsePrefix('fd00::/64'), { code: 'TM_USAGE', message: /expected IPv4 CIDR notation/ })
  t.throws(() => parseAddress('x'), { message: 'invalid IPv4 address "x": expected an address such as 10.0.1.8' })
})

test('hosts of either family are parsed and formatted with their port', t => {
  for (const [text, formatted] of [['node1', 'node1:4789'], ['10.0.1.8:1', '10.0.1.8:1'], ['[::1]', '[::1]:4789'],
    ['FD00:0::12', '[fd00::12]:4789'], ['[fd00::0:12]:80', '[fd00::12]:80'], ['fd00::1:80', '[fd00::1:80]:4789'],
    ['[fd00::1:4789]', '[fd00::1:4789]:4789']] as const) {
    const { host, port } = parseHostPort(text, 4789)
    t.is(formatHostPort(host, port), formatted)
  }
  t.deepEqual(['::ffff:10.0.1.8', 'FD00::01', 'node1'].map(canonicalIp), ['10.0.1.8', 'fd00::1', 'node1'])
  t.deepEqual([parseIp('FD00::01'), parseIpPrefix('fd00::1/64')].map(String), ['fd00::1', 'fd00::/64'])
})

test('an unusable IPv6 address is refused with its cause', t => {
  for (const [text, message] of [['fe80::1%eth0', /zone/], ['[fd00::1%2]:80', /zone/], ['[febf::1]:80', /link-local/],
    ['fd00::1:4789', /needs brackets, as in \[fd00::1\]:4789$/], ['fd00::1:14789', /needs brackets/],
    ['1:2:3:4:5:6:7:8:80', /needs brackets/], ['::ffff:10.0.1.8', /use 10\.0\.1\.8$/], ['[node1]:80', /expected/],
    ['[fd00::1]:0', /expected/], ['[fd00::1', /expected/]] as const) {
    t.throws(() => parseAddressPort(text, 4789), { code: 'TM_USAGE', message }, text)
  }
  t.throws(() => parseIp('fe80::1%eth0'), { message: /zone/ })
  t.throws(() => parseIpPrefix('fe80::/64'), { message: /link-local/ })
})

test('a port is optional, and from 1 to 65535', t => {
  t.deepEqual(parseAddressPort('192.168.56.12', 4789), { address: ip('192.168.56.12'), port: 4789 })
  t.is(parseAddressPort('192.168.56.12:4790', 4789).port, 4790)
  for (const text of ['192.168.56.12:0', '192.168.56.12:65536', '192.168.56.12:', 'node2:4789']) {
    t.throws(() => parseAddressPort(text, 4789), { code: 'TM_USAGE' }, text)
  }
})

test('only IPv4 has a 32-bit form and a MAC', t => {
  t.is(toUint32(ip('200.0.1.8')), 0xc8000108)
  t.is(String(fromUint32(0xc8000108 | 0)), '200.0.1.8')
  t.is(macOf('10.0.1.8'), '02:42:0a:00:01:08')
  t.throws(() => toUint32(ip('::1')))
})
