// Tasks under systemd with cgroup v2, on Debian's kernel: limits, images, devices, stopping the unit, and a reboot.
import t from 'tap'
import type { TaskView } from '../../src/api/client.ts'
import { Guest, SYSTEMD_ADDRESS } from './guest.ts'
import { IMAGE, NETWORK, serverScript, SystemdNode, TASKS_CGROUP, TASKS_UNIT } from './systemd-node.ts'

const MEMORY_BYTES = 32 << 20
const LONG_GRACE_MS = 600_000
/** TimeoutStopSec of the unit. */
const UNIT_TIMEOUT_SECONDS = 90

const guest = await Guest.boot('systemd')
t.teardown(() => guest.stop())
const node = new SystemdNode(guest)

const cgroupType = (): Promise<string> => guest.out('cat', `${TASKS_CGROUP}/cgroup.type`)
const resetUnit = (): Promise<string> => guest.out('systemctl', 'restart', TASKS_UNIT)
const pageOfSite = (): Promise<string> =>
  guest.out('curl', '-sS', '-m', '5', '--retry', '60', '--retry-delay', '1', '--retry-all-errors',
    `${SYSTEMD_ADDRESS}:8090`)

/** Restarts the unit, and returns how long that took by the guest's clock. */
async function timeRestartSeconds(): Promise<number> {
  return Number(await guest.sh(`systemctl restart ${TASKS_UNIT}; echo $SECONDS`))
}

async function outcomeOf(name: string): Promise<[exitCode: number | null, log: string]> {
  await node.get(`tasks/${name}/wait`)
  return [(await node.get<TaskView>(`tasks/${name}`)).exitCode, await node.log(name)]
}

t.before(async () => {
  await guest.write('/etc/tapmesh/tapmesh.yaml', `underlay:\n  address: ${SYSTEMD_ADDRESS}\n`)
  await guest.sh('systemctl enable --now tapmesh')
  await node.post('cluster/init', {})
  await node.post('networks', { name: NETWORK, attachable: true })
})

t.test('a CPU limit on the first task is enforced', async t => {
  const resources = { limitNanoCpus: 2e8 }
  const { exitCode, output } = await node.run('echo hello', { resources })
  if (!t.same([exitCode, output, await cgroupType()], [0, 'hello', 'domain'])) return
  const { id } = await node.start('while :; do :; done', { resources })
  t.equal(await guest.sh(`cd ${TASKS_CGROUP}/${id}
    until grep -q '^nr_throttled [1-9]' cpu.stat; do sleep 0.1; done; cat cpu.max`), '20000 100000')
  await node.post(`tasks/${id}/stop`, {})
})

t.test('a PID limit on the first task is enforced', async t => {
  await resetUnit()
  const { output } = await node.run('for n in 1 2 3 4 5; do sleep 1000 & done', { resources: { limitPids: 5 } })
  t.match(output, 'Cannot fork')
  t.equal(await cgroupType(), 'domain')
})

t.test('a task over its memory limit is killed', async t => {
  const task = await node.run('tail /dev/zero', { resources: { limitMemoryOctets: MEMORY_BYTES } })
  t.has(task, { exitCode: 137, oomKilled: true })
})

t.test('a container sees its limits', async t => {
  await node.loadImage()
  const { output } = await node.run('cd /sys/fs/cgroup; cat cpu.max memory.max pids.max', {
    image: IMAGE,
    resources: { limitNanoCpus: 5e8, limitMemoryOctets: MEMORY_BYTES, limitPids: 20 },
  })
  t.equal(output, `50000 100000\n${MEMORY_BYTES}\n20`)
})

t.test('a task can use the devices that it sees, unless the unit of tasks has a device policy', async t => {
  const script = 'true </dev/vda'
  t.has(await node.run(script), { exitCode: 0 })
  t.match((await node.run(script, { image: IMAGE })).output, 'no such file')
  t.has(await node.run(script, { image: IMAGE, mounts: [{ type: 'bind', source: '/dev/vda', target: '/dev/vda' }] }), {
    exitCode: 0,
  })
  await guest.out('systemctl', 'set-property', '--runtime', TASKS_UNIT, 'DevicePolicy=closed')
  t.match((await node.run(script)).output, 'Operation not permitted')
  await guest.out('systemctl', 'set-property', '--runtime', TASKS_UNIT, 'DevicePolicy=auto')
})

