import test from 'ava'
import { COUNT_CACHE_HITS } from '../counters.ts'
import { FAMILIES } from '../ipv6.test-kit.ts'
import type { LabEndpoint, LabOptions } from '../lab.test-kit.ts'
import { ACK, FIN, RST, serviceLab, SYN } from '../lb/services.test-kit.ts'
import { connectionBytes } from '../policy/connections.ts'
import { allow, ANY, arrivals, enforce, guard, packets, port, reportsOf } from '../policy/policy.test-kit.ts'
import { makeReportMemory } from '../policy/report-ring.ts'
import { ADMITTED_PER_SECOND } from './report.ts'
import type { FlowReport } from './reports.ts'
import { listenerKey } from './state.ts'
import { watch } from './watch.test-kit.ts'

const IPV4 = packets(FAMILIES[0])

function watchLab(options: LabOptions = {}, capacity = 1024) {
  const memory = new SharedArrayBuffer(connectionBytes(capacity))
  new Int32Array(memory)[0] = 4789 // a fixed seed, so that no hashes collide by chance
  const policy = { connections: { memory, capacity, clockBase: 0, session: 1 }, reports: makeReportMemory() }
  const parts = serviceLab(undefined, 'rr', { ...options, policy })
  const { tcp } = packets(FAMILIES[options.ipv6 ? 1 : 0])
  const sent = (from: LabEndpoint, to: LabEndpoint, frame: Uint8Array): number => arrivals(parts.lab, from, to, frame)
  /** The client and the server send these flags in turn; null skips a turn. Returns how many segments arrived. */
  const talk = (server: LabEndpoint, [from, to]: [number, number], ...flags: (number | null)[]): number =>
    flags.reduce<number>(
      (sum, one, n) =>
        sum
        + (one === null ? 0
          : n % 2 === 0 ? sent(parts.client, server, tcp(parts.client, server, [from, to], one))
          : sent(server, parts.client, tcp(server, parts.client, [to, from], one))),
      0,
    )
  return { ...parts, sent, talk }
}

const lines = (reports: FlowReport[]): string[] =>
  reports.map(one =>
    `${one.port} ${one.state} ${one.isOngoing ? 'ongoing' : one.count}${one.isAtDestination ? ' in' : ''}`
  )

for (const family of FAMILIES) {
  const { ipv6, name } = family

  test(`${name}: an attempt is reported once, and pairs with its outcome`, t => {
    const { client, one, sent, talk, there } = watchLab({ ipv6 })
    const { error, udp } = packets(family)
    const take = watch(one.plane)
    talk(there, [40_000, 80], SYN, null, SYN, SYN | ACK, ACK, RST)
    talk(there, [40_000, 81], SYN, RST | ACK, SYN, RST | ACK)
    const request = udp(client, there, [40_000, 53])
    sent(client, there, request)
    sent(there, client, error(there, client, request))
    const reports = take()
    t.deepEqual(lines(reports), ['80 pending 1', '80 answered 1', '81 pending 2', '81 refused 2', '53 pending 1',
      '53 refused 1'])
    t.deepEqual([...Map.groupBy(reports, ({ attempt }) => attempt).values()].map(({ length }) => length), [2, 2, 2])
  })

  test(`${name}: an older connection gets its direction from the listeners, and is followed in the flow cache`, t => {
    const { client, lab, one, talk, there, two } = watchLab({ ipv6 })
    const exchange = () => talk(there, [40_000, 50_051], null, ACK, ACK)
    exchange()
    const takes = [watch(one.plane, [listenerKey(client.slot, 0)]), watch(two.plane, [listenerKey(there.slot, 50_051)])]
    exchange()
    t.deepEqual(takes.flatMap(take => lines(take())), ['50051 answered 1', '50051 answered 1 in'])
    lab.clock.advance(2000)
    const hits = one.plane.counters[COUNT_CACHE_HITS]
    exchange()
    t.true(one.plane.counters[COUNT_CACHE_HITS] > hits)
    t.deepEqual(takes.flatMap(take => lines(take())), ['50051 answered ongoing', '50051 answered ongoing in'])
  })
}

test('a client that closes long after its server is not counted again', t => {
  const { lab, one, talk, there } = watchLab()
  const take = watch(one.plane)
  talk(there, [40_000, 80], SYN, SYN | ACK, ACK, FIN | ACK, ACK)
  lab.clock.advance(20_000)
  talk(there, [40_000, 80], FIN | ACK, ACK)
  t.deepEqual(lines(take()), ['80 pending 1', '80 answered 1'])
})

test('a watched connection has no rights under a later policy', t => {
  const { client, one, sent, there } = watchLab()
  watch(one.plane, [], client.slot + 1) // equal to the task number of its guard
  sent(client, there, IPV4.udp(client, there, [5000, 6000]))
  guard(one, client, { ingress: enforce() })
  t.is(sent(there, client, IPV4.udp(there, client, [6000, 5000])), 0)
})

test('watching changes neither the capacity, the counters nor the reports of a policy', t => {
  const run = (isWatched: boolean) => {
    const { here, one, talk, there } = watchLab({}, 8)
    guard(one, here, { ingress: enforce(allow(ANY, port('tcp', 80))), egress: enforce() })
    if (isWatched) watch(one.plane)
    const each = (act: (n: number) => number): number[] => Array.from({ length: 8 }, (_, n) => act(n))
    const arrived = [
      each(n => talk(there, [41_000 + n, 80], SYN, SYN | ACK, ACK)),
      each(n => talk(here, [40_000 + n, 80], SYN) + talk(here, [40_000 + n, 81], SYN)),
      each(n => talk(there, [42_000 + n, 80], SYN, SYN | ACK, ACK)),
      each(n => talk(here, [40_000 + n, 80], null, SYN | ACK, ACK)),
    ]
    if (isWatched) t.true(one.plane.watch!.lost[0] >= 8, 'the table is full, and the loss is counted')
    return { arrived, counters: [...one.plane.counters], reports: reportsOf(one) }
  }
  t.deepEqual(run(true), run(false))
})

test('a port scan takes few records, and hides neither a known port nor an open one', t => {
  const { one, talk, there } = watchLab()
  const take = watch(one.plane)
  talk(there, [40_000, 5432], SYN, RST)
  for (let n = 1; n <= 500; n++) talk(there, [40_000, n], SYN, n === 443 ? SYN | ACK : RST)
  talk(there, [40_001, 5432], SYN, RST)
  const reports = take()
  const countOf = (number: number | null, state: string): number =>
    reports.filter(report => report.port === number && report.state === state).reduce((sum, { count }) => sum + count,
      0)
  t.true(new Set(reports.map(report => report.port)).size <= ADMITTED_PER_SECOND + 2)
  t.deepEqual([countOf(5432, 'refused'), countOf(443, 'answered'), countOf(null, 'refused')], [2, 1,
    500 - ADMITTED_PER_SECOND])
})
