// Health checks: who is well gets connections, who is not is replaced, and nobody who asks notices.
// It runs alone: a request is lost when its client or server gets no processor for as long as a drain lasts.
import type { TaskView } from '../../src/daemon/views.ts'
import { untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { underLoad } from '../harness/request-load.ts'
import { liveTasksOf, serviceOf, untilLed, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const SETTLED_MS = 60_000
const lab = useLab({ nodes: 2, peers: 'cluster',
  needs: { tools: ['curl', 'crun'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const QUICK = ['--health-interval', '200ms', '--health-retries', '2']

const run = (name: string, ...words: string[]) =>
  lab.tapmesh(NODE, 'run', '-d', '--name', name, '--network', 'mynet', ...QUICK, ...words)
const untilHealth = (name: string, status: string) => until(`${name} is ${status}`, async () => {
  const { health } = await lab.task(NODE, name)
  return health?.status === status && health
}, SETTLED_MS)

lab.test('a check runs in the place of its task, with its user, folder and environment', async t => {
  await lab.tapmesh(NODE, 'network', 'create', 'mynet')
  const check = 'test "$WORD" = "a b" && test "$PWD" = /usr && test "$(id -un)" = nobody '
    + '&& test "$(hostname)" = box && test -e /sys/class/net/eth0 && echo fine'
  await run('plain', '-e', 'WORD=a b', '-w', '/usr', '-u', 'nobody', '--hostname', 'box', '--health-cmd',
    check, '--', 'sleep', '1000')
  t.match(await untilHealth('plain', 'healthy'), { failures: 0, output: 'fine\n' })
  t.match(await lab.tapmesh(NODE, 'ps', '--filter', 'health=healthy'), /plain .* Up .* \(healthy\) /)
  await lab.sh(NODE, `mkdir -p /var/lib/box/bin /var/lib/box/usr; cp /bin/busybox /var/lib/box/bin
    chroot /var/lib/box /bin/busybox --install -s /bin`)
  await run('boxed', '-e', 'WORD=a b', '-w', '/usr', '--rootfs', '/var/lib/box', '--health-cmd',
    'test "$WORD" = "a b" && ps | grep "sleep 1001" && ls /', '--', 'sleep', '1001')
  t.notMatch((await untilHealth('boxed', 'healthy')).output, /home/, 'the files are those of the task')
})

lab.test('one that fails, hangs or is not there makes its task unhealthy, and leaves nothing', async t => {
  await run('ill', '--health-cmd', 'test -e /run/well || { echo no; exit 3; }', '--', 'sleep', '1000')
  await run('hangs', '--health-timeout', '300ms', '--health-cmd', 'sleep 4321 & sleep 4321', '--', 'sleep', '1000')
  await run('boxed-hangs', '--health-timeout', '300ms', '--rootfs', '/var/lib/box', '--health-cmd', 'sleep 4321',
    '--', 'sleep', '1000')
  await run('missing', '--health-cmd', 'no-such-program', '--', 'sleep', '1000')
  await run('silent', '--health-tcp', '81', '--', 'sleep', '1000')
  for (const [name, output] of [['ill', /^no$/m], ['hangs', /longer than 0\.3 s/], ['boxed-hangs', /longer/],
    ['missing', /no-such-program.*not found/], ['silent', /does not listen on 81\/tcp/]] as const) {
    t.match((await untilHealth(name, 'unhealthy')).output, output, name)
  }
  await lab.sh(NODE, 'touch /run/well')
  await untilHealth('ill', 'healthy')
  await lab.tapmesh(NODE, 'rm', '-f', 'hangs', 'boxed-hangs')
  await until('no check is left', async () =>
    !(await lab.sh(NODE, 'cat /proc/[0-9]*/cmdline 2>/dev/null | tr "\\0" " "')).includes('sleep 4321'))
  await lab.tapmesh(NODE, 'rm', '-f', 'plain', 'boxed', 'ill', 'missing', 'silent')
})

const urls = ['192.168.56.11', '192.168.56.12'].map(address => `http://${address}:8080/`)
/** It says that it is there long before it listens. */
const slow = (word: string) => `sleep 4; exec env WORD=${word} tapmesh whoami`

lab.test('who listens late gets no connection before: scaled and updated under load', async t => {
  const create = ['service', 'create', '--name', 'web', '--network', 'mynet', '--replicas', '2', '-p', '8080:80',
    '--update-monitor', '500ms', '--stop-grace-period', '1s', '--health-interval', '500ms', '--health-retries', '2',
    '--health-start-period', '60s', '--health-cmd', 'curl -sf -m 1 http://127.0.0.1/', '--']
  await lab.tapmesh(NODE, ...create, 'sh', '-c', slow('one'))
  await untilLed(lab, 'web', 2)
  const { answers, faults, hosts } = await underLoad(lab, urls, async () => {
    await lab.tapmesh('node2', 'service', 'scale', 'web=4')
    await lab.tapmesh(NODE, 'service', 'update', '--args', `sh -c '${slow('two')}'`, '--update-parallelism', '2',
      '--update-order', 'start-first', 'web')
  })
  t.same(faults, [], `${answers} answers`)
  t.ok(Object.keys(hosts).length >= 6, 'old and new tasks have answered')
  t.equal((await serviceOf(lab, NODE, 'web')).update!.state, 'completed')
})

lab.test('a task that is stopped by SIGSTOP is replaced, and gets nothing meanwhile', async t => {
  const [victim] = await untilRunning(lab, NODE, 'web', 4, SETTLED_MS)
  const node = victim!.node!.name
  const { pid } = (await lab.api<TaskView[]>(node, 'tasks')).find(({ id }) => id === victim!.container)!
  await lab.out(node, 'kill', '-STOP', '--', `-${pid}`)
  const gone = await until('it is out of service', async () =>
    !(await liveTasksOf(lab, NODE, 'web')).some(({ id }) => id === victim!.id), SETTLED_MS)
  t.ok(gone)
  await untilLed(lab, 'web', 3)
  const { faults } = await underLoad(lab, urls, async () => {
    await untilRunning(lab, NODE, 'web', 4, SETTLED_MS)
  })
  t.same(faults, [])
  const tasks = await lab.api<{ id: string; state: string; error: string }[]>(NODE, 'services/web/tasks')
  t.match(tasks.find(({ id }) => id === victim!.id), { state: 'failed', error: /^unhealthy/ })
})

lab.test('a daemon that starts anew goes on looking, and starts no task twice', async t => {
  const before = (await untilRunning(lab, NODE, 'web', 4, SETTLED_MS)).map(({ id }) => id).sort()
  await lab.daemon(NODE, 'restart')
  await untilWhole(lab)
  await untilEqual(lab)
  t.same((await untilRunning(lab, NODE, 'web', 4)).map(({ id }) => id).sort(), before)
  const [own] = (await liveTasksOf(lab, NODE, 'web')).filter(({ node }) => node!.name === NODE)
  await until('it is healthy again', async () =>
    (await lab.task(NODE, own!.container!)).health?.status === 'healthy')
})

lab.test('one that never gets well is told, and the update is paused with the old tasks in service', async t => {
  const { code, stderr } = await lab.run(NODE, 'tapmesh', 'service', 'update', '--health-cmd', 'echo bad; false',
    '--health-start-period', '0s', '--update-order', 'start-first', '--update-failure-action', 'pause', 'web')
  t.equal(code, 1)
  t.match(stderr, /service update paused/)
  t.ok((await liveTasksOf(lab, NODE, 'web')).length >= 2)
  await lab.tapmesh(NODE, 'service', 'rm', 'web')
})
