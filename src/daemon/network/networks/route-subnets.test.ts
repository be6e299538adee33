import test from 'ava'
import { familyOf, fromUint32 } from '../../../base/ip.ts'
import { chooseSubnet, takenByRoute } from '../../../cluster/networks/subnets.ts'
import { spanOf } from '../host/routes.ts'
import { ROUTES_LISTED_MAX, selectRoutes } from './route-subnets.ts'

const TEN = 10 * 2 ** 24
const cidrs = (length: number, first: number, step: number, prefix: number): string[] =>
  Array.from({ length }, (_, n) => `${fromUint32(first + n * step)}/${prefix}`)

async function select(destinations: readonly string[], search: object) {
  const scan = async (family, visit) => {
    for (const destination of destinations.filter(one => familyOf(one) === family)) {
      visit({ ...spanOf(destination), family, length: Number(destination.split('/')[1]), table: 254, device: 2,
        hasGateway: true, parse: () => ({ destination }) })
    }
  }
  const { blocks, routes } = await selectRoutes(scan, { ranges: [], exceptDevices: [], taskSubnets: [], ...search })
  return [...routes.map(({ destination }) => takenByRoute(destination, 'eth0')), ...blocks]
}

test('only the routes that overlap a range are selected', async t => {
  const routes = ['0.0.0.0/0', '10.0.0.0/8', '10.1.1.255/32', '10.1.2.7/32', '10.1.3.0/24', 'fd00:1::/32',
    'fd00:2::/64']
  const taken = await select(routes, { ranges: ['10.1.2.0/24', 'fd00:1:2::/64', 'nonsense'] })
  t.deepEqual(taken.map(({ cidr }) => cidr), ['10.0.0.0/8', '10.1.2.7/32', 'fd00:1::/32'])
})

test('a few blocks stand for many routes in the pool, and the first free subnet stays the same', async t => {
  const dense = await select(cidrs(20_000, TEN, 1, 32), { ranges: ['10.0.0.0/8'] })
  t.true(dense.length < ROUTES_LISTED_MAX + 20)
  t.is(chooseSubnet(dense).subnet, '10.0.79.0/24')
  const withGap = cidrs(3000, TEN, 256, 24).filter(cidr => cidr !== '10.7.9.0/24')
  t.is(chooseSubnet(await select(withGap, { ranges: ['10.0.0.0/8'] })).subnet, '10.7.9.0/24')
})

test('the widest routes are kept, wherever they come', async t => {
  const routes = [...cidrs(1000, TEN, 256, 24), '20.0.0.0/12', ...cidrs(1000, 3 * TEN, 1, 32), '40.0.0.0/20']
  const taken = await select(routes, { withWidest: true })
  t.is(taken.length, ROUTES_LISTED_MAX)
  t.deepEqual(taken.slice(0, 3).map(({ cidr }) => cidr), ['20.0.0.0/12', '40.0.0.0/20', '10.0.0.0/24'])
})
