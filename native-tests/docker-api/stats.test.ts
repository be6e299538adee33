// The real `docker stats` and `docker top`, `tapmesh stats` and the metrics, against the kernel's own counters.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { systemClock } from '../../src/base/clock.ts'
import { readOrEmpty } from '../../src/base/read-file.ts'
import { freezeCgroups, thawCgroups } from '../../src/kernel/process/cgroup-freezer.ts'
import { makeRootfs } from '../harness/images.ts'
import { ROOT, SOCKET, useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { taskOutput } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1,
  needs: { dockerClients: true, cgroup2: true, limits: ['cpu', 'pids'], tools: ['crun', 'curl', 'python3'],
    files: ['/bin/busybox'] } })
const NODE = 'node1'
const DOCKER_SOCKET = '/run/tapmesh/docker.sock'
const DOCKER = ['env', `DOCKER_HOST=unix://${DOCKER_SOCKET}`, 'DOCKER_CONFIG=/run/docker-config', DOCKER_CLIENTS.docker]
const MIB = 2 ** 20
/** dd holds its buffer, because nothing reads more than one byte of the pipe. */
const HOLD_MEMORY = '/bin/dd if=/dev/zero bs=32M count=1 | { head -c 1 >/dev/null; echo ready; exec sleep 3600; }'
const UNITS: Record<string, number> = { B: 1, kB: 1e3, MB: 1e6, KiB: 1024, MiB: MIB, GiB: 1024 * MIB }

const sizes = (text: string) => [...text.matchAll(/([\d.]+)(\w+)/g)].map(([, n, unit]) => Number(n) * UNITS[unit!]!)
const get = (socket: string, path: string) => lab.out(NODE, 'curl', '-sSf', '--unix-socket', socket, `localhost${path}`)
const oneShot = async (name: string) =>
  JSON.parse(await get(DOCKER_SOCKET, `/containers/${name}/stats?stream=0&one-shot=1`))
const groupsOf = async (name: string) => (await lab.task(NODE, name)).cgroups.map(group => lab.path(NODE, group))

/** The docker CLI prints an empty row if the response takes two seconds, as it may on a busy machine. */
const dockerStats = (name: string) => until('a row from docker stats', async () => {
  const row = JSON.parse(
    (await lab.run(NODE, ...DOCKER, 'stats', '--no-stream', '--format', 'json', name)).stdout || '{}',
  )
  return Number(row.PIDs) > 0 && row
})

/** NaN if no cgroup has the file. */
function counter(groups: readonly string[], file: string, pattern = /(\d+)/): number {
  const path = groups.map(group => `${group}/${file}`).find(existsSync)
  return Number(path && pattern.exec(readFileSync(path, 'utf8'))?.[1])
}

function near(t: Test, what: string, value: number, expected: number, tolerance: number): void {
  t.ok(Math.abs(value - expected) <= tolerance, `${what}: ${value}, expected ${expected}`)
}

lab.test('a container without limits holds 32 MiB and exchanges 500 kB', async t => {
  await lab.createNetwork('wire', [NODE])
  await makeRootfs(lab, NODE, '/run/box')
  await lab.bareTask(NODE, 'peer', 'wire')
  await lab.bareTask(NODE, 'box', 'wire', { runtime: 'crun', rootfs: '/run/box', env: ['PASSWORD=hunter2'],
    command: ['sh', '-c', HOLD_MEMORY] })
  await until('the memory is in use', async () => await taskOutput(lab, NODE, 'box') === 'ready')
  const { address } = (await lab.task(NODE, 'peer')).endpoints[0]!
  // One datagram, because the ICMP error for the closed port would fail a second write.
  await lab.sh(`${NODE}/box`, `ping -qAc 10 -w 50 -s 50000 ${address}
    dd if=/dev/zero bs=50000 count=1 >/dev/udp/${address}/9`)

  const groups = await groupsOf('box')
  const [rx = 0, tx = 0] = (await lab.sh(`${NODE}/box`, 'cat /sys/class/net/eth0/statistics/{rx,tx}_bytes')).split('\n')
    .map(Number)
  t.ok(rx > 500_000 && tx > rx + 40_000)
  const charged = (counter(groups, 'memory.current') || counter(groups, 'memory.usage_in_bytes'))
    - counter(groups, 'memory.stat', /^inactive_file (\d+)/m)
  if (existsSync('/sys/fs/cgroup/cgroup.controllers')) t.ok(charged > 0, 'cgroup v2 counts memory without a limit')
  const rows = { docker: await dockerStats('box'),
    tapmesh: JSON.parse(await lab.tapmesh(NODE, 'stats', '--format', 'json')) }
  for (const [client, row] of Object.entries(rows)) {
    t.match(row, { Name: 'box', CPUPerc: /^0\.00%/, PIDs: String(counter(groups, 'pids.current')) })
    near(t, `${client}: memory`, sizes(row.MemUsage)[0]!, 40 * MIB, 8 * MIB)
    if (charged > 0) near(t, `${client}: memory of the cgroup`, sizes(row.MemUsage)[0]!, charged, MIB)
    near(t, `${client}: received`, sizes(row.NetIO)[0]!, rx, 5000)
    near(t, `${client}: sent`, sizes(row.NetIO)[1]!, tx, 5000)
  }

  const { cpu_stats: cpu, networks } = await oneShot('box')
  const usedUs = counter(groups, 'cpu.stat', /usage_usec (\d+)/)
  t.equal(cpu.cpu_usage.total_usage, usedUs * 1000)
  t.same(Object.keys(networks), ['eth0', 'eth1'])
  const metrics = (await get(SOCKET, '/v1/metrics')).split('\n')
  const metric = (series: string) =>
    Number(metrics.find(line => line.startsWith(`tapmesh_task_${series}`))?.split(' ')[1])
  near(t, 'CPU metric', metric('cpu_seconds_total{task="box"'), usedUs / 1e6, 1e-6)
  near(t, 'memory metric', metric('memory_working_set_bytes{task="box"'), sizes(rows.docker.MemUsage)[0]!, MIB)
  near(t, 'network metric', metric('network_transmit_bytes_total{task="box",service="",interface="eth0"}'), tx, 5000)
})

