import test from 'ava'
import { WatchedMap } from './watched-map.ts'

test('a watcher sees the present entries, then each change until it stops', t => {
  const map = new WatchedMap<number>().set('a', 1)
  const seen: unknown[] = []
  const stop = map.watch((...change) => seen.push(change))
  map.set('a', 2).delete('absent')
  map.clear()
  stop()
  map.set('b', 3)
  t.deepEqual(seen, [['a', 1, undefined], ['a', 2, 1], ['a', undefined, 2]])
})

test('an index follows entries that are added, moved, left out and deleted', t => {
  const map = new WatchedMap<number>().set('a', 1)
  const byParity = map.index(value => value < 0 ? null : value % 2 === 0 ? 'even' : 'odd')
  const groups = () => ['odd', 'even'].map(group => Object.fromEntries(byParity(group)))
  map.set('b', 3).set('c', 2).set('b', 5)
  t.deepEqual(groups(), [{ a: 1, b: 5 }, { c: 2 }])
  map.set('a', 4).set('b', -1).delete('c')
  t.deepEqual(groups(), [{}, { a: 4 }])
})

test('an entry that getOrInsert adds is reported once', t => {
  const map = new WatchedMap<number>()
  const changes = []
  map.watch((key, after) => changes.push([key, after]))
  t.deepEqual([map.getOrInsert('a', 1), map.getOrInsert('a', 2), map.getOrInsertComputed('b', () => 3)], [1, 1, 3])
  t.deepEqual(changes, [['a', 1], ['b', 3]])
})
