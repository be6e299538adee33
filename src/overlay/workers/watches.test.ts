// Several concurrent packet watches: each sees only what it requested.
import test from 'ava'
import { LimitError } from '../../base/errors.ts'
import { payloadOf, station } from '../../path/frames.test-kit.ts'
import { datagram } from '../../path/lb/services.test-kit.ts'
import { openTraceRing, RECORD_NUMBER, RECORD_TIME, RECORD_WORDS } from '../../path/trace/memory.ts'
import { FILTERS_MAX, type PacketFilter, type PacketRecord } from '../../path/trace/reader.ts'
import { fitsFilter, RecordChoice } from './record-choice.ts'
import { Watches } from './watches.ts'

const A = station('10.0.1.2')
const B = station('10.0.1.3')
const record = (hop: PacketRecord['hop'], traceId = 0, to = B): PacketRecord => ({ worker: 0, hop, monotonicMs: 1, traceId,
  isAnswer: false, portId: 1, vtep: '', reason: '', lengthOctets: 60, vni: 4097, generation: 1, copies: 1, isNewFlow: false,
  isLearned: false, head: datagram(A, to, [5000, 53], payloadOf(18)) })

test('a filter matches the frame as its sender wrote it', t => {
  const fits = (filter: Omit<PacketFilter, 'kind'>) => fitsFilter({ kind: 'capture', ...filter }, record('from-task'))
  for (const filter of [{}, { vni: 4097 }, { from: A.address, to: B.address, protocol: 17, port: 53 }]) t.true(fits(filter))
  for (const filter of [{ vni: 1 }, { from: B.address }, { to: A.address }, { protocol: 6 }, { port: 5000 }]) t.false(fits(filter))
  t.false(fitsFilter({ kind: 'capture', port: 53 }, { ...record('from-task'), head: new Uint8Array(13) }))
})

test('captures, drops and traces of several clients are kept separate', t => {
  const other = station('10.0.1.9')
  const records = [
    record('from-task'), record('to-tunnel', 0, other), // translated in transit
    record('from-task', 0, other), record('dropped', 0, other),
    record('from-task', 7, other), record('to-tunnel', 7, other),
    record('from-task', 0, other), record('to-task', 0, other),
  ]
  const seenBy = (...filters: PacketFilter[]) => new RecordChoice(filters).choose(records).map(one => records.indexOf(one))
  t.deepEqual(seenBy({ kind: 'capture', to: B.address }), [0, 1])
  t.deepEqual(seenBy({ kind: 'dropped', to: other.address }), [2, 3])
  t.deepEqual(seenBy({ kind: 'trace', to: B.address }), [4, 5])
  t.deepEqual(seenBy(), [4, 5])
  t.deepEqual(seenBy({ kind: 'capture' }), [0, 1, 2, 3, 4, 5, 6, 7])
})

test('too many filters are refused with the limit, and none of them is kept', t => {
  const watches = new Watches(2, 0)
  let begun = 0
  watches.onFirst = () => { begun += 1 }
  const end = watches.watch(Array.from({ length: FILTERS_MAX }, () => ({ kind: 'trace' as const })), () => {})
  t.throws(() => watches.watch([{ kind: 'trace' }], () => {}), { instanceOf: LimitError, message: /limit of 32 packet filters is reached/ })
  end()
  end()
  watches.watch([{ kind: 'trace', from: '10.0.1.2' }], () => {})()
  t.is(begun, 2)
})

test('without a flight recorder there are no past packets', async t => {
  t.deepEqual(await new Watches(1, 0).recent(() => true, 10), { records: [], sinceMs: null })
})

test('past packets of all workers come in order, and only the newest if there are too many', async t => {
  const watches = new Watches(2, 4_000_000)
  const write = (worker: number, ...times: number[]) => {
    const ring = openTraceRing(watches.memories[worker]!.ring)
    times.forEach((ms, n) => {
      ring.records[n * RECORD_WORDS + RECORD_NUMBER] = n
      ring.times[(n * RECORD_WORDS + RECORD_TIME) >> 1] = ms
    })
    ring.written[0] = times.length
  }
  write(0, 1, 4, 6)
  write(1, 2, 5)
  const past = async (...asked: Parameters<Watches['recent']>) => {
    const { records, sinceMs } = await watches.recent(...asked)
    return [sinceMs, ...records.map(({ monotonicMs }) => monotonicMs)]
  }
  t.deepEqual(await past(() => true, 10), [1, 1, 2, 4, 5, 6])
  t.deepEqual(await past(() => true, 2), [5, 5, 6])
  t.deepEqual(await past(({ worker }) => worker === 1, 10), [1, 2, 5])
})

test('the recorder has as many records as fit into its memory', t => {
  t.false(new Watches(1, 0).hasRecorder)
  const { hasRecorder, memories } = new Watches(2, 4_000_000)
  t.true(hasRecorder)
  t.deepEqual(memories.map(({ ring }) => openTraceRing(ring).records.byteLength / 128), [8192, 8192])
})
