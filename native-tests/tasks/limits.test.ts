// Resource limits of tasks: the kernel enforces them, and a task that exceeds one is stopped and reported without
// harming others.
// job: containers 4
import { setTimeout as pause } from 'node:timers/promises'
import type { ServiceTaskView } from '../../src/daemon/orchestrator/services/views.ts'
import { untilEqual, untilWhole } from '../harness/cluster.ts'
import { makeRootfs } from '../harness/images.ts'
import { kernelState } from '../harness/kernel-state.ts'
import { useLab } from '../harness/lab.ts'
import { serviceOutput, tapmeshInSync, taskOutput, untilConverged, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { cpuShare } from './cpu-share.ts'

const lab = useLab({ nodes: 2, peers: 'cluster',
  needs: { tools: ['crun', 'prlimit', 'perl'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const BOX = ['--rootfs', '/var/lib/box']
const BURN = ['--', 'sh', '-c', 'while :; do :; done']
/** Becomes three processes. It forks again if a health check has used up the limit for a moment. */
const THREE = ['--', 'perl', '-e', `$| = 1; for (1, 2) { select undef, undef, undef, 0.05 until defined($pid = fork);
  $pid or last } print "forked\\n" if $pid; sleep 1000`]
const LIMITED = { limits: ['cpu', 'pids'] } as const

const run = (name: string, ...words: string[]) =>
  lab.tapmesh(NODE, 'run', '-d', '--name', name, '--network', 'mynet', ...words)
const ended = (name: string) => until(`${name} has ended`, async () => {
  const task = await lab.task(NODE, name)
  return task.state === 'exited' && task
})
const output = (name: string) => taskOutput(lab, NODE, name)
const remove = (...names: string[]) => Promise.all(names.map(name => lab.client(NODE).removeTask(name, true)))
const groupsOf = async (node: string) => (await kernelState(lab, node)).groups

lab.test('a network and a root file system for tasks with limits', async t => {
  await lab.createNetwork('mynet', [NODE])
  await makeRootfs(lab, NODE, '/var/lib/box')
  await untilEqual(lab)
  t.same(await groupsOf(NODE), [])
})

lab.test('a limit of half a CPU holds, also in a root file system', async t => {
  await run('plain', '--cpus', '0.5', ...BURN)
  await run('boxed', '--limit-cpu', '0.5', ...BOX, ...BURN)
  await Promise.all(['plain', 'boxed'].map(async name => {
    const { cgroups } = await lab.task(NODE, name)
    const files = cgroups.flatMap(group => ['max', 'cfs_quota_us', 'cfs_period_us'].map(file => `${group}/cpu.${file}`))
    t.match(await lab.sh(NODE, `cat ${files.join(' ')} 2>/dev/null || true`), /^50000\s100000\n$/, 'quota and period')
    const share = await cpuShare(lab, NODE, name, 4)
    t.ok(share < 0.55, `${name} has had ${share.toFixed(3)} CPUs`)
  }))
  await remove('plain', 'boxed')
  t.same(await groupsOf(NODE), [])
}, LIMITED)

lab.test('a task that forks endlessly reaches its own limit, and its neighbour can still fork', async t => {
  await run('neighbour', '--', 'sleep', '1000')
  await run('forks', '--pids-limit', '10', '--', 'sh', '-c', '(for n in $(seq 30); do sleep 1000 & done); exec sleep 1000')
  await until('it was refused one', async () => /fork/i.test(await output('forks')))
  const count = await lab.out(NODE, 'tapmesh', 'exec', 'neighbour', 'sh', '-c', 'for n in $(seq 30); do sleep 0 & done; wait; echo well')
  t.equal(count, 'well\n')
  const { cgroups, pid } = await lab.task(NODE, 'forks')
  t.ok(Number(await lab.sh(NODE, `cat ${cgroups[0]}/cgroup.procs | wc -l`)) <= 10)
  t.ok(pid !== null, 'it runs on')
  await remove('forks', 'neighbour')
}, LIMITED)

lab.test('a task has the default PID limit, unless it asks for none', async t => {
  const limitOf = async (name: string, ...options: string[]) => {
    await run(name, ...options, '--', 'sleep', '1000')
    const { cgroups } = await lab.task(NODE, name)
    return (await lab.sh(NODE, `cat ${cgroups.map(group => `${group}/pids.max`).join(' ')} 2>/dev/null || true`)).trim()
  }
  t.match(await limitOf('usual'), /^\d+$/)
  t.equal(await limitOf('free', '--pids-limit', '-1'), 'max')
  await remove('usual', 'free')
}, LIMITED)

lab.test('exec commands count toward the limits of their task', async t => {
  await run('full', '--pids-limit', '4', ...THREE)
  await until('it has forked', async () => await output('full') === 'forked')
  const { code, stderr } = await lab.run(NODE, 'tapmesh', 'exec', 'full', 'sh', '-c', 'sleep 0 & sleep 0 & wait')
  t.not(code, 0)
  t.match(stderr, /fork/i)
  await run('sick', '--pids-limit', '4', '--health-interval', '200ms', '--health-retries', '1', '--health-cmd',
    'sleep 0 & sleep 0 & sleep 0 & wait', ...THREE)
  t.match(await until('the check is refused a process', async () => {
    const { health } = await lab.task(NODE, 'sick')
    return health?.status === 'unhealthy' && health.output
  }), /fork/i)
  await remove('full', 'sick')
}, LIMITED)

lab.test('ulimits apply to the command, also as another user or in a root file system', async t => {
  const look = ['--', 'sh', '-c', 'ulimit -Sn; ulimit -Hn; ulimit -c']
  const ulimits = ['--ulimit', 'nofile=1024:2048', '--ulimit', 'core=0']
  for (const [name, ...words] of [['plain'], ['user', '-u', 'nobody'], ['boxed', ...BOX]] as const) {
    await run(name, ...ulimits, ...words, ...look)
    t.equal((await ended(name)).exitCode, 0)
    t.equal(await output(name), '1024\n2048\n0', name)
    await remove(name)
  }
  const { code, stderr } = await lab.run(NODE, 'tapmesh', 'run', '-d', '--network', 'mynet', '--ulimit', 'nofile=-1', '--', 'true')
  t.equal(code, 2)
  t.match(stderr, /nofile.*fs\.nr_open/)
})

lab.test('an update changes a limit, and 0 removes it', async t => {
  await lab.tapmesh(NODE, 'service', 'create', '--name', 'web', '--network', 'mynet', '--limit-pids', '50', '--limit-cpu', '0.5',
    '--ulimit', 'nofile=100', '--update-monitor', '100ms', '--stop-grace-period', '0s', '--', 'sh', '-c', 'ulimit -n; sleep 1000')
  const look = async () => {
    const [task] = await untilRunning(lab, NODE, 'web', 1)
    const node = task!.node!.name
    const { cgroups } = await lab.task(node, task!.container!)
    const read = async (...files: string[]) => (await lab.sh(node,
      `cat ${cgroups.flatMap(group => files.map(file => `${group}/${file}`)).join(' ')} 2>/dev/null || true`)).trim()
    return { pids: await read('pids.max'), cpu: await read('cpu.max', 'cpu.cfs_quota_us'),
      output: await until('it has said what it may open', async () =>
        (await serviceOutput(lab, NODE, task!.id))[0]) }
  }
  t.match(await look(), { output: '100', pids: '50', cpu: /^50000/ })
  await tapmeshInSync(lab, 'node2', 'service', 'update', '--limit-pids', '60', '--limit-cpu', '0',
    '--ulimit-rm', 'nofile', '--ulimit-add', 'nofile=200', 'web')
  await untilEqual(lab)
  const after = await look()
  t.match(after, { output: '200', pids: '60' })
  t.notMatch(after.cpu, /^\d/)
  t.match(JSON.parse(await lab.tapmesh(NODE, 'service', 'inspect', 'web'))[0].Spec.TaskTemplate.Resources, { Limits: { Pids: 60 } })
  await lab.client(NODE).removeService('web')
}, LIMITED)

lab.test('a request that no node can meet is reported at once, and the tasks wait', async t => {
  const { code, stderr } = await lab.run(NODE, 'tapmesh', 'service', 'create', '-d', '--name', 'big', '--reserve-memory', '64t', '--', 'sleep', '1000')
  t.equal(code, 0)
  t.match(stderr, /no node has 64 TiB of memory available/)
  t.match(await tapmeshInSync(lab, 'node2', 'service', 'ps', '--no-trunc', 'big'),
    /Pending .*no suitable node \(insufficient resources on 2 nodes\)/)
  await tapmeshInSync(lab, 'node2', 'service', 'update', '-d', '--reserve-memory', '1m', 'big')
  await untilRunning(lab, NODE, 'big', 1)
  await lab.client(NODE).removeService('big')
  const { Resources } = JSON.parse(await lab.tapmesh(NODE, 'node', 'inspect', 'node2'))[0].Description
  t.ok(Resources.MemoryBytes > 2 ** 20 && Resources.NanoCPUs >= 1e9)
})

lab.test('limits survive a killed daemon, and no cgroup is leaked', async t => {
  await until('no group is left', async () => (await groupsOf(NODE)).length === 0)
  await run('kept', '--cpus', '0.5', '--pids-limit', '10', '--', 'sleep', '1000')
  const { cgroups, pid } = await lab.task(NODE, 'kept')
  for (const delayMs of [50, 100, 200, 400]) {
    // The daemon may be killed at any point of the task's start.
    const starting = lab.start(NODE, ...'tapmesh run -d --network mynet --pids-limit 10 -- sleep 1000'.split(' '))
    await pause(delayMs)
    await lab.daemon(NODE, 'kill')
    await starting.exited()
    t.ok((await lab.sh(NODE, `cat ${cgroups.map(group => `${group}/cgroup.procs`).join(' ')}`)).includes(String(pid)))
    await lab.daemon(NODE, 'start')
  }
  await untilWhole(lab)
  await untilEqual(lab)
  const tasks = (await lab.client(NODE).tasks()).map(({ id }) => id)
  await remove(...tasks)
  t.same(await groupsOf(NODE), [])
}, LIMITED)

lab.test('a host that cannot enforce a limit refuses the task, and runs others', async t => {
  await until('node2 has no task', async () => (await lab.client('node2').tasks()).length === 0)
  await lab.daemon('node2', 'stop')
  await lab.sh('node2', 'mkdir /run/none; mount --bind /run/none /sys/fs/cgroup')
  await lab.daemon('node2', 'start')
  await untilWhole(lab)
  const words = ['tapmesh', 'run', '-d', '--network', 'mynet', '--name', 'one']
  const { code, stderr } = await lab.run('node2', ...words, '--pids-limit', '10', '--', 'sleep', '1000')
  t.not(code, 0)
  t.match(stderr, /cannot set a PID limit on this host: /)
  t.same(await lab.api('node2', 'tasks'), [])
  await lab.out('node2', ...words, '--', 'sleep', '1000')
  await lab.tapmesh('node2', 'rm', '-f', 'one')
  await lab.tapmesh(NODE, 'service', 'create', '-d', '--name', 'db', '--constraint', 'node.hostname==node2', 'sleep', '1000')
  const [before] = await untilConverged(lab, 'db', 1)
  t.match((await lab.run(NODE, 'tapmesh', 'service', 'update', '--limit-pids', '10', 'db')).stderr, /cannot set a PID/)
  t.match((await lab.client(NODE).serviceTasks('db')).find(({ id }) => id === before!.id), { state: 'running' })
  await lab.tapmesh(NODE, 'service', 'rm', 'db')
  await until('node2 has no task', async () => (await lab.client('node2').tasks()).length === 0)
  await lab.daemon('node2', 'stop')
  await lab.sh('node2', 'umount /sys/fs/cgroup')
  await lab.daemon('node2', 'start')
  await untilWhole(lab)
})

/** Allocates memory without bound. */
const GROW = ['--', 'tail', '/dev/zero']

lab.test('a task over its memory is ended and named, and its neighbour does not notice', async t => {
  await run('neighbour', '-m', '64m', '--', 'sleep', '1000')
  for (const [name, ...words] of [['plain'], ['boxed', ...BOX]] as const) {
    await run(name, '-m', '64m', ...words, ...GROW)
    t.match(await ended(name), { exitCode: 137, oomKilled: true, error: 'out of memory (limit 64 MiB)' })
    t.match(await lab.tapmesh(NODE, 'ps', '-a', '--no-trunc'), new RegExp(`${name} .*Exited \\(137\\).*out of memory \\(limit 64 MiB\\)`))
    t.equal(await lab.tapmesh(NODE, 'inspect', '-f', '{{.OOMKilled}}', name), 'true')
  }
  t.match(await lab.log(NODE), /"out of memory \(limit 64 MiB\)"/)
  t.match(await lab.task(NODE, 'neighbour'), { state: 'running', oomKilled: false })
  await lab.tapmesh(NODE, 'service', 'create', '-d', '--name', 'hungry', '--limit-memory', '64m', '--restart-condition', 'none', ...GROW)
  const failed = await until('its task has failed', async () =>
    (await lab.api<ServiceTaskView[]>(NODE, 'services/hungry/tasks')).find(({ state }) => state === 'failed'))
  t.equal(failed.error, 'task: non-zero exit (137): out of memory (limit 64 MiB)')
  await lab.client(NODE).removeService('hungry')
  await remove('plain', 'boxed', 'neighbour')
  await until('no group is left', async () => (await groupsOf(NODE)).length === 0)
}, { limits: ['memory'] })
