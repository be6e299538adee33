// Output of tasks of this node, in pieces, as it comes and to its end; of nodes that are down it is
// missing.
import test from 'ava'
import { systemClock } from '../../../base/clock.ts'
import { ApiError } from '../../../base/errors.ts'
import { runFileInVirtualTime } from '../../../base/virtual-time.test-kit.ts'
import { LOG_OCTETS_MAX } from '../../../cluster/rpc/calls.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { recordOf, timeAt } from '../../runtime/tasks/log.test-kit.ts'
import { type LogReader, serviceLogs } from './logs.ts'
import type { ServiceLogLine, ServiceLogsSpec, ServiceTaskView } from './views.ts'

runFileInVirtualTime()

const DEADLINE_MS = 10_000

function task(slot: string, change: Partial<ServiceTaskView> = {}): ServiceTaskView {
  return {
    id: `t${slot}`, service: 's', slot, name: `web.${slot}`, node: { id: 'n1', name: 'node1' },
    generation: 1, command: ['x'], desired: 'running', state: 'running', error: '', exitCode: null,
    container: slot.repeat(64), createdAt: '', stateAt: '', ports: [], isAway: false,
    flows: null, ...change,
  }
}

/** Logs by container, and which have ended. One that does not start with a time is served as earlier releases do. */
function bench(follow: boolean, tail?: number, range: Partial<ServiceLogsSpec> = {}) {
  const output = new Map<string, string>()
  const ended = new Set<string>()
  const asked: unknown[] = []
  const abort = new AbortController()
  const readLog: LogReader['readLog'] = async (container, from, tailLines) => {
    asked.push([container[0], from, tailLines])
    const text = output.get(container[0]!)
    if (text === undefined) return null
    if (text === 'fails') throw new ApiError('no answer')
    const stored = text.startsWith('1970') ? { end: text.length, skipped: 0, isPlain: false } : undefined
    const part = Buffer.from(text).subarray(from ?? 0, (from ?? 0) + LOG_OCTETS_MAX)
    const octets = stored === undefined ? part : part.subarray(0, part.lastIndexOf('\n') + 1)
    return { octets, next: (from ?? 0) + octets.length, isOver: ended.has(container[0]!), stored }
  }
  const reader = { link: { nodeId: 'n1' } as ClusterLink, readLog,
    clock: { ...systemClock, nowMs: () => performance.now(), wallMs: () => 0 }, spec: { follow, tail, ...range },
    signal: abort.signal }
  return { output, ended, asked, abort, reader }
}

async function all(lines: AsyncIterable<ServiceLogLine>): Promise<string[]> {
  const seen: string[] = []
  for await (const one of lines) {
    seen.push('note' in one ? one.note : `${one.name}@${one.node} ${one.line}`)
  }
  return seen
}

test('logs without times come task by task, and the rest of a line at the end', async t => {
  const { output, reader } = bench(false)
  output.set('1', 'one\ntwo').set('2', 'three\n')
  const tasks = [task('1'), task('2'), task('3', { container: null }), task('4')]
  t.deepEqual(await all(serviceLogs(reader, () => tasks)),
    ['web.1@node1 one', 'web.1@node1 two', 'web.2@node1 three'])
})

test('output longer than a piece comes whole, and a tail is asked for once', async t => {
  const { output, asked, reader } = bench(false, 7)
  const line = `${'x'.repeat(99)}\n`
  output.set('1', line.repeat(1000))
  const seen = await all(serviceLogs(reader, () => [task('1')]))
  t.is(seen.length, 1000)
  t.true(seen.every(one => one === `web.1@node1 ${'x'.repeat(99)}`))
  t.deepEqual(asked, [['1', null, 7], ['1', LOG_OCTETS_MAX, 7], ['1', 2 * LOG_OCTETS_MAX, 7]])
})

test('of a node that is down the output is missing, which is said once', async t => {
  const { output, reader } = bench(false)
  output.set('1', 'one\n')
  const away = task('2', { isAway: true, node: { id: 'n3', name: 'node3' } })
  t.deepEqual(await all(serviceLogs(reader, () => [away, task('1')])),
    ['node3 is down: logs of web.2 are unavailable', 'web.1@node1 one'])
})

