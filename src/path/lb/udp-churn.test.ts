// A published UDP port with more short exchanges than it has source ports or rows.
import test from 'ava'
import { parseIpv4 } from '../../base/text.ts'
import { BRIEF_SECONDS, DATAGRAMS_SECONDS, makeFlowMemory } from '../conntrack/memory.ts'
import { station, viewOf } from '../frames.test-kit.ts'
import { Lab, type LabEndpoint } from '../lab.test-kit.ts'
import { allow, ANY, enforce, guard, port } from '../policy/policy.test-kit.ts'
import { watch } from '../watch/watch.test-kit.ts'
import { datagram, GATEWAY, MARK, serviceRow, used } from './services.test-kit.ts'

const CLIENT = '198.51.100.9'
const [SOURCE_AT, DESTINATION_AT, SOURCE_PORT_AT, DESTINATION_PORT_AT] = [26, 30, 34, 36]

function setUp(capacity: number, isPreserving = false) {
  const lab = new Lab({ hosts: 1, strict: true, flows: { memories: [makeFlowMemory(capacity)], mine: 0, capacity } })
  const node = lab.host(0)
  const host = node.addEndpoint('10.0.1.2', { role: 'host' })
  const task = node.addEndpoint('10.0.1.9', { role: 'published' })
  Object.assign(node.rows.networks[0]!, { gateway: parseIpv4(GATEWAY.address), isIngress: true })
  node.rows.services = [serviceRow([{ id: 0, address: task.address }])]
  node.rows.published = [{ protocol: 17, port: 5353, mark: MARK, target: 53, isPreserving }]
  lab.share()
  const request = datagram({ ...station(CLIENT), mac: host.mac }, { ...station('192.168.56.11'), mac: host.mac }, [0,
    5353])
  const response = datagram(task, isPreserving ? GATEWAY : host, [53, 0])
  const pass = (from: LabEndpoint, frames: Uint8Array[], to: LabEndpoint): Uint8Array[] => {
    const got: Uint8Array[] = []
    for (let n = 0; n < frames.length; n += 500) {
      from.send(...frames.slice(n, n + 500))
      lab.run()
      got.push(...to.takeAll())
    }
    return got
  }
  /** Each number is another client socket. Returns what the task gets. */
  const ask = (first: number, count = 1) =>
    pass(host, Array.from({ length: count }, (_, n) => {
      const frame = request.slice()
      viewOf(frame).setInt32(SOURCE_AT, parseIpv4(CLIENT) + (first + n >> 14))
      viewOf(frame).setUint16(SOURCE_PORT_AT, 0x8000 + (first + n & 0x3fff))
      return frame
    }), task)
  /** Returns the sockets that get a response. */
  const answer = (requests: Uint8Array[]) =>
    pass(task, requests.map(one => {
      const frame = response.slice()
      viewOf(frame).setInt32(DESTINATION_AT, viewOf(one).getInt32(SOURCE_AT))
      viewOf(frame).setUint16(DESTINATION_PORT_AT, viewOf(one).getUint16(SOURCE_PORT_AT))
      return frame
    }), host).map(viewOf).map(view =>
      view.getInt32(DESTINATION_AT) - parseIpv4(CLIENT) << 14 | view.getUint16(DESTINATION_PORT_AT) - 0x8000
    )
  return { lab, node, task, ask, answer }
}

for (const [scarce, capacity, perSecond, isPreserving] of [['ports', 1 << 17, 5000, false], ['rows', 800, 100,
  true]] as const) {
  test(`new clients take the ${scarce} of finished exchanges, not of an idle conversation or a slow response`, t => {
    const { answer, ask, lab, node } = setUp(capacity, isPreserving)
    const long = ask(0, 50)
    lab.advance(2000)
    const sockets = answer(long)
    const slow: Uint8Array[][] = []
    for (let second = 1; second <= 16; second++) {
      const requests = ask(second * perSecond, perSecond)
      slow[second] = requests.splice(0, 20)
      t.is(answer(requests).filter((socket, n) => socket === second * perSecond + 20 + n).length, perSecond - 20)
      if (second > 3)
        t.deepEqual(answer(slow[second - 3]!), sockets.slice(0, 20).map(n => (second - 3) * perSecond + n))
      lab.advance(1000)
    }
    t.deepEqual([answer(long), node.drops()], [sockets, {}])
  })
}

test('conversations give up their ports only when they are idle and no other port is left', t => {
  const { ask, lab } = setUp(1 << 17)
  const everyone = () => Array.from({ length: 66 }, (_, n) => ask(n * 1000, 1000).length)
  everyone()
  lab.advance(2000)
  everyone()
  t.true(ask(70_000, 100).length < 100)
  lab.advance(5000)
  t.is(ask(80_000, 1000).length, 1000)
})

test('a single exchange expires early, and a conversation does not', t => {
  const { answer, ask, lab, node } = setUp(64)
  const requests = ask(0, 2)
  lab.advance(1000)
  answer(requests)
  lab.advance(1000)
  ask(1)
  lab.advance(BRIEF_SECONDS * 1000)
  t.is(used(node), 1)
  lab.advance((DATAGRAMS_SECONDS - BRIEF_SECONDS - 1) * 1000)
  t.deepEqual(answer(requests), [1])
})

test('reused source ports do not fill the policy table', t => {
  const { answer, ask, node, task } = setUp(8192)
  guard(node, task, { ingress: enforce(allow(ANY, port('udp', 53))), egress: enforce() })
  for (let socket = 0; socket < node.plane.policy.connections.slots.length; socket++) {
    answer(ask(socket))
    answer(ask(socket))
  }
  t.deepEqual(node.drops(), {})
})

for (const isPreserving of [false, true]) {
  test(`flows does not report a dropped datagram as answered${isPreserving ? ', with source=preserve' : ''}`, t => {
    const { answer, ask, lab, node } = setUp(64, isPreserving)
    const expired = ask(0)
    lab.advance(DATAGRAMS_SECONDS * 1000)
    const take = watch(node.plane)
    const states = () => [...new Set(take().map(({ state }) => state))]
    t.deepEqual([answer(expired), answer(expired), states()], [[], [], ['pending']])
    t.deepEqual([answer(ask(1)), states()], [[1], ['pending', 'answered']])
    const revoked = ask(2)
    node.rows.published = node.rows.published!.map(row => ({ ...row, allow: { 4: [], 6: [] } }))
    lab.share()
    t.deepEqual([answer(revoked), states()], [[], ['pending']])
  })
}
