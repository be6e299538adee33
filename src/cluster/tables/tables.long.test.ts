// The tables at a size that takes too long for the gate.
import test from 'ava'
import { octets } from './pair.test-kit.ts'
import { SPECS, World } from './simulation.test-kit.ts'

test('a hundred thousand rows get to a new node, and then there is silence', t => {
  const world = new World(3, 3)
  const [first, second, third] = world.nodes
  world.start(first, second)
  world.runFor(1000)
  for (let batch = 0; batch < 100; batch += 1) {
    const writes = Array.from({ length: 1000 },
      (_, i) => ({ table: SPECS, key: `key ${batch} ${i}`, value: octets(`value ${i} `.repeat(5)) }))
    world.step(first, { type: 'write', writes })
  }
  world.runFor(15_000)
  t.is(second.tables!.sizes().rows, 100_002)
  world.start(third)
  const startMs = world.nowMs
  while (third.tables!.digest(SPECS) !== first.tables!.digest(SPECS)) {
    world.runFor(100)
    if (world.nowMs > startMs + 20_000) break
  }
  t.true(world.nowMs - startMs < 10_000, `${world.nowMs - startMs} ms`)
  world.runFor(3000)
  let size = 0
  world.onMessage = sent => {
    size += sent
  }
  world.runFor(5000)
  t.true(size / 3 / 5 < 500, `${size / 3 / 5} bytes a second for each node`)
  world.step(second, { type: 'write', writes: [{ table: SPECS, key: 'one', value: octets('1') }] })
  size = 0
  world.runFor(2000)
  t.true(size < 10_000, `${size} bytes for one change`)
})
