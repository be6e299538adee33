// The agent's options, its probes, its files on the host, and its turns with other pods.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, utimesSync,
  writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { systemClock } from '../../base/clock.ts'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { checkSubnet, takenByAddress, takenByRoute } from '../../cluster/networks/subnets.ts'
import { parseConfig } from '../../daemon/common/config.ts'
import { setupFailure } from './agent.ts'
import { fakeKubernetes } from './api.test-kit.ts'
import { chooseGossipPort } from './gossip-port.ts'
import { readOptions, withGossipPort } from './options.ts'
import { installPlugins, removePlugins } from './plugins.ts'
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

test('the gateway subnet is routed only on demand, unless the settings override that', t => {
  for (const TAPMESH_SETTINGS of ['', 'egress: {mtu: 1400}', 'wayOut: {subnet: 172.29.0.0/16}'])
    t.like(configOf({ TAPMESH_SETTINGS }).egress, { enabled: true, onDemand: true })
  t.false(configOf({ TAPMESH_SETTINGS: 'wayOut: {enabled: false}' }).egress.enabled)
  t.false(configOf({ TAPMESH_SETTINGS: 'egress: {onDemand: false}' }).egress.onDemand)
})

test('a new cluster gossips on port 7947, and an existing one keeps its port', async t => {
  const { kubernetes, secret } = fakeKubernetes()
  const unreachable = { read: () => Promise.reject(new Error('no API server')) }
  const becomeMember = (state: string) => mkdirSync(join(state, 'identity'))
  const [first, upgraded, added] = [temporary(t), temporary(t), temporary(t)]
  t.is(await chooseGossipPort(first, undefined, kubernetes), 7947)
  becomeMember(first)
  t.is(await chooseGossipPort(first, undefined, unreachable), 7947)
  t.is(await chooseGossipPort(first, 7946, unreachable), 7946)
  t.is(await chooseGossipPort(first, undefined, unreachable), 7946, 'the last port stays')

  becomeMember(upgraded)
  t.is(await chooseGossipPort(upgraded, undefined, unreachable), 7946)
  secret.record = { id: '', token: '', members: [{ name: 'a', address: '[fd00::1]:7946' }] }
  t.is(await chooseGossipPort(added, undefined, kubernetes), 7946)

  const options = readOptions({ ...ENV, TAPMESH_SETTINGS: 'mesh: {listenAddress: eth1}' })
  t.is(options.gossipPort, undefined)
  t.like(parseConfig(withGossipPort(options.configText, 7947), 'test').mesh, { listenAddress: 'eth1', port: 7947 })
  t.is(readOptions({ ...ENV, TAPMESH_SETTINGS: 'mesh: {port: 7946}' }).gossipPort, 7946)
})

test('only the plugins that the host lacks are installed, updated and removed', async t => {
  const paths = { source: temporary(t), copies: temporary(t), bin: temporary(t) }
  const install = async (version: number) => {
    writeFileSync(join(paths.source, 'ld-test.so'), `#!/bin/sh\necho ${version} "\${3##*/}"\n`, { mode: 0o755 })
    await installPlugins(paths)
    return execFileSync(join(paths.bin, 'portmap'), { encoding: 'utf8' })
  }
  symlinkSync('/only/on/the/host', join(paths.bin, 'loopback'))
  t.deepEqual([await install(1), await install(2)], ['1 portmap\n', '2 portmap\n'])
  removePlugins(paths)
  t.deepEqual(readdirSync(paths.bin), ['loopback'])

  writeFileSync(join(paths.bin, 'portmap'), '#!/bin/sh\necho own\n', { mode: 0o755 })
  t.is(await install(3), 'own\n')
  removePlugins(paths)
  t.deepEqual(readdirSync(paths.bin).sort(), ['loopback', 'portmap'])
})

test('an overlap with the pod subnet names the leftover device, and no other', t => {
  const advice = taken => setupFailure(t.throws(() => checkSubnet('10.244.0.0/16', [taken])))
  t.regex(advice(takenByAddress('10.244.0.1/24', 'cni0')), /`ip link delete dev cni0` on this node, or reboot it; otherwise/)
  t.regex(advice(takenByRoute('10.244.1.0/24', 'flannel.1')), /`ip link delete dev flannel\.1`/)
  t.regex(advice(takenByAddress('10.244.0.5/24', 'eth0')), /of eth0; if a previous pod network left it, reboot .*CIDR/)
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
