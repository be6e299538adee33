import test from 'ava'
import { WatchedMap } from '../../../base/watched-map.ts'
import { DisplacedEndpoints } from './displaced-endpoints.ts'
import type { Known } from './records.ts'
import type { EndpointRow } from './shapes.ts'

function setUp() {
  const endpoints = new WatchedMap<Known<EndpointRow>>()
  const displaced = new DisplacedEndpoints(endpoints)
  const put = (key: string, address: string | null, more = {}): void => {
    endpoints.put(key, address === null ? undefined : { network: 'n', address, hidden: false, ...more } as never)
    displaced.follow(key)
  }
  const shown = (): string[] => [...endpoints].filter(([, { hidden }]) => !hidden).map(([key]) => key).sort()
  return { put, shown, suspend: (...nodes: string[]) => displaced.setSuspended(new Set(nodes)) }
}

test('an endpoint of a suspended node stays until a working node has its address', t => {
  const { put, shown, suspend } = setUp()
  put('a/db', '10.0.0.2')
  put('a/web', '10.0.0.3')
  suspend('a')
  put('b/other', '10.0.0.2', { network: 'other' })
  put('c/away', '10.0.0.2', { hidden: true })
  t.deepEqual(shown(), ['a/db', 'a/web', 'b/other'])
  put('b/web', '10.0.0.3')
  t.deepEqual(shown(), ['a/db', 'b/other', 'b/web'])
  put('b/web', null)
  put('a/web', '10.0.0.3')
  t.deepEqual(shown(), ['a/db', 'b/other'], 'the task that was replaced does not come back')
  suspend()
  t.deepEqual(shown(), ['a/db', 'a/web', 'b/other'])
})

test('the order in which the rows and the suspension arrive does not matter', t => {
  for (const order of ['abs', 'asb', 'bas', 'bsa', 'sab', 'sba']) {
    const { put, shown, suspend } = setUp()
    for (const step of order) {
      if (step === 's') suspend('a')
      else put(`${step}/web`, '10.0.0.3')
    }
    t.deepEqual(shown(), ['b/web'], order)
  }
})

test('the end of a suspension shows no row that the tables have hidden or deleted meanwhile', t => {
  const { put, shown, suspend } = setUp()
  suspend('a')
  for (const node of ['a', 'b']) for (const n of [1, 2]) put(`${node}/${n}`, `10.0.0.${n}`)
  put('a/1', '10.0.0.1', { hidden: true })
  put('a/2', null)
  suspend()
  t.deepEqual(shown(), ['b/1', 'b/2'])
})
