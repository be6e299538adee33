// Bounded maps: the least recently used entry is evicted first.
import test from 'ava'
import { forgetOldest, putLast } from './lru.ts'

test('with too many entries, the least recently used one is evicted', t => {
  const map = new Map<string, number>()
  t.false(putLast(map, 'a', 1, 2))
  t.false(putLast(map, 'b', 2, 2))
  t.false(putLast(map, 'a', 3, 2), 'it was there')
  t.true(putLast(map, 'c', 4, 2))
  t.deepEqual([...map], [['a', 3], ['c', 4]])
})

test('an entry is evicted only if the map is full', t => {
  const map = new Map([['a', 1], ['b', 2]])
  t.false(forgetOldest(map, 3))
  t.true(forgetOldest(map, 2))
  t.deepEqual([...map.keys()], ['b'])
  t.false(forgetOldest(new Map(), 0))
})
