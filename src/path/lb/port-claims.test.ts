// The choice of a source port when ports are scarce, or when two workers claim one at the same moment.
import test from 'ava'
import { noteDirect } from '../conntrack/direct.ts'
import { add, FLOW, listed, twoWorkers } from '../conntrack/flows.test-kit.ts'
import { COUNT_FLOWS_MADE } from '../counters.ts'
import { hash3 } from '../hash.ts'
import { trackForward } from '../conntrack/tracking.ts'
import { conversation, segment } from './conversation.test-kit.ts'
import { RST, SYN } from './services.test-kit.ts'
import { candidatePorts, PORT_TRIES_MAX } from './source-port.ts'

const BACKEND = 0x0a000103
const candidate = (n: number, called = FLOW.virtual) =>
  candidatePorts(80 << 16 | 5000, n, hash3(0, FLOW.client, called, 0)) & 0xffff

/** A node with a second worker, which holds and marks source ports of the client. */
function setUp() {
  const capacity = 256
  const { other } = twoWorkers(capacity)
  const parts = conversation('IPv4', {
    flows: { memories: other.shards.map(({ memory }) => memory), mine: 1, capacity },
  })
  const { flows } = parts.one.plane
  const rival = { ...other, seed: flows.seed }
  const hold = (port: number) =>
    add(rival, { virtual: 1, ports: port, backend: BACKEND, source: FLOW.client, replyPorts: 80 << 16 | port })
  return {
    ...parts,
    flows,
    hold,
    end: (flow: number, nowSeconds: number) => trackForward(rival, flow, RST, 0, 0, nowSeconds),
    mark: (port: number) => noteDirect(rival, FLOW.kind, BACKEND, FLOW.client, 80 << 16 | port, 0),
    /** Sends a SYN, and returns the source ports of the VIP's flows. */
    connect(): number[] {
      parts.toVip(segment(parts.virtual, SYN))
      return listed(flows).filter(({ virtual }) => virtual === FLOW.virtual).map(({ sourcePort }) => sourcePort)
    },
    /** Runs `race` after each new flow is published, and before the worker checks for conflicts. */
    onClaim(race: (port: number) => void): void {
      const set = () => race(listed(flows).at(-1)!.sourcePort)
      const counters = Object.defineProperty({}, COUNT_FLOWS_MADE, { set })
      Object.assign(flows, { counters })
    },
  }
}

test('replacement ports: first above the ephemeral range, then the opposite one, then random ones', t => {
  const candidates = (port: number) => Array.from({ length: PORT_TRIES_MAX }, (_, n) => candidatePorts(port, n, 1))
  t.deepEqual(candidates(1024).slice(0, 3), [1024, 62_024, 33_280])
  t.deepEqual(candidates(65_535).slice(0, 3), [65_535, 63_031, 33_279])
  t.true(candidates(5000).every(port => port >= 1024 && port <= 65_535))
  t.true(candidates(1023).every((port, n) => n < 8 ? port >= 600 && port < 1024 : port >= 1024))
})

test('an open connection never loses its port, even if a new one is then dropped', t => {
  const { connect, hold, one, real, toBackend } = setUp()
  for (let n = 0; n < PORT_TRIES_MAX; n++) for (const called of [FLOW.virtual, BACKEND]) hold(candidate(n, called))
  t.deepEqual([connect(), toBackend(segment(real, SYN)), one.drops()], [[], '', { vip_ports: 2 }])
})

// One character for each candidate: "o" is open, "d" may be in direct use, and a digit ended at that second. The rest is free.
for (const [name, candidates, expected] of [
  ['a free port among the first eight', 'o1dooo', 6],
  ['a later free port, if the first are all open', 'oooooooooo', 10],
  ['the first replacement that may be in direct use', 'd1ododoo', 3],
  ['the port of the connection that ended first', '3o2o1o14', 4],
  ['its own port, if that connection ended first', '1o2ooooo', 0],
] as const) {
  test(`a new flow takes ${name}`, t => {
    const { connect, end, hold, mark } = setUp()
    for (const [n, state] of [...candidates].entries()) {
      if (state === 'd') mark(candidate(n))
      else if (state === 'o') hold(candidate(n))
      else end(hold(candidate(n)), Number(state))
    }
    t.deepEqual(connect(), [candidate(expected)])
  })
}

for (const [name, claim] of [['flow', 'hold'], ['direct conversation', 'mark']] as const) {
  test(`a new flow yields to a ${name} that another worker starts at the same moment`, t => {
    const node = setUp()
    node.onClaim(() => node[claim](5000))
    t.deepEqual([node.connect(), node.one.count('flows.remapped')], [[candidate(1)], 1])
  })
}

test('a new flow yields at most three times', t => {
  const { connect, flows, hold, onClaim } = setUp()
  onClaim(hold)
  t.is(connect().length, 1)
  t.is(listed(flows).length, 1 + 4)
})
