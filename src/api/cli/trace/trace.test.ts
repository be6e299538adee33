// The command `tapmesh trace`.
import test, { type ExecutionContext } from 'ava'
import { cli, lab, start, stubLab } from '../cli.test-kit.ts'
import { microsText } from '../../../base/text.ts'
import { describeTrace } from '../../../daemon/diagnostics/trace/describe.ts'
import { DETAILED, RESOLVER } from '../../../daemon/diagnostics/trace/trace.test-kit.ts'
import { detailLines } from './details.ts'
import { grouped, medianOf, traceText } from './text.ts'
import { answeredIn, LOST } from './traces.test-kit.ts'

const PLAIN = { isVerbose: false, hasColour: false }

/** A server that traces `count` pings. No packet is sent to "c", and the first packet to "lost" is lost. */
const tracing = (t: ExecutionContext) => stubLab(t, { async *trace({ count, to }) {
  yield { watching: 'new connections, datagrams and pings in all networks', nodes: ['node1', 'node3'] }
  yield { note: 'node2 runs an older release and cannot be asked' }
  if (to === 'c') return yield { ended: 'timeout', seen: 0, hints: ['begin a new one'] }
  for (let n = 1; n <= count; n++) yield to === 'lost' && n === 1 ? LOST : answeredIn(n * 559)
  yield { ended: 'count', seen: count, hints: [] }
} })

test('a packet is printed with its verdict first', async t => {
  const { lastInput, run } = await tracing(t)
  const { code, stderr, stdout } = await run('trace', '--from', 'a', '--proto', 'icmp', '--timeout', '5s')
  t.is(stdout, [
    'ping a → b, network mynet: answered in 559 µs',
    '     0 µs  node1   a sends to b',
    '    28 µs          through the tunnel to node3',
    '   190 µs  node3   arrives from node1',
    '   559 µs  node1   delivered to a',
    'Clocks of node1 and node3 aligned to within 79 µs.',
    '',
  ].join('\n'))
  t.is(stderr, 'waiting 5 s for new connections, datagrams and pings in all networks, on node1, node3; '
    + 'press Ctrl-C to stop\ntapmesh: node2 runs an older release and cannot be asked\n')
  t.is(code, 0)
  t.deepEqual(lastInput('trace'), { from: 'a', protocol: 'icmp', count: 1, timeoutMs: 5000, dropped: false })
})

test('equal paths are grouped, with the times of the median packet', async t => {
  const { run } = await tracing(t)
  const { stdout } = await run('trace', '--to', 'lost', '--count', '4')
  t.is(stdout, [
    '3 × ping a → b, network mynet: answered in 1.12 ms to 2.24 ms',
    '     0 µs  node1   a sends to b',
    '    28 µs          through the tunnel to node3',
    '   190 µs  node3   arrives from node1',
    '  1.68 ms  node1   delivered to a',
    'Clocks of node1 and node3 aligned to within 79 µs.',
    '',
    'ping a → b, network mynet: lost between node1 and node3',
    '     0 µs  node1   a sends to b',
    '    28 µs          through the tunnel to node3',
    '           node3   NEVER ARRIVED from node1',
    'Next step: tapmesh doctor',
    '',
    '4 packets, 2 paths',
    '',
  ].join('\n'))
})

test('JSON is one object per line', async t => {
  const { run } = await tracing(t)
  const { stdout } = await run('trace', '--count', '2', '--json')
  t.deepEqual(stdout.trim().split('\n').map(line => JSON.parse(line)), [answeredIn(559), answeredIn(1118)])
})

test('without a match, it prints hints and exits with 1', async t => {
  const { run } = await tracing(t)
  const { code, stderr, stdout } = await run('trace', '--to', 'c')
  t.deepEqual([code, stdout], [1, ''])
  t.regex(stderr, /no matching packets in 10 s\nbegin a new one\n$/)
})

test('an unknown name is an error', async t => {
  const { run } = await lab(t)
  const { code, stderr } = await run('trace', '--to', 'nobody')
  t.is(code, 1)
  t.regex(stderr, /^tapmesh: .*"nobody".*web.*\n$/)
})

test('--what-if prints the path without times', async t => {
  const { client, run } = await lab(t)
  await client.runTask({ name: 'db', networks: [{ network: 'mynet' }] })
  t.is((await run('trace', '--what-if', 'icmp web > db')).stdout, [
    'ping web → db, network mynet: would reach db',
    '  node1   web sends to db',
    '          delivered to db',
    '',
  ].join('\n'))
})

const refused: [words: string[], message: RegExp][] = [
  [['--what-if', 'icmp a > b', '--to', 'b'], /--to cannot be used with --what-if/],
  [['--proto', 'sctp'], /Allowed choices are icmp, tcp, udp/],
  [['--dport', '0'], /--dport "0" is not a whole number from 1 to 65535/],
  [['--count', '0'], /--count "0" is not a whole number/],
  [['--timeout', 'soon'], /--timeout "soon" is not a duration/],
  [['--timeout', '0'], /--timeout must be greater than 0/],
]
for (const [words, message] of refused) {
  test(`trace ${words.join(' ')} is refused`, async t => {
    const { code, stderr } = await cli(['trace', ...words])
    t.is(code, 2)
    t.regex(stderr, message)
  })
}

