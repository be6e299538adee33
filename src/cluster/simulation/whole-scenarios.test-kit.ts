// The partition scenario of mesh and tables, which both tiers run with different sizes.
import test from 'ava'
import { ENDPOINTS, SPECS } from '../tables/simulation.test-kit.ts'
import { WholeCluster } from './whole.test-kit.ts'

export const value = (text: string): Uint8Array => new TextEncoder().encode(text)

/** Both sides of a cut write, the same keys and others, and one deletes. */
export function writeOnBothSides(whole: WholeCluster): void {
  for (const [name, { write }] of [...whole.nodes].map(([name, node]) =>
    [name, { write: node.write.bind(node) }] as const)) {
    write({ table: SPECS, key: 'shared', value: value(name) },
      { table: SPECS, key: `of ${name}`, value: value(name) },
      { table: ENDPOINTS, key: `${name}/1`, value: value('endpoint') })
  }
  whole.nodes.get('n1')!.write({ table: SPECS, key: 'deleted', value: null })
}

export function testCut(nodes: number, part: number, forMs: number): void {
  test.serial(`${nodes} nodes, ${part} cut off for ${forMs / 1000} s: equal in 2 s`, t => {
    for (const seed of [1, 2, 3]) {
      const whole = new WholeCluster(seed, nodes, 0.02)
      whole.nodes.get('n1')!.write({ table: SPECS, key: 'deleted', value: value('x') })
      t.true(whole.isEqualWithin(2000), `seed ${seed}: before`)
      whole.cutOff(part)
      whole.cluster.run(forMs / 2)
      writeOnBothSides(whole)
      whole.cluster.run(forMs / 2)
      whole.cluster.network.heal()
      t.true(whole.isEqualWithin(2000), `seed ${seed}: after`)
      for (const { tables } of whole.nodes.values()) {
        t.is(tables.get(SPECS, 'deleted'), null)
        t.is([...tables.rows(SPECS)].length, nodes + 1)
      }
      t.true(whole.cluster.converges(10_000), `seed ${seed}: members`)
      whole.cluster.run(1000)
      for (const { tables } of whole.nodes.values()) {
        t.is([...tables.rows(ENDPOINTS)].length, nodes, 'all endpoints are shown')
      }
    }
  })
}
