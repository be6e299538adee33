// Health checks: where they run, how they fail, and that a service replaces an unhealthy task.
// job: services 2
import type { TaskHealthCheck, TaskRun } from '../../src/api/client.ts'
import { makeRootfs } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['crun'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const QUICK = ['--health-interval', '200ms', '--health-retries', '2']

const run = (name: string, ...words: string[]) =>
  lab.tapmesh(NODE, 'run', '-d', '--name', name, '--network', 'mynet', ...QUICK, ...words)
const remove = (...names: string[]) => Promise.all(names.map(name => lab.client(NODE).removeTask(name, true)))
const untilHealth = (name: string, status: string) => until(`${name} is ${status}`, async () => {
  const { health } = await lab.task(NODE, name)
  return health?.status === status && health
})

lab.test('a check runs in the place of its task, with its user, directory and environment', async t => {
  await lab.createNetwork('mynet', [NODE])
  const check = 'test "$WORD" = "a b" && test "$PWD" = /usr && test "$(id -un)" = nobody '
    + '&& test "$(hostname)" = box && test -e /sys/class/net/eth0 && echo fine'
  await run('plain', '-e', 'WORD=a b', '-w', '/usr', '-u', 'nobody', '--hostname', 'box', '--health-cmd',
    check, '--', 'sleep', '1000')
  t.match(await untilHealth('plain', 'healthy'), { failures: 0, output: 'fine\n' })
  t.match(await lab.tapmesh(NODE, 'ps', '--filter', 'health=healthy'), /plain .* Up .* \(healthy\) /)
  await makeRootfs(lab, NODE, '/var/lib/box')
  await lab.out(NODE, 'mkdir', '/var/lib/box/usr')
  await run('boxed', '-e', 'WORD=a b', '-w', '/usr', '--rootfs', '/var/lib/box', '--health-cmd',
    'test "$WORD" = "a b" && test "$PWD" = /usr && ps | grep "sleep 1001" && ls /', '--', 'sleep', '1001')
  t.notMatch((await untilHealth('boxed', 'healthy')).output, /home/, 'the files are those of the task')
  await remove('plain', 'boxed')
})

lab.test('one that fails, hangs or is not there makes its task unhealthy, and leaves nothing', async t => {
  const start = (name: string, health: TaskHealthCheck, more: Partial<TaskRun> = {}) =>
    lab.bareTask(NODE, name, 'mynet',
      { command: ['sleep', '1000'], health: { intervalMs: 200, retries: 2, ...health }, ...more })
  const shell = (script: string) => ['/bin/sh', '-c', script]
  await start('ill', { command: shell('test -e /run/well || { echo no; exit 3; }') })
  await run('hangs', '--health-timeout', '300ms', '--health-cmd', 'sleep 4321 & sleep 4321', '--', 'sleep', '1000')
  await start('boxed-hangs', { command: shell('sleep 4321'), timeoutMs: 300 },
    { runtime: 'crun', rootfs: '/var/lib/box' })
  await start('missing', { command: shell('no-such-program') })
  await start('silent', { tcpPort: 81 })
  for (const [name, output] of [['ill', /^no$/m], ['hangs', /exceeded timeout \(0\.3s\)/],
    ['boxed-hangs', /exceeded timeout/],
    ['missing', /no-such-program.*not found/], ['silent', /not listening on 81\/tcp/]] as const) {
    t.match((await untilHealth(name, 'unhealthy')).output, output, name)
  }
  await lab.sh(NODE, 'touch /run/well')
  await untilHealth('ill', 'healthy')
  await remove('hangs', 'boxed-hangs')
  await until('no check is left', async () =>
    !(await lab.sh(NODE, 'cat /proc/[0-9]*/cmdline 2>/dev/null | tr "\\0" " "')).includes('sleep 4321'))
  await remove('ill', 'missing', 'silent')
})

lab.test('a service replaces a task that has become unhealthy', async t => {
  await lab.client(NODE).createService({ name: 'checked', command: ['sleep', '1000'], restart: { delayMs: 0 },
    env: ['TASK={{.Task.ID}}'],
    health: { command: ['sh', '-c', 'test ! -e "/run/ill-$TASK"'], intervalMs: 200, retries: 2 } })
  const [first] = await untilRunning(lab, NODE, 'checked', 1)
  await lab.out(first!.node!.name, 'touch', `/run/ill-${first!.id}`)
  await until('another task runs', async () =>
    (await liveTasksOf(lab, NODE, 'checked')).some(({ id }) => id !== first!.id))
  t.match(await until('the first task has ended', async () => (await lab.client(NODE).serviceTasks('checked'))
    .find(({ id, state }) => id === first!.id && state === 'failed')), { error: /^unhealthy/ })
  await lab.client(NODE).removeService('checked')
})