test('Ctrl-C ends it, with what was seen until then', async t => {
  const { socketPath } = await stubLab(t, { async *trace(_, { signal }) {
    yield answeredIn(559)
    await new Promise(resolve => signal.addEventListener('abort', resolve))
  } })
  const { child, ended, seen } = start(t, ['--socket', socketPath, 'trace', '--count', '2', '--json'])
  await new Promise<void>(resolve => child.stdout.once('data', () => resolve()))
  child.kill('SIGINT')
  const { code } = await ended
  t.deepEqual([code, seen.stderr], [0, ''])
})

test('names cannot control the terminal, and only a terminal gets colors', t => {
  const loud = { ...LOST, about: 'ping \u001b[2Ja → b' }
  t.false(traceText(loud, PLAIN).includes('\u001b'))
  t.true(traceText(LOST, { ...PLAIN, hasColour: true }).includes('\u001b[31mNEVER ARRIVED'))
})

test('--verbose shows the headers, their changes and the table rows', t => {
  const { steps } = describeTrace(DETAILED, { resolver: RESOLVER, watched: new Set() })
  t.deepEqual(detailLines(steps[1]!), [
    '+ outer IPv4  192.168.56.11 > 192.168.56.12',
    '+ outer UDP   50176 > 4789',
    '+ VXLAN       VNI 4096, payload encrypted',
    '* Ethernet    02:42:0a:00:00:02 (was 02:42:c0:a8:38:01) > 02:42:0a:00:00:07 (was 02:42:c0:a8:38:0b)',
    '* IPv4        10.0.0.2 (was 192.168.56.1) > 10.0.0.7 (was 192.168.56.11), TTL 64',
    '* TCP         5000 > 80 (was 8080), flags SYN, seq 1',
    '  frame       54 bytes, VNI 4096, generation 5',
    '  balancer    mark 0x101 (web), round robin chose #2 of 2',
    '  backends    #1 10.0.0.6 (web.1), #2 10.0.0.7 (web.2)',
    '  FDB         02:42:0a:00:00:07 → VTEP 192.168.56.12 (node2), replicated entry',
  ])
  t.deepEqual(detailLines(steps[2]!).slice(0, 2),
    ['  outer       IP and UDP headers not recorded', '  VXLAN       VNI 4096'], 'on a node of release 0.3.0')
})

test('--verbose shows a summary of each step if the daemon reports no headers', t => {
  t.is(traceText(answeredIn(559), { ...PLAIN, isVerbose: true }).split('\n')[4],
    '                     10.0.1.2 > 10.0.1.6, 02:42:0a:00:01:02 > 02:42:0a:00:01:06, 98 bytes, VNI 4097, '
      + 'generation 7, VTEP 192.168.56.13, replicated FDB entry')
})

test('times and medians', t => {
  t.deepEqual([0, 999.6, 1920, 2_300_000].map(microsText), ['0 µs', '1.00 ms', '1.92 ms', '2.30 s'])
  t.is(medianOf([3, 1, 2].map(answeredIn)).micros, 2)
  t.deepEqual(grouped([answeredIn(1), LOST, answeredIn(2)]).map(({ length }) => length), [2, 1])
})

test('the source and the destination can be arguments, and arrows have several forms', async t => {
  const { client, lastInput, run } = await lab(t)
  await client.runTask({ name: 'a', networks: [{ network: 'mynet' }] })
  t.regex((await run('trace', '--timeout', '1ms', 'a', 'web')).stderr, /^waiting .* from a to web /)
  t.like(lastInput('trace'), { from: 'a', to: 'web' })
  for (const packet of ['tcp a -> web:80', 'tcp a->web:80', 'tcp a:5000 => web:80', 'tcp a→web:80']) {
    t.regex((await run('trace', '--what-if', packet)).stdout, /^tcp a.* → web:80/, packet)
  }
  t.regex((await run('trace', 'a')).stderr, /use --from a or --to a/)
  t.regex((await run('trace', '--what-if', 'icmp', 'a')).stderr, /quote the packet/)
  t.like(await run('trace', 'a', 'web', 'c'),
    { code: 2, stderr: `tapmesh: too many arguments: unexpected "c"; see 'tapmesh trace --help'\n` })
})

test('a command for another node ends its line, so that it can be copied', t => {
  const lastLine = (next: Partial<typeof LOST>) => traceText({ ...LOST, ...next }, PLAIN).split('\n').at(-1)
  const command = 'tapmesh fault ls'
  t.is(lastLine({ lookAt: `${command}, on node3`, command, commandNode: 'node3' }), `Next step, on node3: ${command}`)
  t.is(lastLine({ lookAt: command, command, commandNode: 'node1' }), `Next step: ${command}`)
  t.is(lastLine({ lookAt: `${command}, on node3` }), `Next step: ${command}, on node3`, 'from an older daemon')
})
