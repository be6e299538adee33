// Links to views, and the search that produces them.
import test from 'ava'
import { matchesOf } from './matches.ts'
import { hrefOf, routeOf } from './route.ts'
import { layoutView } from './view.test-kit.ts'

test('any name survives a link, and a damaged link opens a view', t => {
  const name = 'shop/a b?#token=%<服务>'
  t.deepEqual(routeOf(hrefOf('policies', name, { q: name })), { view: 'policies', name, params: { q: name } })
  t.deepEqual(['', '#/nothing', '#/nodes/%'].map(hash => routeOf(hash).view), ['map', 'map', 'nodes'])
})

test('search finds names, addresses, ports and VNIs', t => {
  const found = (query: string) => matchesOf(layoutView(), query).map(({ name }) => name).join()
  t.deepEqual(['SERVICE2', '10.10.0.1', '8080', '4097', 'node1 service', '.*'].map(found),
    ['service2,service2.1', 'service2.1', 'service2', 'mynet', 'service1.1', ''])
})
