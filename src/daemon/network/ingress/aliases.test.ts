import test from 'ava'
import { parseIp } from '../../../base/ip.ts'
import { aliasesOf, isAlias } from './aliases.ts'

function checksumOf(address: string): number {
  let sum = 0
  for (let { value } = parseIp(address); value > 0n; value >>= 16n) sum += Number(value & 0xffffn)
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >> 16)
  return sum
}

const ADDRESSES = {
  4: ['192.168.56.11', '10.1.0.9', '10.2.0.8', '10.3.0.7', '128.0.127.255', '10.0.0.1'],
  6: ['::1', '2001:db8::1:2', '2001:db8::2:1', 'fd00:ffff:ffff:ffff:ffff:ffff:ffff:2ff'],
}

for (const family of [4, 6] as const) {
  test(`each IPv${family} address has its own alias, with the same checksum`, t => {
    const aliases = aliasesOf([...ADDRESSES[family], ADDRESSES[family][0]], family)
    t.is(new Set(aliases.values()).size, ADDRESSES[family].length)
    for (const [address, alias] of aliases) {
      t.true(isAlias(alias) && !isAlias(address), address)
      t.is(checksumOf(alias), checksumOf(address), address)
    }
  })
}

test('an alias does not change when the host gains another address', t => {
  t.is(aliasesOf(['10.0.0.1', '192.0.2.1'], 4).get('192.0.2.1'), aliasesOf(['192.0.2.1'], 4).get('192.0.2.1'))
})
