// The output of tasks: no line is lost to a reopened stream, a rotation, or a daemon or copier that is killed.
// job: task-io
import { text as textOf } from 'node:stream/consumers'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { sized } from '../../src/base/sizes.test-kit.ts'
import { makeRootfs } from '../harness/images.ts'
import { awaitKernelState, type KernelState, kernelState } from '../harness/kernel-state.ts'
import { useLab } from '../harness/lab.ts'
import { taskOutput } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, needs: { tools: ['crun'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const ROOT = '/var/lib/log-box'
const LOG_BYTES_MAX = 10 * 2 ** 20

const tapmesh = (...words: string[]) => lab.run(NODE, 'tapmesh', ...words)
const client = () => lab.client(NODE)
const touch = (path: string): void => writeFileSync(lab.path(NODE, path), '')
const gate = (path: string): string => `until test -e ${path}; do sleep 0.05; done`
const untilFile = (path: string) => until(`${path} exists`, () => existsSync(lab.path(NODE, path)))
const untilOutput = (name: string, text: string) =>
  until(`${name} has written "${text}"`, async () => await taskOutput(lab, NODE, name) === text)
const directoryOf = (id: string): string => lab.path(NODE, `/var/lib/tapmesh/tasks/${id}`)
const logFilesOf = (id: string): string[] => readdirSync(directoryOf(id)).filter(name => name.startsWith('output'))

let before: KernelState

lab.test('any user can open the streams by name, which erases nothing and keeps them separate', async t => {
  await makeRootfs(lab, NODE, ROOT)
  await lab.createNetwork('mynet', [NODE])
  before = await kernelState(lab, NODE)
  const command = ['sh', '-ec', 'echo one; echo warn >/dev/stderr; echo two >/dev/stdout; echo both | tee /dev/stderr; '
    + 'echo last >>/proc/$$/fd/2']
  for (const options of [{}, { user: '65534' }, { user: '65534', stdin: 'open' },
    { user: '65534', runtime: 'crun', rootfs: ROOT }] as const) {
    await lab.bareTask(NODE, 'named', 'mynet', { command, ...options })
    await client().waitTask('named')
    t.match(await tapmesh('logs', 'named'), { stdout: /^one\ntwo\nboth\n$/, stderr: /^warn\nboth\nlast\n$/ },
      JSON.stringify(options))
    await client().removeTask('named')
  }
})

lab.test('lines have times, by which they can be selected', async t => {
  await lab.runTask(NODE, 'timed', 'mynet', 'sh', '-c',
    `echo one; ${gate('/run/two')}; echo two; ${gate('/run/three')}; echo three`)
  await untilOutput('timed', 'one')
  touch('/run/two')
  await untilOutput('timed', 'one\ntwo')
  touch('/run/three')
  await client().waitTask('timed')
  const { stdout } = await tapmesh('logs', '-t', 'timed')
  t.match(stdout, /^(?:\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z \w+\n){3}$/)
  const [time = ''] = stdout.split('\n')[1]!.split(' ')
  t.equal((await tapmesh('logs', '--since', time, 'timed')).stdout, 'two\nthree\n')
  t.equal((await tapmesh('logs', '--since', '1h', '--until', time, 'timed')).stdout, 'one\ntwo\n')
  await client().removeTask('timed')
})

lab.test('many lines, several rotations and a killed daemon: each line appears once, in order', async t => {
  // A batch fits the limit, so each line is seen before it is rotated out.
  const [batches, batchLines, recordBytes] = [sized(4, 8), 125_000, 55]
  const id = await lab.runTask(NODE, 'lines', 'mynet', 'sh', '-c', `for n in $(seq 0 ${batches - 1}); do
    ${gate('/run/go-$n')}; first=$((10000000 + n * ${batchLines}))
    seq $first $((first + ${batchLines - 1})) | sed 's/^/line: /'; touch /run/done-$n; done; exit 1`)
  for (let batch = 0; batch < batches; batch += 1) {
    // Batch 1 is written during a kill. Batch 3, with a rotation, is written while there is no daemon.
    if (batch === 3) await lab.daemon(NODE, 'kill')
    touch(`/run/go-${batch}`)
    if (batch === 1) await lab.daemon(NODE, 'kill')
    await untilFile(`/run/done-${batch}`)
    if (batch === 1 || batch === 3) await lab.daemon(NODE, 'start')
    const written = (batch + 1) * batchLines
    const lineOf = (n: number): string => `line: ${10_000_000 + n}`
    await until(`batch ${batch} is in the log`, async () =>
      await textOf(client().taskLog('lines', { tail: 1 })) === `${lineOf(written - 1)}\n`)
    const lines = (await taskOutput(lab, NODE, 'lines')).split('\n')
    t.ok(lines.length >= Math.min(written, LOG_BYTES_MAX / recordBytes * 0.99), `${lines.length} lines are kept`)
    t.equal(lines.findIndex((line, n) => line !== lineOf(written - lines.length + n)), -1, 'each once, in order')
  }
  t.same(logFilesOf(id).map(name => Math.floor(Number(name.slice(-16)) / LOG_BYTES_MAX)), sized([1, 2], [4, 5]),
    'the files of the last two rotations')
  await client().waitTask('lines')
  const end = 10_000_000 + batches * batchLines
  t.equal((await tapmesh('logs', '-n', '2', 'lines')).stdout, `line: ${end - 2}\nline: ${end - 1}\n`)
  await client().removeTask('lines')
})

lab.test('run in the foreground delivers everything to a reader that is more than two rotations behind', async t => {
  const files = 'ls /var/lib/tapmesh/tasks/*/output.log-* 2>/dev/null | wc -l'
  const write = 'seq -f %0999.0f 50000'
  const got = await lab.sh(NODE, `tapmesh run --rm --network mynet -- sh -c 'echo; ${gate('/run/read')}; ${write}' |
    { read -r; touch /run/read; until [ $(${files}) = 3 ]; do sleep 0.05; done; cksum; }`)
  t.equal(got, await lab.sh(NODE, `${write} | cksum`))
})

lab.test('the copier is outside the limits of its task, and is replaced if it is killed without a daemon', async t => {
  const id = await lab.bareTask(NODE, 'steady', 'mynet', { resources: { limitPids: 20 },
    command: ['sh', '-c', `echo one; ${gate('/run/more')}; echo two; touch /run/written; exec sleep 1000`] })
  await untilOutput('steady', 'one')
  const [pid = ''] = readFileSync(lab.path(NODE, '/var/lib/tapmesh/log-copier.pid'), 'utf8').split(' ')
  const groups = await lab.out(NODE, 'cat', `/proc/${pid}/cgroup`)
  t.notMatch(groups, new RegExp(`/${id}(?:/|$)`, 'm'))
  t.match(groups, '/tapmesh-tasks.service/log-copier\n')
  await lab.daemon(NODE, 'kill')
  await lab.out(NODE, 'kill', '-KILL', pid)
  touch('/run/more')
  await untilFile('/run/written')
  await lab.daemon(NODE, 'start')
  await untilOutput('steady', 'one\ntwo')
  t.equal((await lab.task(NODE, 'steady')).state, 'running')
  await client().removeTask('steady', true)
}, { cgroup2: true })

lab.test('a reloaded limit applies to a running task', async t => {
  const id = await lab.runTask(NODE, 'busy', 'mynet', 'sh', '-c', 'while sleep 0.1; do seq 200; done')
  const config = lab.path(NODE, '/etc/tapmesh/tapmesh.yaml')
  const text = readFileSync(config, 'utf8')
  const reload = async (more: string): Promise<void> => {
    writeFileSync(config, text + more)
    await lab.out(NODE, 'kill', '-HUP', String((await lab.status(NODE)).pid))
  }
  await reload('tasks:\n  logMaxBytes: 65536\n')
  await until('the log is rotated', () => logFilesOf(id).length > 1)
  t.ok(Number(logFilesOf(id).toSorted().at(-1)!.slice(-16)) < LOG_BYTES_MAX, 'before the previous limit')
  await reload('')
  await client().removeTask('busy', true)
})

lab.test('a copier that is still starting when the daemon is killed finds the pipes of its task', async t => {
  await lab.runTask(NODE, 'first', 'mynet', 'sleep', '1000')
  const pid = (await lab.out(NODE, 'cut', '-d', ' ', '-f1', '/var/lib/tapmesh/log-copier.pid')).split('\n')[0]!
  await lab.out(NODE, 'kill', '-STOP', pid)
  await lab.runTask(NODE, 'early', 'mynet', 'sh', '-c', 'touch /run/begun; seq 100000; touch /run/early')
  await untilFile('/run/begun')
  await lab.daemon(NODE, 'kill')
  await lab.out(NODE, 'kill', '-CONT', pid)
  await untilFile('/run/early')
  await lab.daemon(NODE, 'start')
  await client().waitTask('early')
  t.equal(await taskOutput(lab, NODE, 'early'), Array.from({ length: 100_000 }, (_, n) => n + 1).join('\n'))
  for (const name of ['early', 'first']) await client().removeTask(name, true)
})

lab.test('log options limit the files of a task, also after the daemon was killed', async t => {
  const logOptions = { 'max-size': '10k', 'max-file': '4' }
  const command = ['sh', '-c', `${gate('/run/limited')}; seq 5000`]
  const ids = [await lab.bareTask(NODE, 'piped', 'mynet', { command, logOptions }),
    await lab.bareTask(NODE, 'terminal', 'mynet', { command, logOptions, tty: true })]
  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  touch('/run/limited')
  for (const id of ids) {
    await client().waitTask(id)
    t.same(logFilesOf(id).map(name => readFileSync(`${directoryOf(id)}/${name}`).length < 10_200), Array(4).fill(true))
    const lines = (await taskOutput(lab, NODE, id)).trim().split(/\r?\n/).map(Number)
    t.ok(lines.length > 500 && lines.every((line, n) => line === 5001 - lines.length + n))
    await client().removeTask(id)
  }
})

lab.test('a run in the foreground shows all output, however small its log is', async t => {
  const { stdout } = await tapmesh('run', '--name', 'small', '--network', 'mynet', '--log-opt', 'max-size=1k', '--',
    'seq', '5000')
  t.equal(stdout, Array.from({ length: 5000 }, (_, n) => `${n + 1}\n`).join(''))
  const { id } = await lab.task(NODE, 'small')
  await until('one file is left', () => logFilesOf(id).length === 1)
  await client().removeTask(id)
})

lab.test('nothing is left', async t => {
  t.same(await awaitKernelState(lab, NODE, before), before)
})
