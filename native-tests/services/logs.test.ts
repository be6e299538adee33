// The logs of a service across nodes: during an upgrade from the release, and in time order afterwards.
import { writeFileSync } from 'node:fs'
import { tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { RELEASE, useRelease } from '../harness/release.ts'
import { serviceOutput, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const failureDetectionMultiplier = 60
const lab = useLab({
  nodes: 2, daemons: false, timers: { failureDetectionMultiplier }, needs: { tools: ['git', 'tar'], commit: RELEASE },
})
const old = new Lab({ nodes: 2, tree: useRelease(lab.lacks === false, failureDetectionMultiplier) })
/** More than one part of a log. */
const LINES = 12_000
const NUMBERS = Array.from({ length: LINES }, (_, n) => String(n + 1))

const gate = (path: string): string => `until test -e ${path}; do sleep 0.05; done`
const touch = (node: string, path: string): void => writeFileSync(lab.path(node, path), '')
const linesOn = (node: string, text: string): string[] =>
  text.split('\n').filter(line => line.includes(`@${node} `)).map(line => line.split(' | ')[1]!)
const untilLines = (name: string, count: number) =>
  until(`${name} has written ${count} lines`, async () => (await serviceOutput(lab, 'node2', name)).length === count)

async function createGlobal(name: string, script: string): Promise<void> {
  await lab.client('node2').createService({ name, mode: 'global', command: ['sh', '-c', `${script}; exec sleep 1000`] })
  await untilEqual(lab)
  await untilRunning(lab, 'node2', name, 2)
}

lab.test('an old and a new manager read the logs of each other', async t => {
  await old.daemon('node1', 'start')
  await lab.daemon('node2', 'start')
  await old.tapmesh('node1', 'init')
  await lab.tapmesh('node2', 'join', '--token', await tokenOf(lab, 'node1', 'manager'), '192.168.56.11')
  await untilEqual(lab)
  await createGlobal('mixed', `seq ${LINES}; ${gate('/run/upgraded')}; echo later`)
  await untilLines('mixed', 2 * LINES)
  for (const [whose, node] of [[old, 'node1'], [lab, 'node2']] as const) {
    const text = await whose.tapmesh(node, 'service', 'logs', 'mixed')
    for (const from of lab.nodes) t.equal(linesOn(from, text).join(), NUMBERS.join(), `${node} reads ${from}`)
  }
  t.match(await lab.run('node2', 'tapmesh', 'service', 'logs', '-t', '-n', '1', '--raw', 'mixed'),
    { stdout: new RegExp(`^${LINES}\n\\S+Z ${LINES}\n$`), stderr: /^tapmesh: the log of \S+ has no timestamps\n$/ })
  await old.tapmesh('node1', 'network', 'create', 'mynet')
  t.equal(await lab.tapmesh('node1', 'run', '--rm', '--network', 'mynet', '--', 'echo', 'hello'), 'hello',
    'the new command reads from an old daemon')
})

lab.test('a task of the release goes on writing its log under a new daemon', async t => {
  await lab.daemon('node1', 'stop')
  await lab.daemon('node1', 'start')
  await untilWhole(lab)
  await untilEqual(lab)
  touch('node1', '/run/upgraded')
  await untilLines('mixed', 2 * LINES + 1)
  t.equal(linesOn('node1', await lab.tapmesh('node2', 'service', 'logs', 'mixed')).join(), [...NUMBERS, 'later'].join())
})

lab.test('lines of two nodes come in time order, and --raw changes no byte', async t => {
  await createGlobal('turns', `${gate('/run/first')}; echo first; ${gate('/run/second')}; echo second
    ${gate('/run/odd')}; printf '%0100000d\\n\\377\\376\\n' 0; echo warning >&2`)
  const turns = [['node2', 'first'], ['node1', 'first'], ['node1', 'second'], ['node2', 'second']] as const
  for (const [n, [node, word]] of turns.entries()) {
    touch(node, `/run/${word}`)
    await untilLines('turns', n + 1)
  }
  const lines = (await lab.tapmesh('node2', 'service', 'logs', '-t', 'turns')).split('\n')
  t.same(lines.map(line => /@(\w+) +\| (.*)/.exec(line)?.slice(1)), turns)
  const [since = '', upTo = ''] = lines.slice(1).map(line => line.split(' ')[0])
  t.equal(await lab.tapmesh('node2', 'service', 'logs', '--raw', '--since', since, '--until', upTo, 'turns'),
    'first\nsecond')
  touch('node1', '/run/odd')
  await untilLines('turns', 7)
  const { stderr, stdout } = await lab.run('node2', 'sh', '-c', 'tapmesh service logs --raw turns | base64')
  t.ok(Buffer.from(stdout, 'base64').toString('latin1')
    === `first\nfirst\nsecond\nsecond\n${'0'.repeat(100_000)}\n\xff\xfe\n`)
  t.equal(stderr, 'warning\n')
})

lab.test('following a fast writer on another node loses no line across a rotation', async t => {
  const count = 80_000
  await createGlobal('fast', `echo ready; ${gate('/run/fast')}; seq -f %099.0f ${count}`)
  const numbers: number[] = []
  for await (const one of lab.client('node2').serviceLogs('fast', { follow: true })) {
    if ('note' in one) throw new Error(one.note)
    if (one.node !== 'node1') continue
    if (one.line === 'ready') touch('node1', '/run/fast')
    else numbers.push(Number(one.line))
    if (numbers.at(-1) === count) break
  }
  t.equal(numbers.findIndex((number, n) => number !== n + 1), -1)
  t.match(await lab.sh('node1', 'ls /var/lib/tapmesh/tasks/*/output.log-*'), /log-0+1048\d{4}$/m, 'it was rotated')
})
