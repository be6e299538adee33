// A packet worker preempts tasks as a real-time thread, and cannot keep the CPU from them when it is flooded or hangs.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { exec } from '../../src/base/exec.ts'
import { useLab } from '../harness/lab.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { restartWith, startWith } from './plane-settings.ts'
import { floodScript, REALTIME_REFUSED, TRY_REALTIME, WORKER_POLICIES } from './priority-scripts.ts'

const lab = useLab({ nodes: 2, needs: { tools: ['chrt', 'perl', 'ping', 'setpriv', 'taskset'] } })
const NODE = 'node1'
const B_ADDRESS = '10.0.1.12'
const ON_ONE_CPU = ['taskset', '--cpu-list', '0']
const allowsRealtime = (await exec(['chrt', '--fifo', '1', 'true'])).code === 0

const untilWorkers = (...lines: string[]) =>
  until(`the workers are ${lines.join()}`, async () => await lab.sh(NODE, WORKER_POLICIES) === `${lines.join('\n')}\n`)
const priorityLine = async () => /^Priority +(.*)/m.exec(await lab.tapmesh(NODE, 'status'))?.[1]

/** A test that needs a machine on which root may use real-time scheduling. */
function realtimeTest(name: string, body: Parameters<typeof lab.test>[1]): void {
  lab.test(name,
    async t => allowsRealtime ? body(t) : void t.pass(name, { skip: 'real-time scheduling is refused here' }))
}

/** Runs the daemon behind `prefix` while `action` runs. */
async function withDaemon(prefix: string[], action: (daemon: ReturnType<typeof lab.start>) => Promise<void>) {
  const daemon = lab.start(NODE, ...prefix, 'tapmesh', 'daemon')
  await until('the daemon responds', () => lab.status(NODE).catch(() => false))
  try {
    await action(daemon)
  } finally {
    await lab.sh(NODE, 'kill -KILL "$(cat /run/tapmesh/tapmesh.pid)"')
    await daemon.exited()
  }
}

async function outputOfTask(name: string, script: string, options = {}): Promise<string> {
  await lab.bareTask(NODE, name, 'mynet', { command: ['sh', '-c', script], ...options })
  await lab.tapmesh(NODE, 'wait', name)
  return lab.tapmesh(NODE, 'logs', name)
}

lab.test('two tasks reach each other', async () => {
  await lab.createNetwork('mynet', lab.nodes)
  await lab.bareTask(NODE, 'a', 'mynet,ip=10.0.1.11')
  await lab.bareTask('node2', 'b', `mynet,ip=${B_ADDRESS}`)
  await untilReached(lab, 'node1/a', B_ADDRESS)
})

realtimeTest('an idle worker is real-time, and no other thread is', async t => {
  await untilWorkers('fifo S')
  t.equal(await priorityLine(), 'real-time up to 50% of a CPU, then nice -7')
  t.equal(await lab.sh(NODE, 'ps -Lo class= -p "$(cat /run/tapmesh/tapmesh.pid)" | grep -cv TS'), '1\n')
})

realtimeTest('a task gets real-time scheduling only with --cap-add SYS_NICE', async t => {
  t.equal(await outputOfTask('plain', TRY_REALTIME), REALTIME_REFUSED)
  t.equal(await lab.tapmesh(NODE, 'exec', 'a', '--', 'sh', '-c', TRY_REALTIME), REALTIME_REFUSED)
  t.match(await outputOfTask('added', TRY_REALTIME, { capAdd: ['SYS_NICE'] }), /^policy 0\ngranted/)
})

realtimeTest('a flooded worker is a normal thread until the flood ends, and the host responds', async t => {
  const { pid } = await lab.status(NODE)
  await lab.out(NODE, 'taskset', '--all-tasks', '--pid', '--cpu-list', '0', String(pid))
  await lab.bareTask(NODE, 'flood', 'mynet', { command: ['sh', '-c', floodScript(B_ADDRESS)] })
  await untilWorkers('other R')
  t.match(await lab.out(NODE, ...ON_ONE_CPU, 'tapmesh', 'status'), /^Priority +real-time/m)
  await lab.client(NODE).removeTask('flood', true)
  await untilWorkers('fifo S')
})

