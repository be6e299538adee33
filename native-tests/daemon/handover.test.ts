// The standby and the snapshot: who forwards between two daemons, and what happens when something is wrong.
import { appendFileSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import type { Test } from 'tap'
import { ROOT, useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'

const CONFIG = '/etc/tapmesh/tapmesh.yaml'
const DIRECTORY = '/run/tapmesh/forwarding'
const SNAPSHOT = `${DIRECTORY}/snapshot`
const REFUSE_CALL = `${ROOT}/native-tests/offloads/refuse-call.py`
const PEER = '10.30.0.20'
const RESUMED = 'forwarding resumed'
const REPLACED = 'forwarding tables replaced'
const DISCARDED = 'saved forwarding state discarded'

// The standby must not reach its deadline on a busy machine.
const lab = useLab({ nodes: 2, timers: { restartSeconds: 600 } })
const path = (file: string): string => lab.path('node1', file)
const start = (): Promise<void> => lab.daemon('node1', 'start')
const ping = (): Promise<string> => lab.out('node1/a', 'ping', '-c1', '-i0.2', '-w60', PEER)
const carrierChanges = (): Promise<string> => lab.out('node1/a', 'cat', '/sys/class/net/eth0/carrier_changes')
const untilNoStandby = () => until('the standby exits', async () => (await lab.standbys('node1')).length === 0)
const signalStandby = async (signal: string) =>
  lab.out('node1', 'kill', `-${signal}`, String((await lab.standbys('node1'))[0]))

/** Runs `action`, which starts a daemon. @returns what it resumed from, and why it discarded anything */
async function outcomesOf(action: () => Promise<unknown>): Promise<string[]> {
  const before = (await lab.log('node1')).length
  await action()
  await ping()
  await untilNoStandby()
  const log = await until('resumed tables are replaced or discarded', async () => {
    const all = await lab.log('node1')
    const text = all.slice(before, all.lastIndexOf('\n')) // the rest is still being written
    return [REPLACED, DISCARDED].some(line => text.lastIndexOf(line) > text.lastIndexOf(RESUMED)) && text
  })
  return log.split('\n').filter(line => line.startsWith('{'))
    .map(line => JSON.parse(line)).filter(({ msg }) => msg === RESUMED || msg === DISCARDED)
    .map(({ from, ports, reason }) => reason ?? `${from}, ${ports} ports`)
}

/** Also shows that the standby does not hold the daemon's output. */
async function restartOnceReady(t: Test, daemon: Running): Promise<void> {
  await until('the daemon is ready', () => daemon.stdout.includes('API ready'))
  await lab.sh('node1', 'kill -USR2 "$(cat /run/tapmesh/tapmesh.pid)"')
  t.equal(await daemon.exited(), 0)
}

/** Runs `action` with more lines in the configuration file. */
async function withConfig<T>(lines: string, action: () => Promise<T>): Promise<T> {
  const before = readFileSync(path(CONFIG), 'utf8')
  appendFileSync(path(CONFIG), `\n${lines}\n`)
  try {
    return await action()
  } finally {
    writeFileSync(path(CONFIG), before)
  }
}

lab.test('a standby forwards between two daemons, and the devices stay open', async t => {
  await lab.createNetwork('net', lab.nodes, { subnet: '10.30.0.0/24', vni: 3000 })
  await lab.bareTask('node1', 'a', 'net,ip=10.30.0.10')
  await lab.bareTask('node2', 'b', `net,ip=${PEER}`)
  await ping()
  const changes = await carrierChanges()
  t.equal(statSync(path(DIRECTORY)).mode & 0o777, 0o700)
  await lab.daemon('node1', 'hand-over')
  t.equal((await lab.standbys('node1')).length, 1)
  await ping()
  t.same(await outcomesOf(start), ['standby, 1 ports'])
  t.equal(await carrierChanges(), changes)
  t.equal((await lab.task('node1', 'a')).error, null)
})

lab.test('a second daemon leaves the first alone', async t => {
  const changes = await carrierChanges()
  const { ino } = statSync(path(SNAPSHOT))
  t.match(await lab.run('node1', 'tapmesh', 'daemon', '--config', CONFIG), { code: 1, stderr: /another daemon/ })
  await ping()
  t.equal(await carrierChanges(), changes)
  t.equal(statSync(path(SNAPSHOT)).ino, ino)
})

lab.test('the standby outlives a daemon with an invalid configuration, and a task that exits', async t => {
  await lab.runTask('node1', 'brief', 'net,ip=10.30.0.11', 'sleep', 'infinity')
  const { pid } = await lab.task('node1', 'brief')
  await lab.daemon('node1', 'hand-over')
  const standbys = await lab.standbys('node1')
  await withConfig('nonsense: 1', () => t.rejects(start(), /nonsense/))
  t.same(await lab.standbys('node1'), standbys)
  await lab.sh('node1', `kill -KILL -- -${pid}`)
  await ping()
  t.same(await outcomesOf(start), ['standby, 2 ports'])
  await until('the exit is noticed', async () => (await lab.task('node1', 'brief')).state === 'exited')
  await lab.client('node1').removeTask('brief')
})

lab.test('a daemon that fails after its takeover gives forwarding back to a standby', async t => {
  const changes = await carrierChanges()
  await lab.daemon('node1', 'hand-over')
  const [first] = await lab.standbys('node1')
  await withConfig('docker: { plugin: /proc/absent/tapmesh.sock }', () => t.rejects(start(), /proc\/absent/))
  t.equal((await lab.standbys('node1')).filter(pid => pid !== first).length, 1)
  await ping()
  t.same(await outcomesOf(start), ['standby, 1 ports'])
  t.equal(await carrierChanges(), changes)
})

lab.test('without pidfd_getfd, both successors open the sockets and devices again', async t => {
  await lab.daemon('node1', 'hand-over')
  t.same(await outcomesOf(async () => {
    const daemon = lab.start('node1', 'python3', REFUSE_CALL, 'pidfd_getfd', 'ENOSYS', 'tapmesh', 'daemon')
    await restartOnceReady(t, daemon)
    t.match(daemon.stdout, /"from":"standby","ports":1,.*handed over to the standby/s)
    await ping()
    await start()
  }), ['standby, 1 ports'])
}, { tools: ['python3'] })

lab.test('a changed underlay address ends the standby', async t => {
  await lab.daemon('node1', 'hand-over')
  const config = readFileSync(path(CONFIG), 'utf8')
  writeFileSync(path(CONFIG), config.replace(/address: .*/, 'device: eth0'))
  await start()
  await untilNoStandby()
  t.match(await lab.log('node1'), /the underlay address or MTU has changed/)
  writeFileSync(path(CONFIG), config)
  t.same(await outcomesOf(() => lab.daemon('node1', 'crash-restart')),
    ['snapshot, 1 ports', 'the underlay address or MTU has changed'])
})

lab.test('the standby serves a daemon whose underlay address has moved to another device', async t => {
  const move = async (from: string, to: string, script: string): Promise<void> => {
    await lab.sh('node1', `${script}; ip address add 192.168.56.11/24 dev ${to}; ip address flush dev ${from} to 192.168.56.11`)
    await until(`the underlay is on ${to}`, async () => (await lab.status('node1')).underlay.device === to)
  }
  await move('eth1', 'br0', 'ip link add name br0 up type bridge; ip link set dev eth1 master br0')
  t.notMatch((await outcomesOf(() => lab.daemon('node1', 'planned-restart'))).join(), 'has changed')
  t.equal((await lab.status('node1')).underlay.device, 'br0')
  await ping()
  await move('br0', 'eth1', 'ip link set dev eth1 nomaster')
  await lab.out('node1', 'ip', 'link', 'del', 'dev', 'br0')
  await ping()
})

lab.test('a hung standby is killed, and a dead one leaves the snapshot', async t => {
  for (const [signal, from] of [['STOP', 'standby'], ['KILL', 'snapshot']]) {
    await lab.daemon('node1', 'hand-over')
    await signalStandby(signal)
    if (signal === 'KILL') await untilNoStandby()
    t.same(await outcomesOf(start), [`${from}, 1 ports`], signal)
  }
})

lab.test('changed settings end the standby; several workers resume after a kill and a planned restart', async t => {
  await lab.daemon('node1', 'hand-over')
  await withConfig('plane: { workers: 2 }', async () => {
    t.same(await outcomesOf(start), ['data plane settings have changed'])
    await lab.bareTask('node1', 'multi', 'net,ip=10.30.0.12')
    for (const [action, from] of [['crash-restart', 'snapshot'], ['planned-restart', 'standby']] as const) {
      t.same(await outcomesOf(() => lab.daemon('node1', action)), [`${from}, 2 ports`])
      await lab.out('node1/multi', 'ping', '-c1', '-i0.2', '-w60', PEER)
    }
  })
  t.same(await outcomesOf(() => lab.daemon('node1', 'crash-restart')),
    ['snapshot, 2 ports', 'data plane settings have changed'], 'the first stage has not read the settings yet')
  await lab.client('node1').removeTask('multi', true)
})

lab.test('a snapshot of another version, a damaged one and an old one are discarded', async t => {
  const flip = (at: number) => () => {
    const bytes = readFileSync(path(SNAPSHOT))
    bytes[at] ^= 1
    writeFileSync(path(SNAPSHOT), bytes)
  }
  for (const [stop, spoil, reason] of [
    ['hand-over', flip(4), 'the snapshot has an unknown version'],
    ['kill', flip(100), 'the snapshot is damaged'],
    ['stop', () => utimesSync(path(SNAPSHOT), 1, 1), 'it has not been used for over 120 seconds'],
  ] as const) {
    await lab.daemon('node1', stop)
    spoil()
    t.same(await outcomesOf(start), [reason])
  }
})

lab.test('SIGTERM leaves no standby, and a standby exits at its deadline', async t => {
  await lab.daemon('node1', 'stop')
  t.same(await lab.standbys('node1'), [])
  const config = readFileSync(path(CONFIG), 'utf8').replace(/(restartSeconds"?: ?)600/, (_, key) => `${key}1`)
  writeFileSync(path('/etc/tapmesh/brief.yaml'), config)
  await restartOnceReady(t, lab.start('node1', 'tapmesh', 'daemon', '--config', '/etc/tapmesh/brief.yaml'))
  await untilNoStandby()
  await start()
  await ping()
})
