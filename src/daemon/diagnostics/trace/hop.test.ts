// The headers and table rows of each hop contain what was recorded, and nothing else.
import test from 'ava'
import { arpRequest } from '../../../path/frames.test-kit.ts'
import { mssFrame, SYN } from '../../../path/lb/services.test-kit.ts'
import { describeTrace } from './describe.ts'
import { detailsShape } from './details.ts'
import { headersOf } from './headers.ts'
import type { TraceRecord } from './order.ts'
import { makeFrame } from './synthetic-frames.ts'
import { at, ping, DETAILED, INGRESS, RESOLVER, seen, syn, udp } from './trace.test-kit.ts'
import type { TraceHeaderView } from './views.ts'

const [A, B] = ['10.0.1.2', '10.0.1.6']
const SYN6 = makeFrame({ protocol: 'tcp', from: 'fd00::1', to: 'fd00::2', fromPort: 5000, toPort: 80 }, [2, 1], [2, 2])
const withMss = (mss: number) => mssFrame(at(A), at(B), [5000, 80], SYN, mss)

const stepsOf = (records: readonly TraceRecord[], isSimulated = false) =>
  describeTrace(records, { resolver: RESOLVER, watched: new Set(['node1', 'node2']), isSimulated }).steps
const fieldsOf = (headers: readonly TraceHeaderView[] = []): string[] =>
  headers.flatMap(({ fields, protocol }) =>
    fields.map(({ name, previous, value }) => `${protocol} ${name} ${value}${previous ? ` was ${previous}` : ''}`)
  )
const changesAt = (records: readonly TraceRecord[]) =>
  fieldsOf(stepsOf(records).at(-1)!.headers).filter(field => field.includes(' was '))

test('NAT between two nodes is a change of the outer headers on arrival', t => {
  const outer = { ...DETAILED[1]!.details!.outer!, from: '203.0.113.1', fromPort: 1024 }
  t.deepEqual(changesAt([...DETAILED.slice(0, 2), { ...DETAILED[2]!, details: { outer } }]),
    ['IPv4 source 203.0.113.1 was 192.168.56.11', 'UDP source 1024 was 50176'])
})

test('MSS clamping and translation to IPv4 are changes', t => {
  const changes = (before: Uint8Array, after: Uint8Array) =>
    changesAt([seen(0, 'node1', 'from-task', before), seen(1, 'node1', 'to-task', after)])
  t.deepEqual(changes(withMss(1460), withMss(1410)), ['TCP mss 1410 was 1460'])
  t.true(changes(SYN6, syn(A, B, [5000, 80])).includes(`IPv4 source ${A} was fd00::1`))
})

test("a published port's packets are shown as on the client's side of the host", t => {
  const [device, backend] = [{ vni: INGRESS, portId: 9 }, { vni: INGRESS, portId: 1 }]
  const summary = (records: readonly TraceRecord[]) =>
    stepsOf(records).map(({ headers }) =>
      [headers![0]!.protocol, headers![0]!.change ?? '-',
        fieldsOf(headers).find(field => field.includes('ttl'))].join(' ')
    )
  const exchange = (client: string) => [
    seen(0, 'node1', 'from-task', syn(client, '192.168.56.11', [5000, 8080]), device),
    seen(1, 'node1', 'to-task', syn('10.0.0.2', '10.0.0.6', [5000, 80]), backend),
    seen(2, 'node1', 'from-task', syn('10.0.0.6', '10.0.0.2', [80, 5000]), { ...backend, isAnswer: true }),
    seen(3, 'node1', 'to-task', syn('192.168.56.11', client, [8080, 5000]), { ...device, isAnswer: true }),
  ]
  t.deepEqual(summary(exchange('192.168.56.1')), ['IPv4 - IPv4 ttl 65', 'Ethernet added IPv4 ttl 64 was 65',
    'Ethernet - IPv4 ttl 64', 'Ethernet removed IPv4 ttl 63 was 64'])
  t.true(summary(exchange('192.168.56.11')).every(line => line.endsWith('ttl 64')), 'the host does not forward its own')
  const [request] = exchange('192.168.56.1')
  t.is(summary([request!, { ...request!, hop: 'dropped', portId: -1 }])[1], 'IPv4 - IPv4 ttl 65')
})

test('a lost packet and a generated error have no headers, and a flooded frame has no FDB entry', t => {
  const missing = stepsOf(DETAILED.slice(0, 2))[2]!
  t.deepEqual([missing.what, missing.headers, missing.balancer, missing.fdb], ['missing', [], undefined, undefined])
  const hops = (...names: TraceRecord['hop'][]) => stepsOf(names.map((hop, n) => seen(n, 'node1', hop, ping(A, B))))
  t.deepEqual(hops('from-task', 'dropped', 'answered').map(({ headers }) => headers!.length), [3, 3, 0])
  t.false(hops('from-task', 'to-tunnel', 'to-task').some(({ fdb }) => fdb))
})

test('a simulation omits the values that only a real sender chooses', t => {
  const frame = makeFrame({ protocol: 'icmp', from: A, to: B, fromPort: 0, toPort: 0 }, [0, 0], [0, 0])
  t.deepEqual(fieldsOf(stepsOf([seen(0, 'node1', 'from-task', frame)], true)[0]!.headers),
    [`IPv4 source ${A}`, `IPv4 destination ${B}`, 'ICMP type 8'])
})

const FRAMES = [withMss(1460), SYN6, ping(A, B), udp(A, B, [1, 2]), arpRequest(at(A), B)]

test('a field beyond the recorded bytes is omitted', t => {
  for (const frame of FRAMES) {
    const record = seen(0, 'node1', 'from-task', frame)
    const all = fieldsOf(headersOf(record))
    for (let bytes = 0; bytes < frame.length; bytes++) {
      const some = fieldsOf(headersOf({ ...record, head: frame.subarray(0, bytes) }))
      t.deepEqual(some.filter(field => !all.includes(field) && !/ (?:etherType|protocol) /.test(field)), [])
    }
  }
})

test('a malformed frame or unknown details do not end a trace', t => {
  for (const frame of FRAMES) {
    for (const value of [0, 0x2c, 0x4f, 0xff]) {
      t.notThrows(() => frame.forEach((_, n) => headersOf(seen(0, 'node1', 'dropped', frame.with(n, value)))))
    }
  }
  t.is(detailsShape.parse({ outer: 'of a newer release' }), undefined)
})