realtimeTest('the standby of a planned restart is real-time', async t => {
  await lab.daemon(NODE, 'hand-over')
  const [standby] = await lab.standbys(NODE)
  await until('its worker is real-time',
    async () => (await lab.out(NODE, 'ps', '-Lo', 'class=', '-p', `${standby}`)).includes('FF'))
  await lab.daemon(NODE, 'start')
  await untilWorkers('fifo S')
  t.pass('and so is the next daemon')
})

realtimeTest('a daemon that is moved to a cgroup without a real-time budget uses the fallback', async t => {
  if (!existsSync('/sys/fs/cgroup/cpu/cpu.rt_runtime_us')) {
    return void t.pass('cgroup', { skip: 'needs cgroup v1 and CONFIG_RT_GROUP_SCHED' })
  }
  const group = `/run/cpu/tapmesh-test-${process.pid}`
  const { pid } = await lab.status(NODE)
  await lab.sh(NODE,
    `mkdir /run/cpu; mount -t cgroup -o "$(grep -oP '^\\d+:\\Kcpu(,cpuacct)?(?=:)' /proc/self/cgroup)" none /run/cpu
    mkdir ${group}`)
  t.teardown(() =>
    lab.sh(NODE, `for pid in $(cat ${group}/cgroup.procs); do echo $pid >/run/cpu/cgroup.procs; done; rmdir ${group}`)
  )
  // The kernel refuses to move the worker while it is real-time.
  await lab.bareTask(NODE, 'flood', 'mynet', { command: ['sh', '-c', floodScript(B_ADDRESS)] })
  await until('the daemon is moved',
    () => lab.sh(NODE, `echo ${pid} >${group}/cgroup.procs`).then(() => true, () => false))
  await lab.client(NODE).removeTask('flood', true)
  await until('the fallback', async () => /^nice -7.*; not real-time: .*cgroup/.test(await priorityLine() ?? ''))
  await untilReached(lab, 'node1/a', B_ADDRESS)
})

lab.test('the daemon stops, because each remaining test starts its own', () => lab.daemon(NODE, 'stop'))

realtimeTest('a worker that loops forever loses its priority, also if the daemon has only its CPU', async t => {
  await withDaemon([...ON_ONE_CPU, 'env', `NODE_OPTIONS=--require ${join(import.meta.dirname, 'hang-worker.cjs')}`],
    async () => {
      await untilWorkers('fifo S')
      await lab.out(NODE, 'touch', '/run/hang')
      lab.client(NODE).learned().catch(() => {})
      await untilWorkers('other R')
      t.match(await lab.out(NODE, ...ON_ONE_CPU, 'sh', '-c', 'tapmesh status'), /^Node +node1/)
    })
})

lab.test('without CAP_SYS_NICE the daemon forwards, warns, and shows its fallback', async t => {
  await withDaemon(['setpriv', '--bounding-set=-sys_nice'], async daemon => {
    await until('it warns',
      () => /priority differs from plane\.nice; check for CAP_SYS_NICE/.test(daemon.stdout + daemon.stderr))
    t.match(await priorityLine(), /^nice 0( with a short time slice)?; not real-time: the daemon lacks CAP_SYS_NICE/)
    await untilReached(lab, 'node1/a', B_ADDRESS)
  })
})

lab.test('a limit that would kill a real-time worker leads to the fallback', async t => {
  await withDaemon(['prlimit', '--rttime=200000'], async () => {
    t.match(await priorityLine(), /^nice -7.*; not real-time: RLIMIT_RTTIME would kill the daemon/)
  })
})

lab.test('the settings change the priority of each worker', async t => {
  await startWith(lab, NODE, { workers: 2, nice: 5 })
  await untilWorkers('other S', 'other S')
  t.equal(await priorityLine(), 'nice 5')
  await restartWith(lab, NODE, { workers: 2, realtimePercent: 0 })
  t.equal(await priorityLine(), 'nice -7')
  await restartWith(lab, NODE, { workers: 2 })
  if (allowsRealtime) await untilWorkers('fifo S', 'fifo S')
})