t.test('--device works with its permissions, or is refused with the setting to change', async t => {
  await resetUnit() // systemd keeps enforcing the policy of the previous test until then
  await guest.sh('mknod /run/zero c 1 5')
  const script = 'true </dev/disk && true <>/dev/zeros && echo opened; true >/dev/disk'
  const options = { image: IMAGE, devices: ['/dev/vda:/dev/disk:r', '/run/zero:/dev/zeros'] }
  const expected = /^opened\n.*disk: Operation not permitted$/
  await node.start(`trap '${script}; exit' QUIT; echo ready; sleep 10000 & wait`, { ...options, name: 'reader' })
  await node.untilReady('reader')
  await guest.out('systemctl', 'daemon-reload')
  await node.post('tasks/reader/stop', {})
  t.match((await node.log('reader')).replace('ready\n', ''), expected, 'also after systemd has reloaded')

  await guest.out('systemctl', 'set-property', '--runtime', TASKS_UNIT, 'DevicePolicy=closed')
  const advice = 'systemctl set-property tapmesh-tasks DeviceAllow="/dev/vda r"'
  const refusal = await node.run(script, options).then(() => '', (error: Error) => error.message)
  t.match(refusal.replaceAll('\\', ''), advice)
  await guest.sh(`${advice} --runtime`)
  t.match((await node.run(script, options)).output, expected)
  await guest.out('systemctl', 'set-property', '--runtime', TASKS_UNIT, 'DevicePolicy=auto', 'DeviceAllow=')
})

t.test('no task runs outside its cgroup, and the daemon repairs one that is domain threaded', async t => {
  await resetUnit()
  // What 77db80c0 did for a first task with a CPU limit.
  await guest.sh(`echo +cpu >${TASKS_CGROUP}/cgroup.subtree_control`)
  t.equal(await cgroupType(), 'domain threaded')
  t.has(await node.run('touch /run/outside'), { exitCode: 125 })
  t.equal((await guest.run('test', '-e', '/run/outside')).code, 1)
  await guest.out('systemctl', 'restart', 'tapmesh')
  t.equal(await cgroupType(), 'domain')
  const resources = { limitNanoCpus: 5e8, limitMemoryOctets: MEMORY_BYTES }
  t.has(await node.run('echo hello', { resources }), { exitCode: 0, output: 'hello' })
})

t.test('with a hung daemon, tasks are stopped in parallel, each with its own signal', async t => {
  // Each of them exits only when the other one has its signal.
  const meet = (signal: string, other: string): string =>
    `trap 'echo ${signal}; touch /run/${signal}; until [ -e /run/${other} ]; do sleep 0.1; done; exit 0' ${signal}`
  await node.startServer('first', meet('INT', 'USR1'), { stopSignal: 'SIGINT', stopGraceMs: LONG_GRACE_MS })
  await node.startServer('second', meet('USR1', 'INT'), { stopSignal: 'SIGUSR1', stopGraceMs: LONG_GRACE_MS })
  await guest.sh(`pid=$(systemctl show --value --property MainPID tapmesh); kill -STOP "$pid"
    systemctl --no-block restart ${TASKS_UNIT}
    until [ -e /run/INT ] && [ -e /run/USR1 ]; do sleep 0.2; done
    grep -q '^State:.T' "/proc/$pid/status"; kill -CONT "$pid"; systemctl start ${TASKS_UNIT}`)
  t.same(await outcomeOf('first'), [0, 'ready\nINT'])
  t.same(await outcomeOf('second'), [0, 'ready\nUSR1'])
})

t.test('without a daemon, each task gets its grace period, even beyond the timeout of the unit', async t => {
  const flushSeconds = UNIT_TIMEOUT_SECONDS + 15
  await node.startServer('database', `trap 'sleep ${flushSeconds}; echo flushed; exit 0' INT`, {
    stopSignal: 'SIGINT',
    stopGraceMs: LONG_GRACE_MS,
  })
  await node.startServer('deaf', ':', { image: IMAGE, stopSignal: 'SIGUSR1', stopGraceMs: 1000 })
  await guest.out('systemctl', 'stop', 'tapmesh')
  t.ok(await timeRestartSeconds() < flushSeconds + UNIT_TIMEOUT_SECONDS, 'systemd did not wait for leftovers')
  await guest.out('systemctl', 'start', 'tapmesh')
  t.same(await outcomeOf('database'), [0, 'ready\nflushed'])
  t.same(await outcomeOf('deaf'), [137, 'ready'])
})

