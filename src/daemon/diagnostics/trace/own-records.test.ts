// What a node keeps for those who ask for its packets, and when it stops.
import test from 'ava'
import { LimitError, UsageError } from '../../../base/errors.ts'
import { FORGOTTEN_MS, RECORDS_ANSWERED_MAX, RECORDS_WAITING_MAX, WATCHES_MAX } from './own-records.ts'
import { makeOwnRecords, recordOf, tcpHead } from './records.test-kit.ts'

const asked = { watch: 'w', filters: [{ kind: 'capture' as const }] }

test('each question gets what was noted since the last one', t => {
  const { note, own } = makeOwnRecords()
  t.deepEqual(own.ask(asked).records, [])
  const [one, two] = [recordOf({ monotonicMs: 1 }), recordOf({ monotonicMs: 2 })]
  note([one], 3)
  note([two])
  const answer = own.ask(asked)
  t.deepEqual(answer.records, [one, two])
  t.is(answer.missed, 3)
  t.deepEqual([own.ask(asked).records.length, own.ask(asked).missed], [0, 0])
})

test('a watch for which nobody asks any more ends by itself within 10 s', t => {
  const { clock, own, takes } = makeOwnRecords()
  own.ask(asked)
  own.ask({ ...asked, watch: 'other' })
  t.is(takes.size, 2)
  for (let n = 0; n < 10; n++) {
    clock.advance(1000)
    own.ask({ ...asked, watch: 'other' })
  }
  t.is(takes.size, 1)
  clock.advance(FORGOTTEN_MS + 2000)
  t.is(takes.size, 0)
  t.is(own.size, 0)
})

test('who says goodbye is forgotten at once, and close() forgets all', t => {
  const { own, takes } = makeOwnRecords()
  own.ask(asked)
  own.ask({ ...asked, isLast: true })
  t.is(takes.size, 0)
  own.ask(asked)
  own.stop()
  t.is(takes.size, 0)
})

test('what nobody fetches in time is counted as missed, and an answer has an end', t => {
  const { note, own } = makeOwnRecords()
  own.ask(asked)
  note(Array.from({ length: RECORDS_WAITING_MAX + 5 }, () => recordOf({})))
  const answer = own.ask(asked)
  t.is(answer.records.length, RECORDS_ANSWERED_MAX)
  t.is(answer.missed, 5)
  const rest = [own.ask(asked), own.ask(asked), own.ask(asked)]
  t.deepEqual([rest.flatMap(({ records }) => records).length, rest.map(({ isFull }) => isFull)],
    [RECORDS_WAITING_MAX - RECORDS_ANSWERED_MAX, [true, true, false]])
})

test('only wanted hops, and what a compiled filter lets through', t => {
  const { note, own } = makeOwnRecords()
  // ether proto 0x0800 and ip proto 6
  const program: [number, number, number, number][] = [[40, 0, 0, 12], [21, 0, 3, 0x0800], [48, 0, 0, 23], [21, 0, 1, 6], [6, 0, 0, 0xffff], [6, 0, 0, 0]]
  const question = { ...asked, hops: ['to-tunnel' as const], program }
  own.ask(question)
  const wanted = recordOf({ hop: 'to-tunnel', head: tcpHead({}) })
  note([recordOf({ hop: 'to-tunnel' }), wanted, recordOf({ hop: 'from-task', head: tcpHead({}) })])
  t.deepEqual(own.ask(question).records, [wanted])
})

test('more watches than are allowed are refused', t => {
  const { own } = makeOwnRecords()
  for (let n = 0; n < WATCHES_MAX; n++) own.ask({ ...asked, watch: `w${n}` })
  t.throws(() => own.ask(asked), { instanceOf: LimitError, message: /limit of 16 concurrent traces/ })
  own.ask({ ...asked, watch: 'w0', isLast: true })
  t.notThrows(() => own.ask(asked))
})

test('the past comes in pieces, and says how far back it reaches', async t => {
  const recent = Array.from({ length: RECORDS_ANSWERED_MAX + 1 }, (_, n) => recordOf({ monotonicMs: 500 + n }))
  const { own } = makeOwnRecords(recent)
  const past = { watch: 'w', filters: [], past: true }
  t.deepEqual([own.ask(past).records.length, own.ask(past).isOver], [0, false])
  await new Promise(setImmediate) // it is being read
  t.deepEqual(own.ask({ ...past, isForClock: true }), { records: [], missed: 0, isFull: false, isOver: false, sinceMs: 500, hasRecorder: true, monotonicMs: 1000 })
  const first = own.ask(past)
  t.deepEqual([first.records.length, first.isOver], [RECORDS_ANSWERED_MAX, false])
  t.deepEqual([own.ask(past).isOver, own.size], [true, 0])
})

test('another node gets JSON, and is told what is wrong with its question', async t => {
  const { note, own } = makeOwnRecords()
  await own.answer(asked)
  note([recordOf({ head: Uint8Array.of(1, 2, 3) })])
  const { records } = JSON.parse(JSON.stringify(await own.answer(asked))) as { records: { head: string }[] }
  t.is(records[0]!.head, 'AQID')
  for (const body of [null, {}, { ...asked, later: 1 }, { ...asked, program: [[40, 0, 0, 12]] }]) {
    await t.throwsAsync(own.answer(body), { instanceOf: UsageError })
  }
})
