import test from 'ava'
import { systemClock } from '../../../../base/clock.ts'
import { nodes } from './nodes.ts'

test('a majority that failed disks have cost needs their repair, and no reconnection', async t => {
  const all = [{ id: 'a', name: 'a', self: true, status: 'Ready', mesh: '192.0.2.1:7946' },
    ...['b', 'c'].map(id => ({ id, name: id, status: 'Down', diskFault: 'failing' }))]
  const facts = { onPartition: 'majority', nodes: new Map(all.map(({ id }) => [id, { level: 9 }])) }
  const parts = {
    clock: systemClock,
    config: { node: { name: 'a' } },
    cluster: { view: () => ({}), nodes: () => all, peers: () => [] },
    history: { lagShare: () => 0 },
    state: { link: { lag: { totalMs: 0 }, records: { facts, voters: new Map() } } },
  }
  t.like(await nodes.run(parts as never, new AbortController().signal), [{ mend: 'repair the disk of b, c' }])
})