t.test('a Docker container gets files, serves a port, is measured and paused', async t => {
  const { Id } = JSON.parse(await node.docker('containers/create?name=site', '--json', JSON.stringify({
    Image: IMAGE,
    Cmd: ['sh', '-c', 'busybox dd if=/dev/zero of=/www/big bs=1M count=4 conv=fsync; exec busybox httpd -f -h /www'],
    StopSignal: 'SIGKILL',
    HostConfig: { Binds: ['site:/www'], RestartPolicy: { Name: 'always' },
      PortBindings: { '80/tcp': [{ HostPort: '8090' }] } },
  })))
  await guest.sh('cd /tmp; echo copied >index.html; tar -cf site.tar index.html')
  await node.docker('containers/site/archive?path=/www', '-T', '/tmp/site.tar')
  await node.docker('containers/site/start', '-XPOST')
  t.equal(await pageOfSite(), 'copied')
  t.match(await node.docker('containers/site/archive?path=/www/index.html'), 'copied')

  await node.docker('containers/site/pause', '-XPOST')
  const stats = JSON.parse(await node.docker('containers/site/stats?stream=false&one-shot=true'))
  const files = await guest.sh(`cd ${TASKS_CGROUP}/${Id}; cat cgroup.events cpu.stat`)
  const written = stats.blkio_stats.io_service_bytes_recursive.find(({ op }) => op === 'write').value
  t.match(files, 'frozen 1')
  t.match(files, `usage_usec ${stats.cpu_stats.cpu_usage.total_usage / 1000}\n`)
  t.ok(stats.memory_stats.usage >= 4 << 20 && 'pgfault' in stats.memory_stats.stats, 'memory comes from the cgroup')
  t.ok(written >= 4 << 20, 'the written file is counted')
  await node.docker('containers/site/unpause', '-XPOST')

  t.ok(JSON.parse(await node.docker('system/df')).Volumes.find(({ Name }) => Name === 'site').UsageData.Size >= 4 << 20)
  await node.docker(`images/${IMAGE}/get`, '-o', '/tmp/saved.tar')
  t.match(await node.docker('images/load', '-XPOST', '-T', '/tmp/saved.tar'), 'Loaded image')
})

t.test('a reboot stops a container with the signal of its image, and its service returns with its limits', async t => {
  await node.post('services', {
    name: 'web',
    image: IMAGE,
    command: ['sh', '-c', serverScript(`trap 'echo QUIT; exit 0' QUIT`)],
    networks: [{ network: NETWORK }],
    resources: { limitNanoCpus: 2e8, limitMemoryOctets: MEMORY_BYTES },
    restart: { condition: 'on-failure' },
  })
  const [old] = await node.untilRunning('web', 1)
  await node.untilReady(old!.container!)
  await guest.reboot()
  await guest.out('systemctl', 'start', 'tapmesh')
  const tasks = await node.untilRunning('web', 2)
  t.same(tasks.map(({ state }) => state), ['running', 'shutdown'])
  t.same(await outcomeOf(old!.container!), [0, 'ready\nQUIT'])
  await node.untilReady(tasks[0]!.container!)
  t.equal(await guest.sh(`cd ${TASKS_CGROUP}/${tasks[0]!.container}; cat cpu.max memory.max`),
    `20000 100000\n${MEMORY_BYTES}`)
  t.equal(await guest.out('systemctl', 'list-units', '--failed', '--no-legend', 'tapmesh*'), '')
})

t.test('the restart policy has started the Docker container after the reboot', async t => {
  t.equal(await pageOfSite(), 'copied')
  await node.docker('containers/site?force=true', '-XDELETE')
})

t.test('a backup of the running unit is restored while it is stopped, and the task keeps running', async t => {
  const [before] = await node.untilRunning('web', 2)
  await guest.sh('tapmesh backup /root/backup.tar.gz')
  t.match(await guest.sh('tapmesh restore /root/backup.tar.gz 2>&1 || true'), /systemctl stop tapmesh/)
  await guest.sh(`systemctl stop tapmesh; rm -r /var/lib/tapmesh/cluster.db* /var/lib/tapmesh/identity
    tapmesh restore /root/backup.tar.gz; systemctl start tapmesh`)
  await node.post('networks', { name: 'later' })
  const [after] = await node.untilRunning('web', 2)
  t.equal(after!.container, before!.container)
  t.equal((await node.get<TaskView>(`tasks/${before!.container}`)).state, 'running')
})
