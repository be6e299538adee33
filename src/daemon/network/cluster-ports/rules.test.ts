import test from 'ava'
import { clusterPortRules } from './rules.ts'

const listeners = port => ['192.0.2.1', '2001:db8::2'].map(address => ({ address, port }))
const rules = clusterPortRules({ uid: 0, tunnelPort: 4789, gossipPort: 7946, own: ['192.0.2.1'],
  tunnels: listeners(4789), gossip: listeners(7946) }).flatMap(command => command.add?.rule ?? [])

const has = (rule, statement) => rule.expr.some(one => statement in one)
const comparesWithSyn = (rule, op) =>
  rule.expr.some(({ match }) =>
    match?.op === op && match.left['&']?.[0].payload.field === 'flags'
    && match.right === 'syn'
  )
const matchesUdp = rule => rule.expr.some(({ match }) => match?.left.payload?.protocol === 'udp')

test('the segments of open TCP connections leave the postrouting chain at its first rule', t => {
  const first = rules.find(({ chain }) => chain === 'postrouting')
  t.true(comparesWithSyn(first, '!='))
  t.deepEqual(first.expr.slice(1), [{ accept: null }])
})

test('that rule hides no other, because only UDP and SYNs are dropped', t => {
  const drops = rules.filter(rule => has(rule, 'drop'))
  t.true(drops.length > 10)
  t.deepEqual(drops.filter(rule => !matchesUdp(rule) && !comparesWithSyn(rule, '==')), [])
})
