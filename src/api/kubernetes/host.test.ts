// The agent's options, its probes, its copy of the program, and its turns with other pods.
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { systemClock } from '../../base/clock.ts'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { parseConfig } from '../../daemon/common/config.ts'
import { readOptions } from './options.ts'
import { HEARTBEAT_MS, Probes } from './probes.ts'
import { copyProgram } from './program.ts'
import { takeTurns } from './turns.ts'

const ENV = { NODE_NAME: 'a', NODE_IP: '192.0.2.1', TAPMESH_SUBNET: '10.244.0.0/16',
  KUBERNETES_SERVICE_HOST: '192.0.2.2', KUBERNETES_SERVICE_PORT: '443' }
const configOf = (env: object) => parseConfig(readOptions({ ...ENV, ...env }).configText, 'test')

function temporary(t: ExecutionContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-agent-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  return directory
}

test('the daemon gets the name and IP of the node, unless the settings name a device', t => {
  t.like(configOf({ TAPMESH_SETTINGS: 'underlay: {port: 4790}' }),
    { node: { name: 'a' }, underlay: { address: '192.0.2.1', port: 4790 } })
  t.like(configOf({ NODE_IP: 'fd00::1', TAPMESH_SETTINGS: 'underlay: {device: eth1}' }).underlay,
    { address: undefined, device: 'eth1' })
  const [one, other] = ['1', '2'].map(end => configOf({ NODE_NAME: 'n'.repeat(200) + end }).node.name)
  t.not(one, other)
})

test('the subnets may be in either order', t => {
  for (const TAPMESH_SUBNET of ['10.244.0.0/16,fd00:244::/64', 'FD00:244:0::/64, 10.244.0.0/16']) {
    t.like(readOptions({ ...ENV, TAPMESH_SUBNET }), { subnet: '10.244.0.0/16', subnet6: 'fd00:244::/64' })
  }
})

test('metrics are served on the node IP, unless the settings name an address', t => {
  const listen = (env: object) => configOf({ TAPMESH_METRICS_PORT: '9464', ...env }).metrics.listen?.text
  t.is(listen({}), '192.0.2.1:9464')
  t.is(listen({ NODE_IP: 'fd00::1', TAPMESH_SETTINGS: 'underlay: {device: eth1}' }), '[fd00::1]:9464')
  t.is(listen({ TAPMESH_SETTINGS: 'metrics: {listen: ":9000"}' }), ':9000')
  t.is(listen({ TAPMESH_METRICS_PORT: '' }), undefined)
})

test('an invalid option is named', t => {
  const cases = [['NODE_NAME', ''], ['TAPMESH_SUBNET', '10.244.0.1/16'], ['TAPMESH_ENCRYPTED', 'yes'],
    ['TAPMESH_SUBNET', 'fd00::/64'], ['TAPMESH_SUBNET', '10.244.0.0/16,fd00::/112'], ['TAPMESH_METRICS_PORT', '65536'],
    ['TAPMESH_MANAGERS', '0'], ['TAPMESH_MANAGERS', '6'],
    ['TAPMESH_SETTINGS', '{'], ['TAPMESH_SETTINGS', 'plane: {workers: 0}'], ['TAPMESH_SETTINGS', 'paths: {run: /x}']]
  for (const [name, value] of cases) t.throws(() => configOf({ [name!]: value }), { message: new RegExp(`^${name}`) })
  t.throws(() => configOf({ NODE_IP: 'fd00::1' }), { message: /not an IPv4 address; set underlay.device/ })
})

test('a pod is alive unless it has a daemon that does not respond', async t => {
  const [clock, alive] = [new FakeClock(), join(temporary(t), 'alive')]
  const probes = new Probes({ alive, ready: '' })
  void probes.beat(clock, new AbortController().signal)
  await nextTurn()
  for (const responds of [true, false, null, false, true]) {
    probes.daemonResponds = responds === null ? null : async () => responds
    rmSync(alive, { force: true })
    clock.run(clock.nowMs() + HEARTBEAT_MS)
    await nextTurn()
    t.is(existsSync(alive), responds !== false)
  }
})

test('a damaged copy of the program is repaired, and an upgrade keeps only the previous one', async t => {
  const [source, host] = [temporary(t), temporary(t)]
  const copyOf = async (version: number) => {
    writeFileSync(join(source, 'main'), String(version))
    const copy = await copyProgram(source, host)
    utimesSync(copy, version, version)
    return copy
  }
  const first = await copyOf(1)
  writeFileSync(join(first, 'main'), '')
  mkdirSync(join(host, 'interrupted.partial'))
  t.is(await copyOf(1), first)
  t.is(readFileSync(join(first, 'main'), 'utf8'), '1')
  const copies = [join(host, 'interrupted.partial'), first, await copyOf(2), await copyOf(3)]
  t.deepEqual(copies.map(existsSync), [false, false, true, true])
})

test('a new pod takes over, and the old one resumes if it exits', async t => {
  const directory = temporary(t)
  const events: string[] = []
  const start = (name: string) => {
    const stop = new AbortController()
    const ended = takeTurns(directory, systemClock, stop.signal, async signal => {
      events.push(`+${name}`)
      await once(signal, 'abort')
      events.push(`-${name}`)
    })
    return () => (stop.abort(), ended)
  }
  const stopOld = start('old')
  await until(() => events.length >= 1, 'the old pod')
  const stopNew = start('new')
  await until(() => events.length >= 3, 'the new pod')
  await stopNew()
  await until(() => events.length >= 5, 'the old pod again')
  await stopOld()
  t.deepEqual(events, ['+old', '-old', '+new', '-new', '+old', '-old'])
})
