import test from 'ava'
import { turnArpIntoReply } from '../../../wire/arp.ts'
import { LanWatch } from './lan-watch.ts'

const DEVICE = { index: 2, name: 'eth2', mac: '02:00:00:00:00:01', subnet: '10.0.0.0/24', source: '10.0.0.1' }
const [ROUTER, SECOND, THIRD] = ['10.0.0.254', '10.0.0.2', '10.0.0.3']

function makeLan() {
  const frames = []
  const lan = { responding: [ROUTER, SECOND, THIRD], sent: [], isEchoing: false }
  const watch = new LanWatch(DEVICE, {
    receive: () => frames.shift() ?? null,
    send(_, frame) {
      const target = frame.subarray(38, 42).join('.')
      lan.sent.push(`${target} ${frame[0] === 0xff ? 'broadcast' : 'unicast'}`)
      const response = frame.slice()
      turnArpIntoReply(new DataView(response.buffer), 0, 14, 0x0200, 9)
      if (lan.responding.includes(target)) frames.push(response)
      else if (lan.isEchoing) frames.push(response.with(21, 1)) // a request of that host
    },
  })
  const states = (count, nodes = [SECOND, THIRD]) =>
    Array.from({ length: count }, () => (watch.round({ nodes, routers: [ROUTER] }), watch.state))
  states(2)
  return { lan, states }
}

test('a connected node sends one unicast request in each round', t => {
  const { lan, states } = makeLan()
  lan.sent = []
  t.deepEqual([states(2), lan.sent], [['connected', 'connected'], [`${SECOND} unicast`, `${SECOND} unicast`]])
})

for (const [name, change, state] of [
  ['nothing responds', { responding: [] }, 'isolated'],
  ['it only receives', { responding: [], isEchoing: true }, 'isolated'],
  ['only a router responds', { responding: [ROUTER] }, 'router'],
  ['another node is cut off', { responding: [THIRD] }, 'connected'],
]) {
  test(`after four rounds in which ${name}, the state is "${state}", until a node responds`, t => {
    const { lan, states } = makeLan()
    Object.assign(lan, change)
    t.deepEqual(states(5), [...Array(4).fill('connected'), state])
    lan.responding = [SECOND]
    t.is(states(3).at(-1), 'connected')
  })
}

test('with one other node left, a node that was already cut off differs from one that has lost its witness', t => {
  const [cutOff, healthy] = [makeLan(), makeLan()]
  for (const { lan } of [cutOff, healthy]) lan.responding = []
  cutOff.states(5)
  healthy.states(2)
  t.deepEqual([cutOff, healthy].map(({ states }) => states(9, [THIRD]).at(-1)), ['isolated', 'silent'])
})

test('a node without other nodes on its LAN concludes nothing', t => {
  const { lan, states } = makeLan()
  lan.responding = []
  t.deepEqual(new Set(states(9, [])), new Set(['connected']))
})

test('every node of a large LAN is asked in turn', t => {
  const { lan, states } = makeLan()
  const nodes = Array.from({ length: 50 }, (_, n) => `10.0.0.${n + 2}`)
  lan.responding = [nodes.at(-1)]
  t.is(states(10, nodes).at(-1), 'connected')
})
