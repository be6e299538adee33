// Names in a dual-stack network.
import test from 'ava'
import dnsPacket from 'dns-packet'
import { IpAddress } from '../../base/ip.ts'
import type { DirectoryTask } from '../services/directory.ts'
import { answerName } from './answer.ts'
import { ask, serviceOf, taskOf } from './answer.test-kit.ts'
import { type Query, readQuery, TYPE_A, TYPE_AAAA, TYPE_ANY, TYPE_PTR, TYPE_SRV, writeReply } from './message.ts'
import { NameIndex, networkNames } from './names.ts'
import { reverseName } from './reverse.ts'

const web = [taskOf('web.1', '10.0.1.10'), taskOf('web.2', '10.0.1.11')]
const mixed = [taskOf('mixed.1', '10.0.1.20'), { ...taskOf('mixed.2', '10.0.1.21'), noIpv6: true }]
const off: DirectoryTask = { ...taskOf('off', '10.0.1.30'), noIpv6: true }
const index = new NameIndex()
for (const task of [...web, ...mixed, off]) index.toggleTask({ ...task, network: 'id' }, true)
for (const service of [serviceOf('web', '10.0.1.2', web), serviceOf('mixed', '10.0.1.3', mixed),
  serviceOf('rr', null, mixed, { endpointMode: 'dnsrr' })]) index.toggleService({ ...service, network: 'id' }, true)
const DUAL = networkNames('id', { name: 'dual', subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' }, index)

const reverse = (address: string): string => reverseName(IpAddress.tryParse(address)!)

function answer(name: string, type: number, networks = [DUAL]): string {
  const verdict = answerName({ networks, others: () => [DUAL] }, { name, type }, () => 0)
  return verdict.kind === 'forward' ? 'forward' : verdict.rcode === 'NXDOMAIN' ? verdict.rcode
    : verdict.records.map(({ data }) => data).sort().join(' ')
}

test('services and tasks have AAAA records', t => {
  t.is(answer('web', TYPE_AAAA), 'fd00:1::2')
  t.is(answer('web', TYPE_ANY), '10.0.1.2 fd00:1::2')
  t.is(answer('tasks.web.dual', TYPE_AAAA), 'fd00:1::a fd00:1::b')
})

test('no AAAA record leads to a task without IPv6', t => {
  for (const name of ['off', 'mixed.2', 'mixed']) {
    t.is(answer(name, TYPE_AAAA), '', name)
    t.regex(answer(name, TYPE_A), /^10\./)
  }
  for (const name of ['rr', 'tasks.mixed']) t.is(answer(name, TYPE_AAAA), 'fd00:1::14')
})

test('reverse names of a task\'s own network are never forwarded', t => {
  t.is(reverse('fd00:1::a'), `a.${'0.'.repeat(23)}1.0.0.0.0.0.d.f.ip6.arpa`)
  t.is(answer(reverse('fd00:1::a'), TYPE_PTR), 'web.1.dual')
  for (const address of ['fd00:1::1e', 'fd00:1::99', 'fd00:1::1:0:a', '::1', 'fe80::42:aff:fe00:10a']) {
    t.is(answer(reverse(address), TYPE_PTR), 'NXDOMAIN', address)
  }
  t.is(answer(reverse('fd00:1::a'), TYPE_PTR, []), 'forward', 'the task is not in the network')
  t.is(answer(reverse('fd00:1::a').slice(8), TYPE_PTR), '', 'part of an address')
  t.is(answer(reverse('2001:db8::1'), TYPE_PTR), 'forward')
  t.is(answer('d.f.ip6.arpa', TYPE_PTR), 'forward')
})

test('an SRV response has the addresses of its targets if they all fit', t => {
  const { query } = readQuery(dnsPacket.encode({ questions: [{ name: '_80._tcp.mixed', type: 'SRV' }] })) as { query: Query }
  const verdict = ask({ name: query.name, type: TYPE_SRV }, [DUAL])
  if (verdict.kind !== 'ours') return t.fail()
  const reply = (limit: number) => writeReply(query, 'NOERROR', verdict.records, limit, verdict.additionals)
  t.like(dnsPacket.decode(reply(512)).additionals, [{ name: 'mixed.1.dual', data: '10.0.1.20' },
    { name: 'mixed.1.dual', data: 'fd00:1::14' }, { name: 'mixed.2.dual', data: '10.0.1.21' }])
  const short = dnsPacket.decode(reply(reply(512).length - 1))
  t.deepEqual([short.answers?.length, short.additionals?.length, short.flag_tc], [2, 0, false])
})
