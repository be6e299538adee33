// Certificate revocations: what managers write, how other nodes read it, and when it expires.
import test from 'ava'
import { makeGossipKey } from '../../../cluster/identity/identity.ts'
import {
  FORMER_KEYS_MAX, CURRENT_KEYS, isReplacementDue, makeRing, nextLamport, replaceKeys, rotate,
} from '../../../cluster/identity/keyring.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { encodeRow, removedKey } from '../../store/records/shapes.ts'
import { REMOVAL_MS, REVOCATION_MS, Revocations, REVOCATIONS_MAX } from './revocations.ts'

const NOW_MS = Date.UTC(2026, 11, 18)
const ring = makeRing([makeGossipKey(), makeGossipKey(), makeGossipKey()], NOW_MS)
const gone = (id: string, name = `node-${id}`) => ({ id, name, role: 'worker' as const })

/** As if the writes had gone through the tables. */
function take(list: Revocations, writes: readonly Write[]): void {
  for (const { key, value } of writes) list.follow(key, value)
}

test('a removed node is found by ID and name until its last certificate expires', t => {
  const list = new Revocations()
  take(list, [list.write(gone('a'), NOW_MS, null), list.write(gone('b'), NOW_MS + 1, ring)])
  t.deepEqual([list.has('a'), list.has('b'), list.has('c')], [true, true, false])
  t.is(list.atMs('b'), NOW_MS + 1)
  t.deepEqual(list.find('node-b'), gone('b'))
  t.deepEqual(list.find('a'), gone('a'))
  t.is(list.find('node-c'), null)
  t.deepEqual(list.writeEnds(NOW_MS + REVOCATION_MS), [])
  take(list, list.writeEnds(NOW_MS + REVOCATION_MS + 1))
  t.deepEqual([list.has('a'), list.has('b')], [true, false], 'an outdated manager could renew the removed one')
})

test('if two nodes had the same name, it refers to the later one', t => {
  const list = new Revocations()
  take(list, [list.write(gone('b', 'web'), NOW_MS + 5, null),
    list.write(gone('a', 'web'), NOW_MS, null)])
  t.is(list.find('web')?.id, 'b')
})

test('a repeated revocation does not validate what the node wrote in between', t => {
  const list = new Revocations()
  take(list, [list.write(gone('a'), NOW_MS, ring)])
  take(list, [list.write(gone('a'), NOW_MS + 1000, null)])
  t.is(list.atMs('a'), NOW_MS)
})

test('rows of the previous version are understood, and also expire', t => {
  const list = new Revocations()
  const old = encodeRow({ id: 'a', name: 'node-a', at: NOW_MS })
  list.follow(removedKey('b'), old)
  t.false(list.has('b'), 'a row is only about its own key')
  list.follow(removedKey('a'), old)
  t.is(list.atMs('a'), NOW_MS)
  t.is(list.removedMembers, 1)
  take(list, list.writeEnds(NOW_MS + REVOCATION_MS))
  t.false(list.has('a'))
})

test("keys are replaced after a node's removal, even if earlier rows are gone", t => {
  const list = new Revocations()
  take(list, [list.write(gone('a'), NOW_MS, null)])
  t.true(isReplacementDue(ring, list.removedMembers))
  const keys = [makeGossipKey(), makeGossipKey(), makeGossipKey()]
  const after = replaceKeys(ring, keys, list.removedMembers, NOW_MS)
  t.false(isReplacementDue(after, list.removedMembers))
  take(list, list.writeEnds(NOW_MS + REMOVAL_MS))
  t.false(list.has('a'))
  t.is(list.removedMembers, 1)
  take(list, [list.write(gone('b'), NOW_MS + REMOVAL_MS, null)])
  t.true(isReplacementDue(after, list.removedMembers))
})

test('after a node has left, keys are rotated until none of its keys is valid', t => {
  const list = new Revocations()
  let now = ring
  t.false(list.isOpenToAny(now))
  take(list, [list.write(gone('a'), NOW_MS, now)])
  t.false(isReplacementDue(now, list.removedMembers), 'nobody is hurried')
  let rotations = 0
  for (; list.isOpenToAny(now) && rotations < 100; rotations += 1) {
    now = rotate(now, makeGossipKey(), nextLamport(now), NOW_MS)
  }
  t.is(rotations, CURRENT_KEYS + FORMER_KEYS_MAX)
})

test('the number of revocations is limited: those that expire next are dropped', t => {
  const list = new Revocations()
  for (let i = 0; i < REVOCATIONS_MAX + 2; i += 1) {
    take(list, [list.write(gone(`n${i}`), NOW_MS + i, ring)])
  }
  take(list, list.writeEnds(NOW_MS + REVOCATIONS_MAX))
  t.is(list.cut, 2)
  t.deepEqual([list.has('n0'), list.has('n1'), list.has('n2')], [false, false, true])
})

test('a removal keeps the rows that its manager has, and only such a removal makes stored rows void', t => {
  const list = new Revocations()
  take(list, [list.write(gone('a'), NOW_MS, null, false, NOW_MS + 25_000), list.write(gone('b'), NOW_MS, ring)])
  t.deepEqual([list.atMs('a'), list.voidFromMs('a'), list.voidFromMs('b')], [NOW_MS + 25_001, NOW_MS + 25_001, null])
  take(list, ['a', 'b'].map(id => list.write(gone(id), NOW_MS + 60_000, null, false, NOW_MS + 60_000)))
  t.deepEqual([list.voidFromMs('a'), list.voidFromMs('b')], [NOW_MS + 25_001, null])
})
