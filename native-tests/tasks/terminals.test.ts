// Terminals and stdin of tasks, driven through a pseudo-terminal as a user would.
// job: task-io
import { join } from 'node:path'
import { sized } from '../../src/base/sizes.test-kit.ts'
import { makeRootfs } from '../harness/images.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { taskOutput } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, needs: { tools: ['crun', 'python3', 'vi', 'less', 'ss'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const CTRL_C = '\u0003'
const LEAVE = '\u0010\u0011'

type Step = [name: 'see' | 'type' | 'signal' | 'run', text: string] | ['resize', rows: number, columns: number] | ['end']
type Seen = { exitCode: number | null; output: string; isRestored: boolean }

/** A separate program signals that it runs, because a shell may miss a key between two of its commands. */
const INTERRUPTED: Step[] = [['type', `sh -c 'echo g\${X}o; exec sleep 1000'\r`], ['see', 'go\r'], ['type', CTRL_C]]

const RESIZED: Step[] = [['type', `until stty size | grep '4[0] 90'; do sleep 0.1; done\r`], ['see', '40 90\r']]

/** What a person at a terminal of 33 rows and 101 columns sees. */
async function atTerminal(steps: Step[], ...command: string[]): Promise<Seen> {
  const script = join(ROOT, 'native-tests/harness/at-terminal.py')
  return JSON.parse(await lab.out(NODE, 'python3', script, '33', '101', JSON.stringify(steps), 'tapmesh', ...command))
}

const remove = (...names: string[]) => Promise.all(names.map(name => lab.client(NODE).removeTask(name, true)))

const IN = ['--network', 'mynet']
const BOX = ['--rootfs', '/var/lib/box']

lab.test('a network and a root file system', async () => {
  await lab.createNetwork('mynet', [NODE])
  await makeRootfs(lab, NODE, '/var/lib/box')
})

for (const [place, words] of [['of the host', []], ['in a root file system', BOX]] as const) {
  lab.test(`run -it: a shell ${place} has a terminal, its size, job control and Ctrl-C`, async t => {
    const { exitCode, isRestored, output } = await atTerminal([
      ['see', '# '], ['type', 'tty; stty size; echo $TERM\r'], ['see', '/dev/pts/\\d+\r\n33 101\r\nxterm'],
      ['resize', 40, 90], ['see', '# '], ...RESIZED, ['see', '# '],
      ...INTERRUPTED, ['see', '# '],
      ['type', 'sleep 1001 &\r'], ['see', '# '], ['type', 'jobs; kill %1\r'], ['see', 'Running'], ['see', '# '],
      ['resize', 0, 0], ['type', 'echo st${X}ill\r'], ['see', 'still\r'], ['see', '# '], ['type', 'exit 7\r'], ['end'],
    ], 'run', '-it', '--rm', ...IN, ...words, '--', 'sh')
    t.equal(exitCode, 7)
    t.ok(isRestored, output)
    t.equal(await lab.tapmesh(NODE, 'ps', '-q'), '')
  })

  lab.test(`run -i: a pipe ${place} carries any amount of data, and forwards EOF`, async t => {
    await lab.sh(NODE, `test -e /var/lib/tty-much || head -c ${sized(4, 40)}MB /dev/urandom >/var/lib/tty-much`)
    const run = `tapmesh run -i --rm ${[...IN, ...words].join(' ')}`
    t.equal(await lab.sh(NODE, `echo hi | ${run} -- cat`), 'hi\n')
    t.equal(await lab.sh(NODE, `${run} -- cat </var/lib/tty-much | { sleep 1; sha256sum; }`),
      await lab.sh(NODE, 'sha256sum </var/lib/tty-much'), 'also when who reads is slow')
    t.equal(await lab.sh(NODE, `${run} -- sh -c 'test ! -t 0; echo $?; echo no >&2' </dev/null 2>/dev/null`), '0\n')
    const { code, stderr, stdout } = await lab.run(NODE, ...run.split(' '), '--', 'sh', '-c', 'echo no >&2; exit 5')
    t.match({ code, stderr, stdout }, { code: 5, stderr: 'no\n', stdout: '' })
  })
}

