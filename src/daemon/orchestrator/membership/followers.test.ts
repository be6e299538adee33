import { setImmediate as turn } from 'node:timers/promises'
import test from 'ava'
import { WatchedMap } from '../../../base/watched-map.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { Followers, where } from './followers.ts'

test('a follower runs once for the changes of a turn, and only for its inputs', async t => {
  const rows = new WatchedMap<number>()
  const runs: string[] = []
  const followers = new Followers({} as ClusterLink, [
    { follow: () => runs.push('always') },
    { follow: () => runs.push('any'), inputs: () => [rows] },
    { follow: () => runs.push('b'), inputs: () => [where(rows, key => key === 'b')] },
  ])
  const runsAfter = async (change: () => void): Promise<string[]> => {
    change()
    await turn()
    return runs.splice(0)
  }
  t.deepEqual(await runsAfter(() => followers.start()), ['always', 'any', 'b'])
  t.deepEqual(await runsAfter(() => rows.set('a', 1).set('a', 2)), ['always', 'any'])
  t.deepEqual(await runsAfter(() => rows.set('b', 1)), ['always', 'any', 'b'])
  t.deepEqual(await runsAfter(() => followers.schedule()), ['always'])
  t.deepEqual(await runsAfter(() => {
    rows.set('b', 2)
    followers.stop()
    followers.schedule()
  }), [])
})

test('a start after the stop does nothing', async t => {
  const rows = new WatchedMap<number>()
  let runs = 0
  const followers = new Followers({} as ClusterLink, [{ follow: () => runs++, inputs: () => [rows] }])
  followers.stop()
  followers.start()
  rows.set('a', 1)
  await turn()
  t.is(runs, 0)
})
