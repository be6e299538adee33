// Choosing subnets from a cluster's own address pool.
import test from 'ava'
import { LimitError, UsageError } from '../../base/errors.ts'
import { chooseFromPool, subnetPoolOf } from './subnet-pool.ts'
import { type Taken, takenByNetwork } from './subnets.ts'

const pool = subnetPoolOf(['172.30.0.0/25', '192.168.8.0/24'], 26)!

for (const isDerived of [false, true]) {
  test(`every subnet of every range is used once, ${isDerived ? 'by name' : 'in order'}`, t => {
    const taken: Taken[] = [{ cidr: '192.168.8.0/25', reason: 'a route' }]
    const choose = (name: string): string => chooseFromPool(pool, taken, isDerived ? name : undefined).subnet
    for (const name of ['a', 'b', 'c', 'd']) taken.push(takenByNetwork(choose(name), name))
    const subnets = taken.slice(1).map(({ cidr }) => cidr)
    t.deepEqual(isDerived ? subnets.sort() : subnets,
      ['172.30.0.0/26', '172.30.0.64/26', '192.168.8.128/26', '192.168.8.192/26'])
    t.throws(() => choose('e'), { instanceOf: LimitError, message: /^no \/26 subnet is available in the default / })
  })
}

test('both sides of a partition choose the same subnet for a name, whatever else they have created', t => {
  const wide = subnetPoolOf(['172.16.0.0/12'])!
  const other = chooseFromPool(wide, [], 'other').subnet
  t.is(chooseFromPool(wide, [takenByNetwork(other, 'other')], 'web').subnet, chooseFromPool(wide, [], 'web').subnet)
})

test('the default pool is not stored, and an invalid one is refused', t => {
  t.is(subnetPoolOf(['10.0.0.0/8'], 24), undefined)
  const invalid: [string[], number][] = [[['x'], 24], [['10.0.0.1/8'], 24], [['127.0.0.0/8'], 24], [['fd00::/8'], 24],
    [['10.0.0.0/25'], 24], [['10.0.0.0/8'], 30], [['10.0.0.0/8', '10.1.0.0/16'], 24], [[], 24]]
  for (const [ranges, size] of invalid) t.throws(() => subnetPoolOf(ranges, size), { instanceOf: UsageError })
})
