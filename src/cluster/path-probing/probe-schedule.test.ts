// The budget of routine path probes, in virtual time.
import test from 'ava'
import { type FakePath, fakePath, World } from './path-probe.test-kit.ts'
import { ROUTINE_TURNS_PER_SECOND, UNBUDGETED_PATHS_MAX } from './probe-schedule.ts'

const MINUTE_MS = 60_000

/** Every first search has ended, and every path is due. */
function settledWorld(count: number, path: Partial<FakePath> = {}): World {
  const world = new World(1)
  for (let n = 1; n <= count; n++) world.paths.set(n, fakePath(path))
  world.setMembers()
  world.run(MINUTE_MS)
  world.sent.length = 0
  return world
}

function use(world: World, addresses: readonly number[]): void {
  world.apply(world.probe.step(world.nowMs, { type: 'in-use', addresses: new Set(addresses.map(String)) }))
}

/** How long it takes to find out that a path has narrowed, without a router's report. */
function detectionMs(world: World, address: number): number {
  Object.assign(world.paths.get(address)!, { mtuOctets: 1400, router: 'silent' })
  return world.runUntil(() => world.mtuOf(address) === 1400, MINUTE_MS) ?? Infinity
}

for (const state of ['up', 'silent'] as const) {
  test(`500 paths that are ${state} get no more routine probes than 25, and each gets its turn`, t => {
    for (const count of [25, 500]) {
      const world = settledWorld(count, { state })
      world.run(5 * MINUTE_MS)
      t.true(world.sent.length <= 300 * ROUTINE_TURNS_PER_SECOND + 1, `${world.sent.length} for ${count}`)
      t.is(new Set(world.sent.map(({ address }) => address)).size, count)
    }
  })
}

test('in a small cluster, paths that lose probes do not delay the others', t => {
  const world = settledWorld(UNBUDGETED_PATHS_MAX)
  for (const [address, path] of world.paths) if (address > 1) path.state = 'silent'
  world.run(MINUTE_MS)
  const times = world.sent.filter(({ address }) => address === 1).map(({ atMs }) => atMs)
  t.true(times.length >= 11)
  t.deepEqual(times.slice(1).filter((atMs, n) => atMs - times[n]! > 5501), [])
})

test('among 500 paths, those in use are watched as in a small cluster', t => {
  const world = settledWorld(500)
  const used = [100, 200, 300, 400, 500]
  use(world, used)
  for (const address of used) t.true(detectionMs(world, address) <= 12_000, `path ${address}`)
  t.is(world.probe.smallestMtuOctets(), 1400)
})

test('busy paths stay within the budget, and leave a quarter of it to idle ones', t => {
  const world = settledWorld(200)
  use(world, Array.from({ length: 100 }, (_, n) => n + 1))
  world.run(MINUTE_MS)
  const idle = world.sent.filter(({ address }) => address > 100).length
  t.deepEqual([world.sent.length, idle], [60 * ROUTINE_TURNS_PER_SECOND, 15 * ROUTINE_TURNS_PER_SECOND])
})

test('a new member, and a path that is asked for, do not wait for the budget', t => {
  const world = settledWorld(500, { mtuOctets: 1400 })
  const address = world.add(fakePath({ mtuOctets: 1300 }))
  world.paths.get(1)!.mtuOctets = 1500
  world.apply(world.probe.step(world.nowMs, { type: 'rise', member: '1' }))
  world.run(100)
  t.deepEqual([world.mtuOf(address), world.mtuOf(1), world.probe.smallestMtuOctets()], [1300, 1500, 1300])
})
