import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { MainThread, Processor } from './processor.test-kit.ts'

test('threads that have work share the cores, and a job waits for the one before it', t => {
  for (const [cores, expectedMs] of [[2, 10], [1, 20], [0.1, 200]] as const) {
    const time = new FakeClock()
    const processor = new Processor(time, cores)
    const ranMs: number[] = []
    for (const thread of [new MainThread(processor), new MainThread(processor)]) {
      thread.run(() => thread.charge(10))
      thread.run(() => ranMs.push(time.nowMs()))
    }
    time.advance(1000)
    t.deepEqual(ranMs, [expectedMs, expectedMs])
  }
})

test('a full socket drops datagrams, and timers run between the reads', t => {
  const time = new FakeClock()
  const processor = new Processor(time, 1)
  processor.socketDatagramsMax = 40
  const thread = new MainThread(processor)
  const order: string[] = []
  for (let n = 0; n < 50; n += 1) thread.receive(() => order.push('datagram'))
  time.after(0.01, () => thread.run(() => order.push('timer')))
  time.advance(1000)
  t.deepEqual([thread.overflows, order.length, order.indexOf('timer')], [10, 41, 32])
})
