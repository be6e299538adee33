// `tapmesh capture` of hops, against a stub server that has three packets.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import type { PacketsView } from '../../client.ts'
import { emptyLab, stubLab } from '../cli.test-kit.ts'

const FRAME = '02:42:0a:00:01:08 > 02:42:0a:00:01:09, IPv4 10.0.1.8 > 10.0.1.9: ICMP echo request, id 5, seq 1, length 64'

/** Two packets of node2 in arrival order, and an earlier one that node1 dropped. */
async function* threePackets(isPast: boolean): AsyncGenerator<PacketsView> {
  const rest = { missed: 0, notes: [], awaited: [], clocks: [{ node: 'node2', boundMicros: 79 }] }
  const past = isPast ? [{ node: 'node1', hasRecorder: true, reachesMs: 12_345 },
    { node: 'node2', hasRecorder: false, reachesMs: null }] : undefined
  yield { ...rest, records: [], awaited: ['node2'], past }
  const record = { node: 'node2', nodeId: 'n2', monotonicMs: 5, network: 'mynet', vni: 4097, task: '',
    vtep: '192.168.56.11', reason: '', traceId: 0, isAnswer: false, lengthOctets: 98, copies: 0, isNewFlow: false,
    isLearned: false, generation: 1, worker: 0, head: PING_HEAD }
  yield { ...rest, missed: 2, notes: ['node3 is down: its packets are missing'], past, records: [
    { ...record, hop: 'from-tunnel', wallMs: 1_797_557_007_804.972 },
    { ...record, hop: 'to-task', wallMs: 1_797_557_007_805.1, task: 'web', vtep: '', traceId: 7, copies: 1 },
    { ...record, hop: 'dropped', wallMs: 1_797_557_007_804.5, node: 'node1', nodeId: 'n1',
      reason: 'no_vtep', vtep: '' },
  ] }
}

/** An echo request from 10.0.1.8 to 10.0.1.9: 98 bytes, of which 80 were kept. */
const PING_HEAD = Buffer.from('02420a00010902420a00010808004500005415d44000400108b50a0001080a0001090800f7ff00050001'
  .padEnd(160, '0'), 'hex').toString('base64')

const capturing = (t: ExecutionContext) => stubLab(t, { packets: ({ past }) => threePackets(past === true) })

test('one line per packet, sorted by time, with a note on missed packets', async t => {
  const { lastInput, run } = await capturing(t)
  const { code, stderr, stdout } = await run('capture', '--node', 'node1,node2', '--node', 'node3', '--network', 'mynet', '-c', '3')
  t.is(code, 0)
  t.deepEqual(stdout.split('\n').map(line => line.replace(/^[\d:]{8}\./, '')), [
    `804500 node1 dropped no_vtep: ${FRAME}`,
    `804972 node2 from-tunnel 192.168.56.11: ${FRAME}`,
    `805100 node2 to-task web: ${FRAME}`, ''])
  t.deepEqual(stderr.split('\n'), ['capturing on node2, all hops', 'note: node3 is down: its packets are missing',
    '3 packets captured', '2 packets missed by the capture; narrow it with a filter, --network or --hop', ''])
  t.deepEqual(lastInput('packets'),
    { filters: [{ kind: 'capture' }], network: 'mynet', nodes: ['node1', 'node2', 'node3'] })
})

test('the count is honored, and capturing only drops records no other packets', async t => {
  const { lastInput, run } = await capturing(t)
  const { stdout } = await run('capture', '--hop', 'dropped', '-c', '1')
  t.is(stdout.split('\n').length, 2)
  t.deepEqual(lastInput('packets'),
    { filters: [{ kind: 'dropped' }], hops: ['dropped'], nodes: ['self'] })
})

test('a file has an interface for each node and hop, and comments for drops and traces', async t => {
  const { folder, run } = await capturing(t)
  const path = join(folder, 'all.pcapng')
  t.is((await run('capture', '--hop', '-c', '3', '-w', path)).code, 0)
  const text = readFileSync(path, 'latin1')
  for (const word of ['node1 dropped', 'node2 from-tunnel', 'node2 to-task', 'no_vtep', 'trace 7']) t.true(text.includes(word), word)
  const { code, stderr } = await run('capture', '--hop', '-w', '/none/x')
  t.is(code, 1)
  t.regex(stderr, /\/none\/x/)
})

test('--past reports how far back it reaches, and which nodes keep no history', async t => {
  const { run } = await capturing(t)
  const { code, stderr } = await run('capture', '--past', '--node', 'all')
  t.is(code, 0)
  t.regex(stderr, /^node1: the last 12\.3 s\nnode2: the flight recorder is off; set plane\.recorderBytes/m)
})

test('a daemon that stops during a capture is an error', async t => {
  const { run } = await capturing(t)
  const { code, stderr } = await run('capture', '--hop')
  t.is(code, 1)
  t.regex(stderr, /^3 packets captured\n(.*\n)*tapmesh: capture interrupted: the daemon stopped$/m)
})

const wrong: [words: string[], code: number, stderr: RegExp][] = [
  [['--hop', 'tcp'], 2, /invalid --hop "tcp": must be "all" or a list of from-task, .*after "--"/],
  [['--hop', '-i', 'eth1'], 2, /-i cannot be used with --hop/],
  [['--network', 'none'], 1, /network "none" not found/],
]
for (const [words, code, stderr] of wrong) {
  test(`refused: ${words.join(' ')}`, async t => {
    const { run } = await emptyLab(t)
    const ended = await run('capture', ...words)
    t.is(ended.code, code)
    t.regex(ended.stderr, stderr)
  })
}
