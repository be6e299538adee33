import test from 'ava'
import { IpAddress } from '../../base/ip.ts'
import type { Range } from '../../base/ranges.ts'
import { permittedList } from '../services/spec/task-options.ts'
import { permittedRanges, reservedRanges } from './permitted.ts'

const NETWORK = { subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' }
const shown = (family: 4 | 6, ranges: Range[]): string[] =>
  ranges.map(({ first, last }) => `${new IpAddress(family, first)}-${new IpAddress(family, last)}`)

test('a list is stored in canonical form, and a mistake is explained', t => {
  t.deepEqual(permittedList.parse(['10.0.1.9/32', '10.0.1.9', 'FD00:0::/64', 'fe80::1/128']),
    ['10.0.1.9', 'fd00::/64', 'fe80::1'])
  const refusal = (...list: string[]) => permittedList.safeParse(list).error!.issues[0]!.message
  t.regex(refusal('10.0.1.200/24'), /specify 10\.0\.1\.200 for that address, or 10\.0\.1\.0\/24 for the whole prefix/)
  for (const entry of ['', 'web', '10.0.1.0/33', 'fe80::1%eth0']) t.regex(refusal(entry), /must be an IP address or/)
  t.regex(refusal(...Array.from({ length: 50 }, (_, n) => `10.0.1.${n}`)), /must fit in 512 bytes/)
})

test("a prefix that contains all of a network's addresses applies only outside them", t => {
  const list = ['0.0.0.0/0', '10.0.1.0/24', 'fd00:1::/112']
  const ranges = permittedRanges(list, NETWORK)
  t.deepEqual(shown(4, ranges[4]), ['0.0.0.0-10.0.0.255', '10.0.2.0-255.255.255.255'])
  t.deepEqual(shown(6, ranges[6]), ['fd00:1::100-fd00:1::ffff'])
  t.deepEqual(reservedRanges(list, NETWORK), [])
})

test('an address of either family reserves its host number', t => {
  const list = ['10.0.1.200', '10.0.1.16/28', 'fd00:1::a', 'fd00:1::1:0', '192.168.7.0/24']
  t.deepEqual(shown(4, reservedRanges(list, NETWORK)),
    ['10.0.1.10-10.0.1.10', '10.0.1.16-10.0.1.31', '10.0.1.200-10.0.1.200'])
  t.is(reservedRanges(list, { subnet: NETWORK.subnet }).length, 2)
})
