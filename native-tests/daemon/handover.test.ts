// The standby and the snapshot: who forwards between two daemons, and what happens when something is wrong.
import { appendFileSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

const CONFIG = '/etc/tapmesh/tapmesh.yaml'
const DIRECTORY = '/run/tapmesh/forwarding'
const SNAPSHOT = `${DIRECTORY}/snapshot`
const PEER = '10.30.0.20'
const RESUMED = 'forwarding resumed'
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

/** Runs `action`, which starts a daemon. @returns its source or its reason for having none, and the like */
async function outcomesOf(action: () => Promise<unknown>): Promise<string[]> {
  const before = (await lab.log('node1')).length
  await action()
  await ping()
  await untilNoStandby()
  return (await lab.log('node1')).slice(before).split('\n').filter(line => line.startsWith('{'))
    .map(line => JSON.parse(line)).filter(({ msg }) => msg === RESUMED || msg === DISCARDED)
    .map(({ from, ports, reason }) => reason ?? `${from}, ${ports} ports`)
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
  const daemon = lab.start('node1', 'tapmesh', 'daemon', '--config', '/etc/tapmesh/brief.yaml')
  await until('the daemon is ready', () => daemon.stdout.includes('API ready'))
  await lab.sh('node1', 'kill -USR2 "$(cat /run/tapmesh/tapmesh.pid)"')
  t.equal(await daemon.exited(), 0)
  await untilNoStandby()
  await start()
  await ping()
})
