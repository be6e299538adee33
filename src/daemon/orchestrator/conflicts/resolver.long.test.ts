// Random commands, background writes, partitions and crashes on one policy.
import test from 'ava'
import { pick } from '../../../base/prng.ts'
import { TABLE_POLICY } from '../../../cluster/policy/rows.ts'
import { QUIET_NETWORK } from '../../../cluster/tables/simulation.test-kit.ts'
import { put, startManagers } from './managers.test-kit.ts'

const SEEDS = 100
const LOSSY = { ...QUIET_NETWORK, lossPerMille: 50, dupPerMille: 50, latePerMille: 100 }

/** @param isSequential each write waits until all managers have the one before it */
function run(seed: number, isSequential: boolean) {
  const { cutOff, heal, managers, world } = startManagers(seed, 4, LOSSY)
  const below = (limit: number): number => pick(world.random, limit)
  const write = (spec: object, updatedAt = 0) => put(TABLE_POLICY, 'p', { spec, version: 1, createdAt: 0, updatedAt })
  managers[0]!.command(write({ name: 'db', targets: [{ service: 'start' }] }))
  heal()
  /** The target that the last change of the definition has set. Null after a removal. */
  let expected: string | null = 'start'
  for (let step = 1; step <= 20; step++) {
    const manager = managers[below(managers.length)]!
    const spec = manager.records.policies.get('p')?.spec
    const action = below(40)
    if (action < 8) cutOff(manager)
    else if (action < 11) world.heal()
    else if (action < 14) {
      world.kill(manager.node)
      manager.start()
    } else if (spec === undefined) continue
    else if (action < 22) manager.command(write({ ...spec, labels: { step: String(step) } }))
    else if (action < 32) manager.background(write(spec, step))
    else if (action < 39) {
      manager.command(write({ ...spec, targets: [{ service: `s${step}` }] }))
      expected &&= `s${step}`
    } else {
      manager.command(put(TABLE_POLICY, 'p', null))
      expected = null
    }
    if (isSequential) heal()
    else world.runFor(below(3000))
  }
  heal()
  return { expected, managers, target: managers[0]!.records.policies.get('p')?.spec.targets[0]!.service ?? null }
}

test('the tables converge on a removal, or else on the last change of the definition', t => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { expected, target } = run(seed, false)
    t.is(target, expected, `seed ${seed}`)
  }
})

test('sequential writes cause no log entry and no further write', t => {
  for (let seed = 1; seed <= SEEDS / 10; seed++) {
    t.deepEqual(run(seed, true).managers.flatMap(({ logged, repairs }) => [...logged, ...repairs]), [], `seed ${seed}`)
  }
})
