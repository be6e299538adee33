import { closeSync, writeSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { openPipe } from '../../../kernel/descriptor.ts'
import { TaskStreams } from './task-streams.ts'

test('a client gets the last output of a task although the log is blocked for seconds', async t => {
  // The pipe does not keep the event loop alive.
  const alive = setInterval(() => {}, 1000)
  t.teardown(() => clearInterval(alive))
  const [clock, pipe] = [new FakeClock(0), openPipe()]
  const [blocked, unblocked] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const write = (): Promise<void> => {
    blocked.resolve()
    return unblocked.promise
  }
  const streams = new TaskStreams({ clock, log: pino({ level: 'silent' }), clientAfter: null,
    sink: { write, close: () => {} }, ends: { terminal: null, input: null, output: pipe.from, errors: null } })
  const received: string[] = []
  streams.attach({
    output: async (_, bytes) => void received.push(Buffer.from(bytes).toString()),
    ended: () => void received.push('end'),
  })
  writeSync(pipe.to, 'first')
  await blocked.promise
  writeSync(pipe.to, 'last')
  closeSync(pipe.to)
  const ended = streams.end({ exitCode: 0, state: 'exited', error: null })
  clock.advance(5000)
  await nextTurn()
  unblocked.resolve()
  await ended
  t.deepEqual(received, ['first', 'last', 'end'])
})