test('followed output comes as it is written, also of later tasks, until the end', async t => {
  const { output, ended, reader } = bench(true)
  let tasks: ServiceTaskView[] | null = [task('1')]
  output.set('1', 'one\n')
  const reading = serviceLogs(reader, () => tasks)
  const next = async () => {
    const { value } = await reading.next()
    return value !== undefined && 'line' in value ? value.line : value
  }
  t.is(await next(), 'one')
  output.set('1', 'one\ntwo\nth')
  t.is(await next(), 'two')
  output.set('2', 'new\n')
  tasks = [task('1'), task('2')]
  t.is(await next(), 'new')
  ended.add('1')
  t.is(await next(), 'th')
  tasks = null
  t.is(await next(), undefined)
})

test('nobody reads any more: nothing is asked for any more', async t => {
  const { output, asked, reader, abort } = bench(true)
  output.set('1', 'one\n')
  for await (const one of serviceLogs(reader, () => [task('1')])) {
    t.like(one, { line: 'one' })
    break
  }
  const stopped = serviceLogs(reader, () => [task('1')])
  await stopped.next()
  abort.abort()
  await t.throwsAsync(stopped.next(), { name: 'AbortError' })
  const endMs = performance.now() + DEADLINE_MS
  let before = -1
  while (before !== asked.length && performance.now() < endMs) {
    before = asked.length
    await new Promise(resolve => setTimeout(resolve, 400)) // longer than one look
  }
  t.is(before, asked.length)
})

test('lines of all tasks come in time order, also beyond the first part of each log', async t => {
  const { output, reader } = bench(false)
  const numbers = Array.from({ length: 6000 }, (_, n) => n)
  const slotOf = (n: number): string => n % 7 < 2 ? '1' : '2'
  for (const n of numbers) output.set(slotOf(n), (output.get(slotOf(n)) ?? '') + recordOf(n, `${n}\n`))
  t.deepEqual(await all(serviceLogs(reader, () => [task('1'), task('2')])),
    numbers.map(n => `web.${slotOf(n)}@node1 ${n}`))
})

test('a time range selects lines, and a log without times is reported and comes first', async t => {
  const { output, reader } = bench(false, undefined, { since: timeAt(2), until: timeAt(3) })
  output.set('1', [1, 2, 3, 4].map(n => recordOf(n, `${n}\n`)).join('')).set('2', 'old\n')
  t.deepEqual(await all(serviceLogs(reader, () => [task('1'), task('2')])), [
    'the log of web.2 has no timestamps, so all of it is shown without them',
    'web.2@node1 old', 'web.1@node1 2', 'web.1@node1 3',
  ])
})

test('a followed line waits one poll for older lines of other tasks, also if its clock is ahead', async t => {
  const { output, reader } = bench(true)
  output.set('1', recordOf(20, 'later\n')).set('2', '')
  const { readLog } = reader
  reader.readLog = (...question) => readLog(...question).finally(() => {
    if (question[0].startsWith('2')) output.set('2', recordOf(10, 'earlier\n'))
  })
  const reading = serviceLogs(reader, () => [task('1'), task('2')])
  t.like([await reading.next(), await reading.next()], [{ value: { line: 'earlier' } }, { value: { line: 'later' } }])
  await reading.return(null)
})

test('a node that does not answer is reported once, and followed again when it does', async t => {
  const { asked, output, reader } = bench(true)
  output.set('1', 'fails').set('2', 'fails')
  const reading = serviceLogs(reader, () => {
    if (asked.length > 5) output.set('1', 'back\n')
    return [task('1'), task('2')]
  })
  t.like([await reading.next(), await reading.next()],
    [{ value: { note: 'logs from node node1 are unavailable: no answer' } }, { value: { line: 'back' } }])
  await reading.return(null)
})

test('the removed logs of a job are reported once', async t => {
  const tasks = ['1', '2'].map(slot => task(slot, { iteration: 0, state: 'complete', exitCode: 0, container: null }))
  const lines = await all(serviceLogs(bench(false).reader, () => tasks))
  t.deepEqual(lines.map(line => /logs of some tasks were removed/.test(line)), [true])
})
