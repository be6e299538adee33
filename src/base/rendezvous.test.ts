// Which node rendezvous hashing assigns work to.
import test from 'ava'
import { rendezvousFirst } from './rendezvous.ts'

test('work is assigned to one node, and moves only when that node leaves', t => {
  const nodes = ['n1', 'n2', 'n3', 'n4', 'n5']
  t.is(rendezvousFirst('x', []), null)
  const counts = new Map<string, number>()
  for (let i = 0; i < 1000; i++) {
    const first = rendezvousFirst(`work ${i}`, nodes)!
    counts.set(first, (counts.get(first) ?? 0) + 1)
    t.is(rendezvousFirst(`work ${i}`, [...nodes].reverse()), first)
    const gone = nodes.find(node => node !== first)!
    t.is(rendezvousFirst(`work ${i}`, nodes.filter(node => node !== gone)), first)
  }
  for (const node of nodes) t.true(counts.get(node)! > 140, `${node}: ${counts.get(node)}`)
})
