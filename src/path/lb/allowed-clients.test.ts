// Published ports with a list of allowed clients.
import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { IpAddress, Prefix } from '../../base/ip.ts'
import { type Ends, reversed, UDP } from '../../wire/translate.test-kit.ts'
import type { PublishedRow } from '../fib/rows.ts'
import { words6 } from '../ipv6.test-kit.ts'
import { address4, address6, NODE, packetOf, scene, type Scene } from './translate.test-kit.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 4789)

function allow(...cidrs: string[]): PublishedRow['allow'] {
  const ranges = (family: number) => cidrs.map(cidr => Prefix.tryParse(cidr)!)
    .filter(({ first }) => first.family === family).map(({ first, last }) => ({ first: first.value, last: last.value }))
  return { 4: ranges(4), 6: ranges(6) }
}

function from({ outside }: Scene, client: string): Ends {
  return client.includes(':') ? { ...outside, source: address6(client) }
    : { ...outside, source: address4(client), destination: address4('192.168.56.11') }
}

function reaches(one: Scene, client: string, port = 5000): boolean {
  one.request(packetOf({ ...from(one, client), ports: [port, 8080] }, UDP))
  return one.task.takeAll().length === 1
}

function change({ entry, lab }: Scene, list: PublishedRow['allow']): void {
  entry.rows.published = entry.rows.published!.map(row => ({ ...row, allow: list }))
  lab.share()
}

test('only listed clients reach the task, and the others get no reply', t => {
  const one = scene(true, { allow: allow('198.51.100.0/24', '2001:db8::/64') })
  t.deepEqual(['198.51.100.0', '198.51.100.255', '2001:db8::9', '198.51.101.0', '198.51.99.255', '2001:db8:0:1::9']
    .map(client => reaches(one, client)), [true, true, true, false, false, false])
  t.deepEqual([one.drops(), one.host.takeAll()], [{ client_not_allowed: 3 }, []])
})

test('a list of one family denies the other family', t => {
  t.false(reaches(scene(false, { allow: allow('0.0.0.0/0') }), '2001:db8::9'))
  t.false(reaches(scene(false, { allow: allow('::/0') }), '198.51.100.9'))
})

for (const isRemote of [false, true]) {
  for (const [name, client, port] of [['IPv4', '198.51.100.9', {}], ['translated IPv6', '2001:db8::9', {}],
    ['preserved IPv6', '2001:db8::9', { isPreserving: true, keepsIpv6: true }]] as const) {
    test(`removing a client ends its flow in both directions: ${name}, ${isRemote ? 'remote' : 'local'} task`, t => {
      const one = scene(isRemote, { ...port, allow: allow('198.51.100.9/32', '2001:db8::9/128') })
      const { destination, source } = one.inside
      const isAnswered = (): boolean => {
        one.reply(packetOf({ source: destination, destination: source, ports: [80, 5000] }, UDP))
        return one.host.takeAll().length === 1
      }
      t.deepEqual([reaches(one, client), isAnswered()], [true, true])
      change(one, allow('203.0.113.0/24'))
      t.deepEqual([reaches(one, client), isAnswered()], [false, false])
      t.deepEqual(one.drops(), { client_not_allowed: 2 })
      change(one, undefined)
      t.deepEqual([reaches(one, client), isAnswered()], [true, true])
    })
  }
}

test('the verdict equals a search of the CIDRs, also when they overlap or are replaced', async t => {
  const address = fc.tuple(fc.boolean(), fc.bigInt(0n, 255n)).map(([isIpv4, n]) => isIpv4
    ? new IpAddress(4, 0x78000001n + (n << 20n)) : new IpAddress(6, (0x20010db8n << 96n) + (n << 60n) + 1n))
  const prefix = fc.tuple(address, fc.integer({ min: 0, max: 9 }))
    .map(([one, bits]) => new Prefix(one, (one.family === 4 ? 12 : 68) - bits))
  const one = scene(false)
  let port = 10_000
  await fc.assert(fc.property(fc.array(prefix, { maxLength: 12 }), fc.array(address), (prefixes, clients) => {
    change(one, allow(...prefixes.map(String)))
    return clients.every(client => reaches(one, String(client), port++) === prefixes.some(cidr => cidr.contains(client)))
  }), { seed: SEED, numRuns: 60 })
  t.pass()
})

test('every word of an IPv6 client is compared, also for a port with its own address', t => {
  const one = scene(false, { address6: words6(NODE), allow: allow('2001:db8:1:2:3:4:5:6/128') })
  t.deepEqual(['2002:db8:1:2:3:4:5:6', '2001:db8:0:2:3:4:5:6', '2001:db8:1:2:0:4:5:6', '2001:db8:1:2:3:4:0:6',
    '2001:db8:1:2:3:4:5:6'].map(client => reaches(one, client)), [false, false, false, false, true])
  change(one, allow())
  one.reply(packetOf(reversed(one.inside), UDP))
  t.deepEqual(one.drops(), { client_not_allowed: 5 })
})
