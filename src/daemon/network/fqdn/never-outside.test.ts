import test from 'ava'
import { IpAddress } from '../../../base/ip.ts'
import { isNeverOutside } from './never-outside.ts'

test('no name allows the metadata service of a cloud', t => {
  for (const address of ['169.254.169.254', '100.100.100.200', '168.63.129.16', 'fd00:ec2::254', 'fd00:ec2::23',
    'fd20:ce::254', 'fd00:c1::a9fe:a9fe', 'fd00:a9fe:a9fe::1', 'fd00:42::42']) {
    t.true(isNeverOutside(IpAddress.tryParse(address)!), address)
  }
})

test('a name can allow other private addresses', t => {
  for (const address of ['10.1.2.3', '100.64.0.1', '100.100.100.201', 'fd00:1::254', 'fd00:42::43']) {
    t.false(isNeverOutside(IpAddress.tryParse(address)!), address)
  }
})