lab.test('full-screen programs work', async t => {
  const { exitCode } = await atTerminal([
    ['see', '~'], ['type', 'ia line\u001b:w! /var/lib/tty-written\r'], ['see', 'written'], ['type', ':q\r'], ['end'],
  ], 'run', '-it', '--rm', ...IN, '--', 'vi', '/var/lib/tty-written')
  t.equal(exitCode, 0)
  t.equal(await lab.sh(NODE, 'cat /var/lib/tty-written'), 'a line\n')
  await lab.sh(NODE, 'seq 1000 >/var/lib/tty-numbers')
  const { output } = await atTerminal([
    ['see', '\r\n32'], ['type', 'G'], ['see', '1000'], ['type', 'q'], ['end'],
  ], 'run', '-it', '--rm', ...IN, '--', 'less', '/var/lib/tty-numbers')
  t.notMatch(output, /\n500\r/)
})

lab.test('a client detaches by keys and reattaches, also after the daemon was killed; the log is complete', async t => {
  const left = await atTerminal([['see', '# '], ['type', 'X=5\r'], ['see', '# '], ['type', LEAVE], ['end']],
    'run', '-it', '--name', 'shell', ...IN, '--', 'sh')
  t.match(left, { exitCode: 0, isRestored: true })
  t.match(await lab.task(NODE, 'shell'), { state: 'running', tty: true, stdin: 'once' })
  await until('the second prompt is in the log', async () => (await taskOutput(lab, NODE, 'shell')).endsWith('5\r\n#'))
  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  const back = await atTerminal([
    ['type', 'echo $X$X; stty size\r'], ['see', '55\r\n33 101\r\n# '],
    ['type', 'a\u0001'], ['type', 'b'], ['end'],
  ], 'attach', '--detach-keys', 'ctrl-a,b', 'shell')
  t.match(back, { exitCode: 0, isRestored: true })
  t.match(await atTerminal([['type', '\r'], ['see', 'a: not found'], ['see', '# '], ['type', 'exit 3\r'], ['end']],
    'attach', 'shell'), { exitCode: 3, isRestored: true })
  await lab.client(NODE).waitTask('shell')
  t.match(await lab.tapmesh(NODE, 'logs', 'shell'), /X=5\r\n# echo \$X\$X; stty size\r\n55\r\n33 101\r\n/)
  await remove('shell')
})

lab.test('output written while the daemon is down reaches the log, even if the task has exited', async t => {
  const write = 'cat; seq 4000; echo end'
  const gate = 'until test -e /var/lib/tty-go; do sleep 0.1; done'
  await lab.tapmesh(NODE, 'run', '-di', '--name', 'pipe', ...IN, '--', 'sh', '-c',
    `trap "" TERM; ${gate}; seq 8000; echo end`)
  await lab.tapmesh(NODE, 'run', '-dt', '--name', 'tty', ...IN, '--', 'sh', '-c', `${gate}; seq 500; echo end`)
  await lab.tapmesh(NODE, 'run', '-di', '--name', 'long', ...IN, '--', 'sh', '-c', `${gate}; seq 100000; ${write}`)
  await lab.daemon(NODE, 'kill')
  await lab.out(NODE, 'touch', '/var/lib/tty-go')
  await until('both have ended', async () =>
    !/seq (8000|500)/.test(await lab.sh(NODE, 'cat /proc/[0-9]*/cmdline 2>/dev/null | tr "\\0" " "')))
  await lab.daemon(NODE, 'start')
  for (const [name, last] of [['pipe', 8000], ['tty', 500]] as const) {
    await lab.client(NODE).waitTask(name)
    const lines = (await taskOutput(lab, NODE, name)).split(/\r?\n/)
    t.equal(lines.length, last + 1, name)
    t.equal(lines.at(-1), 'end')
  }
  await until('the long one goes on', async () =>
    (await taskOutput(lab, NODE, 'long')).endsWith('\n100000'))
  await remove('pipe', 'tty', 'long')
})

lab.test('two clients share input and output, and a third only watches', async t => {
  // The prompt appears once both clients have received output.
  await lab.tapmesh(NODE, 'run', '-dit', '--name', 'shell', ...IN, '--', 'sh', '-c',
    'until test -e /run/tty-other && test -e /run/tty-looks; do echo waiting; sleep 0.1; done; exec sh')
  const attached = (name: string): Step[] => [['see', 'waiting'], ['run', `touch /run/tty-${name}`]]
  const other = atTerminal([...attached('other'), ['see', 'first\r+\n# '], ['type', 'echo sec${X}ond\r'],
    ['see', 'second'], ['type', LEAVE], ['end']], 'attach', 'shell')
  const looks = atTerminal([...attached('looks'), ['see', 'second\r+\n'], ['type', CTRL_C], ['end']],
    'attach', '--no-stdin', 'shell')
  await until('both are attached', async () => (await taskOutput(lab, NODE, 'shell')).endsWith('#'))
  const one = await atTerminal([['type', 'echo fir${X}st\r'], ['see', 'second\r'], ['type', LEAVE], ['end']], 'attach', 'shell')
  t.match([one, await other], [{ exitCode: 0 }, { exitCode: 0 }])
  t.match((await looks).output, /first\r+\n.*second\r+\n/s)
  t.equal((await lab.task(NODE, 'shell')).state, 'running')
})

lab.test('a client that is killed, and a daemon that stops, leave the task alone', async t => {
  const { exitCode } = await atTerminal([['type', 'echo he${X}re\r'], ['see', 'here'], ['signal', 'KILL'], ['end']],
    'attach', 'shell')
  t.equal(exitCode, -9)
  await until('its connection is gone', async () =>
    (await lab.sh(NODE, 'ss -xH state established src /run/tapmesh/tapmesh.sock | wc -l')).trim() === '0')
  const attached = atTerminal([['type', 'echo ag${X}ain\r'], ['see', 'again'], ['see', 'is still running'], ['end']],
    'attach', 'shell')
  await until('one is attached', async () => (await taskOutput(lab, NODE, 'shell')).includes('again'))
  await lab.daemon(NODE, 'restart')
  t.match(await attached, { exitCode: 1, isRestored: true })
  t.equal((await lab.task(NODE, 'shell')).state, 'running')
  await remove('shell')
  await until('nothing is left of it', async () => !/sleep infinity.*sleep infinity/s.test(
    await lab.sh(NODE, 'cat /proc/[0-9]*/cmdline 2>/dev/null | tr "\\0" " "')))
})

lab.test('Ctrl-C reaches a program that writes constantly, and the daemon stays responsive', async t => {
  const { exitCode, output } = await atTerminal([['see', '(?s)\\A.{100001}'], ['see', 'many words\r\nmany words'],
    ['run', 'tapmesh status'], ['type', CTRL_C], ['end']], 'run', '-it', '--rm', ...IN, '--', 'yes', 'many words')
  t.equal(exitCode, 130)
  t.ok(output.length > 100_000)
})

lab.test('when the client has no terminal', async t => {
  const refused = await lab.run(NODE, 'tapmesh', 'run', '-it', ...IN, '--', 'true')
  t.match(refused, { code: 1, stderr: /the input device is not a TTY/ })
  t.equal(await lab.sh(NODE, `tapmesh run -t --rm ${IN.join(' ')} -- sh -c 'test -t 1 && stty size'`), '0 0\r\n')
  t.match(await lab.run(NODE, 'tapmesh', 'run', '-t', ...IN),
    { code: 2, stderr: /a terminal or stdin requires a command/ })
  t.match(await lab.run(NODE, 'tapmesh', 'run', '-it', '--detach-keys', 'hey', ...IN, '--', 'true'),
    { code: 2, stderr: /--detach-keys "hey"/ })
})

lab.test("exec has the user, directory and environment of its task, and nothing from the caller's shell", async t => {
  const own = ['-e', 'WORD=a b', '-w', '/usr', '-u', 'nobody']
  await lab.tapmesh(NODE, 'run', '-d', '--name', 'plain', ...own, ...IN, '--', 'sleep', '1000')
  await lab.sh(NODE, 'mkdir -p /var/lib/box/usr /var/lib/box/etc; grep nobody /etc/passwd >/var/lib/box/etc/passwd')
  await lab.tapmesh(NODE, 'run', '-d', '--name', 'boxed', ...own, ...IN, ...BOX, '--', 'sleep', '1000')
  const show = 'echo $WORD:$PWD:$(id -u):$HOME:$OURS:$MORE'
  await lab.sh(NODE, 'printf "MORE=from a file\\n# note\\n" >/var/lib/tty-env')
  for (const task of ['plain', 'boxed']) {
    const run = (...words: string[]) => lab.out(NODE, 'env', 'OURS=1', 'tapmesh', 'exec', ...words)
    t.equal(await run(task, 'sh', '-c', show), 'a b:/usr:65534:/nonexistent::\n', task)
    t.equal(await run('-u', '0:0', '-w', '/', '-e', 'WORD=c', '--env-file', '/var/lib/tty-env', task, 'sh', '-c', show),
      `c:/:0:${task === 'plain' ? '/root' : '/'}::from a file\n`, task)
  }
  t.equal(await lab.sh(NODE, 'echo hi | tapmesh exec plain cat; echo ho | tapmesh exec -i boxed cat'), 'hi\nho\n')
  await lab.sh(NODE, 'tapmesh exec -d -u root plain sh -c "sleep 0.2; touch /var/lib/tty-in-background"')
  await until('it has run', () =>
    lab.run(NODE, 'test', '-e', '/var/lib/tty-in-background').then(({ code }) => code === 0))
})

lab.test('exec -it has its own terminal, supports detaching, and ends when its client is killed', async t => {
  for (const task of ['plain', 'boxed']) {
    const { exitCode, isRestored } = await atTerminal([
      ['see', '[#$] '], ['type', 'tty; stty size; echo $WORD\r'], ['see', '/dev/pts/\\d+\r\n33 101\r\na b'],
      ['resize', 40, 90], ['see', '[#$] '], ...RESIZED, ['see', '[#$] '],
      ...INTERRUPTED, ['see', '[#$] '],
      ['type', 'exit 7\r'], ['end'],
    ], 'exec', '-it', task, 'sh')
    t.match({ exitCode, isRestored }, { exitCode: 7, isRestored: true }, task)
  }
  t.match(await atTerminal([['see', '# '], ['type', 'sleep 0.5; seq 50000; touch /var/lib/tty-left\r'],
    ['type', LEAVE], ['end']],
    'exec', '-it', '-u', 'root', 'plain', 'sh'), { exitCode: 0, isRestored: true })
  await until('it has gone on', () => lab.run(NODE, 'test', '-e', '/var/lib/tty-left').then(({ code }) => code === 0))
  await atTerminal([['see', '[$] '], ['type', 'sleep 4321\r'], ['see', '4321'], ['signal', 'KILL'], ['end']],
    'exec', '-it', 'plain', 'sh')
  await until('nothing is left of it', async () =>
    !(await lab.sh(NODE, 'cat /proc/[0-9]*/cmdline 2>/dev/null | tr "\\0" " "')).includes('sleep 4321'))
  t.equal((await lab.task(NODE, 'plain')).state, 'running')
  await remove('plain', 'boxed')
})

lab.test('output that crun has not read when a command ends is shown unchanged', async t => {
  await lab.tapmesh(NODE, 'run', '-d', '--name', 'boxed', ...IN, ...BOX, '--', 'sleep', '1000')
  await until('crun has created the container', async () =>
    (await lab.run(NODE, 'tapmesh', 'exec', 'boxed', 'sh', '-c', ':')).code === 0)
  const command = ['sh', '-c', 'echo ready; until rm /go 2>/dev/null; do sleep 0.05; done; seq 300']
  const late = `crun=$(pgrep -nx crun); kill -STOP $crun; kill -CHLD $crun; touch /var/lib/box/go
    timeout 60 sh -c "until pgrep -r Z -P $crun; do sleep 0.05; done" >/dev/null; kill -CONT $crun`
  for (const words of [['exec', '-it', 'boxed'], ['run', '-it', '--rm', ...IN, ...BOX, '--']]) {
    const { output } = await atTerminal([['see', 'ready'], ['run', late], ['end']], ...words, ...command)
    t.same(output.trim().split(/\r+\n/), ['ready', ...Array.from({ length: 300 }, (_, n) => String(n + 1))], words[0])
  }
  await remove('boxed')
})

lab.test('tasks of a service have terminals, too', async t => {
  await lab.client(NODE).removeNetwork('mynet')
  await lab.tapmesh(NODE, 'init')
  await lab.createNetwork('mynet', [NODE])
  await lab.tapmesh(NODE, 'service', 'create', '-t', '--update-monitor', '0s', '--name', 'clock', ...IN, '--',
    'sh', '-c', 'test -t 1 && while sleep 0.2; do echo tick; done')
  const [task] = (await lab.tapmesh(NODE, 'ps', '-q')).split('\n')
  t.match((await atTerminal([['see', 'tick\r'], ['signal', 'INT'], ['end']], 'attach', task!)).output, /tick\r/)
  await lab.tapmesh(NODE, 'service', 'rm', 'clock')
  await until('its task is removed', async () => (await lab.client(NODE).tasks()).length === 0)
  await lab.client(NODE).leaveCluster(true)
})