lab.test('a busy task that is limited to 5% of a CPU shows 5%', async t => {
  await lab.bareTask(NODE, 'busy', 'wire', { command: ['sh', '-c', 'while :; do :; done'],
    resources: { limitNanoCpus: 5e7 } })
  // A busy machine can withhold even that for a second.
  const isRight = (text: string) => Math.abs(Number.parseFloat(text) - 5) < 1.5
  await until('5% in docker stats', async () => isRight((await dockerStats('busy')).CPUPerc))
  await until('5% in tapmesh stats',
    async () => isRight(await lab.tapmesh(NODE, 'stats', '--format', '{{.CPUPerc}}', 'busy')))
  t.ok((await oneShot('busy')).cpu_stats.throttling_data.throttled_time > 0)
  await lab.client(NODE).removeTask('busy', true)
})

lab.test('block I/O is what the cgroup has counted', async t => {
  await lab.runTask(NODE, 'writer', 'wire', 'sh', '-c',
    'file=$(mktemp); dd if=/dev/zero of=$file bs=1M count=2 oflag=direct 2>/dev/null; rm $file; echo ready; exec sleep 3600')
  await until('the file is written', async () => await taskOutput(lab, NODE, 'writer') === 'ready')
  const files = (await groupsOf('writer')).flatMap(
    group => [`${group}/io.stat`, `${group}/blkio.throttle.io_service_bytes`],
  )
  // It is 0 where /tmp is not on a block device, and with cgroup v1 on some kernels.
  const written = [...files.map(readOrEmpty).join('').matchAll(/(?:wbytes=|Write )(\d+)/g)].reduce(
    (sum, [, n]) => sum + Number(n), 0,
  )
  near(t, 'written', sizes((await dockerStats('writer')).BlockIO)[1]!, written, 100_000)
  await lab.client(NODE).removeTask('writer', true)
})

lab.test('both clients stream on a terminal, and the daemon then closes the counter files', async t => {
  for (const client of [DOCKER, ['env', 'TERM=xterm', 'tapmesh']]) {
    // The first frame of the docker CLI has no earlier sample, and shows the average since the host booted.
    const steps = [['see', 'MiB / '], ['see', ' 0.00%'], ['see', 'MiB / '], ['type', '\u0003'], ['end']]
    t.match(await lab.out(NODE, 'python3', join(ROOT, 'native-tests/harness/at-terminal.py'), '30', '120',
      JSON.stringify(steps), ...client, 'stats', 'box'), /box +0\.00%/)
  }
  const { pid } = await lab.status(NODE)
  await until('the files are closed',
    async () => !(await lab.run(NODE, 'ls', '-l', `/proc/${pid}/fd`)).stdout.includes('cpu.stat'))
})

lab.test('top lists only the processes of the container, as ps does, and never their environment', async t => {
  const table = (text: string) => text.trim().split('\n').map(line => line.trim().split(/\s+/))
  const columns = 'pid,ppid,user,stat,vsz,time,args'
  const shown = table(await lab.out(NODE, ...DOCKER, 'top', 'box', '-o', columns))
  t.same(shown.slice(1).map(row => row[6]), ['sh', '/bin/dd', 'sleep'])
  t.same(shown.map(row => row.slice(0, 6)),
    table(await lab.out(NODE, 'ps', '-o', columns, '-p', shown.slice(1).map(([pid]) => pid).join())).map(row =>
      row.slice(0, 6)
    ))
  t.match(await lab.run(NODE, ...DOCKER, 'top', 'box', 'auxe'), { code: 1, stdout: /^$/,
    stderr: /"auxe" is not supported/ })
})

lab.test('without cgroup v2, a running task is moved into v1 cgroups if there are any, and is still measured', async t => {
  await lab.sh(NODE, 'mount -o remount,bind,ro "$(findmnt -rno TARGET -t cgroup2 | head -n 1)"')
  await lab.daemon(NODE, 'restart')
  await lab.runTask(NODE, 'busy', 'wire', 'sh', '-c', 'while :; do sleep 0.1; done')
  t.match(await dockerStats('box'), { PIDs: '5', MemUsage: /^[34]\d(\.\d+)?MiB/ })
  await until('CPU time', async () => (await oneShot('busy')).cpu_stats.cpu_usage.total_usage > 0)
  const groups = await groupsOf('busy')
  if (groups.length === 0) return
  for (const group of (await lab.task(NODE, 'box')).cgroups)
    t.equal(await lab.sh(NODE, `wc -l <${group}/cgroup.procs`), '5\n')
  await freezeCgroups(groups, 'busy', systemClock)
  try {
    t.equal((await dockerStats('busy')).CPUPerc, '0.00%')
    // The daemon may be in a foreign cpuacct cgroup, which its tasks must not leave.
    const isMetered = /cpuacct.*tapmesh-test-/.test(readOrEmpty('/proc/self/cgroup'))
    if (!isMetered) t.equal((await oneShot('busy')).cpu_stats.cpu_usage.total_usage, counter(groups, 'cpuacct.usage'))
  } finally {
    thawCgroups(groups)
  }
})
