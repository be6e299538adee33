// A task's input and output through pipes, with clients that are quick, slow, or too many.
import { closeSync, mkdtempSync, readFileSync, readSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { type Clock, systemClock } from '../../../base/clock.ts'
import { isCollected } from '../../../base/collected.test-kit.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { lengthenTimeouts } from '../../../base/patient-timeouts.test-kit.ts'
import { copyDescriptor, openPipe } from '../../../kernel/descriptor.ts'
import type { AttachedClient, WaitView } from './views.ts'
import { fileSink } from './log-sink.ts'
import { ATTACHED_MAX, FIRST_CLIENT_MS, TaskStreams } from './task-streams.ts'

lengthenTimeouts(2000) // how long the output of an ended task is read

const HOW: WaitView = { exitCode: 0, state: 'exited', error: null }

function streamsOf(t: ExecutionContext, clientAfter: Promise<unknown> | null = null, clock: Clock = systemClock) {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-streams-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  const [input, output, errors] = [openPipe(), openPipe(), openPipe()]
  const kept = copyDescriptor(output.from)
  const logPath = join(folder, 'output.log')
  writeFileSync(logPath, '')
  const streams = new TaskStreams({ sink: fileSink(logPath), clientAfter, clock,
    log: pino({ level: 'silent' }),
    ends: { terminal: null, input: input.to, output: output.from, errors: errors.from } })
  const over = (): void => [input.from, output.to, errors.to].forEach(fd => closeSync(fd))
  return { kept, streams, stdout: output.to, stderr: errors.to, over, written: () => readFileSync(logPath, 'utf8') }
}

/** A client that accepts output at once, or when `room` resolves. */
function clientOf(room: Promise<void> = Promise.resolve()) {
  const got: string[] = []
  const client: AttachedClient = {
    output: (from, octets) => {
      got.push(`${from} ${Buffer.from(octets)}`)
      return room
    },
    ended: ({ exitCode }) => void got.push(`ended ${exitCode}`),
  }
  return { client, got }
}

async function until(holds: () => boolean): Promise<void> {
  for (const endMs = performance.now() + 60_000; !holds();) {
    if (performance.now() > endMs) throw new Error('waited in vain')
    await new Promise(resolve => setTimeout(resolve, 2))
  }
}

test('every attached client gets all output, and so does the log', async t => {
  const { over, stderr, stdout, streams, written } = streamsOf(t)
  const [one, two] = [clientOf(), clientOf()]
  streams.attach(one.client)
  streams.attach(two.client).leave()
  writeSync(stdout, 'out')
  await until(() => one.got.length === 1)
  writeSync(stderr, 'err')
  await until(() => one.got.length === 2)
  over()
  await streams.end(HOW)
  t.deepEqual(one.got, ['stdout out', 'stderr err', 'ended 0'])
  t.deepEqual(two.got, [])
  t.is(written(), 'outerr')
})

test('the first client gets what was written before it came', async t => {
  const { over, stdout, streams } = streamsOf(t, Promise.resolve())
  writeSync(stdout, 'early')
  const { client, got } = clientOf()
  streams.attach(client)
  over()
  await streams.met
  await streams.end(HOW)
  t.deepEqual(got, ['stdout early', 'ended 0'])
})

test('the wait for the first client starts when the task is set up', async t => {
  const [setUp, clock] = [Promise.withResolvers<void>(), new FakeClock(0)]
  const { over, streams } = streamsOf(t, setUp.promise, clock)
  const isOverAfter = async (ms: number): Promise<boolean> => {
    await nextTurn()
    clock.advance(ms)
    return Promise.race([streams.met.then(() => true), nextTurn(false)])
  }
  t.false(await isOverAfter(2 * FIRST_CLIENT_MS))
  setUp.resolve()
  t.true(await isOverAfter(FIRST_CLIENT_MS))
  over()
  await streams.close()
})

test("a client that reads nothing blocks the task's output, but not its end", async t => {
  const { over, stdout, streams, written } = streamsOf(t)
  const slow = clientOf(new Promise(() => {}))
  streams.attach(slow.client)
  writeSync(stdout, 'one')
  await until(() => slow.got.length === 1)
  writeSync(stdout, 'two')
  await until(() => written() === 'one')
  over()
  await streams.end(HOW)
  t.deepEqual(slow.got, ['stdout one', 'stdout two', 'ended 0'])
  t.is(written(), 'onetwo')
})

test("closing a task's streams loses nothing that was already read", async t => {
  const { kept, over, stdout, streams, written } = streamsOf(t)
  const slow = clientOf(new Promise(() => {}))
  streams.attach(slow.client)
  let sent = ''
  for (let n = 0; n < 1000; n += 1) {
    writeSync(stdout, `${n} `)
    sent += `${n} `
    if (n % 100 === 0) await new Promise(resolve => setImmediate(resolve)) // some of it is read, and held back
  }
  await streams.close()
  await streams.end(HOW) // waits for any write that is still pending
  over()
  const rest = Buffer.alloc(65_536)
  const octets = readSync(kept, rest)
  closeSync(kept)
  t.is(written() + rest.toString('utf8', 0, octets), sent, 'what was not read is still in the pipe')
})

test('the number of attached clients is limited', async t => {
  const { over, streams } = streamsOf(t)
  for (let n = 0; n < ATTACHED_MAX; n += 1) streams.attach(clientOf().client)
  t.throws(() => streams.attach(clientOf().client), { code: 'TM_LIMIT', message: /^limit of 16 clients/ })
  over()
  await streams.close()
  t.throws(() => streams.attach(clientOf().client), { code: 'TM_CONFLICT' })
})

test('a running task keeps nothing of the output that it has passed on', async t => {
  const { over, stdout, streams, written } = streamsOf(t)
  t.true(await isCollected(async result => {
    const stdio = streams.attach(clientOf(Promise.resolve<any>(result)).client)
    writeSync(stdout, 'one\n')
    await until(() => written().includes('one'))
    stdio.leave()
    writeSync(stdout, 'two\n')
    await until(() => written().includes('two'))
  }))
  over()
  await streams.end(HOW)
})
