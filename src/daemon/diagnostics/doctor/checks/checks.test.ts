// The findings of checks for given facts: none for a healthy state, and a fix for each problem.
import test from 'ava'
import type { ServiceTaskView, ServiceView } from '../../../orchestrator/services/views.ts'
import type { StatusView } from '../../status/views.ts'
import type { Problem } from '../check.ts'
import { findingText, withSeverity } from '../findings.ts'
import { growthOf, type Sample, strayedOf } from '../history.ts'
import { lossesOf } from './buffers.ts'
import { endingSoon } from './certificate.ts'
import { wrongClocks } from './clocks.ts'
import { sourceProblem } from './gossip.ts'
import { leftoverWords } from './leftovers.ts'
import { silentServers } from './names.ts'
import { downWords } from './nodes.ts'
import { stopText } from './ports.ts'
import { failureProblems } from './rules.ts'
import { serviceProblems } from './services.ts'
import { complaints } from './status.ts'
import { olderNodes } from './versions.ts'

const NOW = Date.parse('2026-12-24T18:00:00Z')
const at = (secondsAgo: number): string => new Date(NOW - secondsAgo * 1000).toISOString()

const clockRows: [what: string, aheadMs: number[], told: string[]][] = [
  ['all agree', [0, 900, -700], []],
  ['one is ahead', [0, 62_000, 300],
    ['b: the clock is 62 s ahead of most other nodes: certificates and state updates may be rejected']],
  ['our own is wrong', [0, -62_000, -61_500],
    ['a: the clock is 62 s ahead of most other nodes: certificates and state updates may be rejected']],
  ['of two nobody knows', [0, -30_000],
    ['b: the clock is 30 s behind a: certificates and state updates may be rejected']],
]
for (const [what, aheadMs, told] of clockRows) {
  test(`clocks: ${what}`, t => {
    const all = aheadMs.map((ms, n) => ({ node: 'abc'[n]!, aheadMs: ms }))
    t.deepEqual(wrongClocks(all).map(({ node, text }) => `${node}: ${text}`), told)
  })
}

const sample = (atMs: number, drops: Record<string, number>, frames: number, workerMs: number): Sample => ({ atMs, drops,
  counters: { 'frames.underlay_in': frames, 'frames.tap_in': frames }, strayed: 3, workersMs: new Map([['48', workerMs]]) })

test('losses count when they grow and are large enough to do harm', t => {
  const before = sample(0, { underlay_receive_full: 5000 }, 0, 100)
  const plane = { workers: 1 }
  t.deepEqual(lossesOf(growthOf(before, sample(10_000, { underlay_receive_full: 5000 }, 9, 200)), plane), [])
  t.deepEqual(lossesOf(growthOf(before, sample(10_000, { underlay_receive_full: 5009 }, 10_000, 9000)), plane), [])
  t.deepEqual(lossesOf(growthOf(before, sample(10_000, { underlay_receive_full: 6204 }, 100_000, 9900)), plane), [{
    text: 'the kernel dropped 1204 datagrams from other nodes in 10 s because the packet worker (98% CPU) fell behind',
    mend: 'set plane: {workers: 2} in the configuration file, then run: systemctl restart tapmesh' }])
  const [busy] = lossesOf(growthOf(before, sample(10_000, { tap_queue_full: 500 }, 1000, 2000)), plane)
  t.regex(busy!.mend, /reduce the load/, 'one more worker would have no processor either')
})

test('rp_filter drops are read from netstat', t => {
  t.is(strayedOf('TcpExt: A IPReversePathFilter B\nTcpExt: 1 12 3\nIpExt: X\nIpExt: 4\n'), 12)
  t.is(strayedOf(''), 0)
})

test('certificates, releases', t => {
  t.deepEqual(endingSoon(at(-30 * 86_400), NOW, 7946), [])
  t.regex(endingSoon(at(-10 * 86_400 - 60), NOW, 7946)[0]!.text, /expires in 10 days/)
  t.regex(endingSoon(at(60), NOW, 7946)[0]!.text, /expired on 2026-12-24/)
  const node = (name: string, version: string, status: 'Ready' | 'Down' = 'Ready') => ({ name, status, version })
  t.deepEqual(olderNodes([node('a', '0.9.0'), node('b', '0.10.0'), node('c', '0.1.0', 'Down')]).map(one => one.node), ['a'])
  t.deepEqual(olderNodes([node('a', '0.1.0'), node('b', '0.1.0')]), [])
  t.deepEqual(olderNodes([node('a', '0.2.0-dev'), node('b', '0.1.0')]).map(one => one.node), ['b'])
  t.deepEqual(olderNodes([node('a', '0.2.0-dev'), node('b', '0.2.0')]).map(one => one.node), ['a'])
})

test('down nodes, port holders, missing rules and leftovers', t => {
  const place = { address: '192.168.56.13', mesh: '192.168.56.13:7946', name: 'node3', ownPort: 7946,
    self: '192.168.56.11' }
  t.regex(downWords('daemon', place, '').mend, /^allow UDP port 7946 between 192.168.56.13 and 192.168.56.11$/)
  t.regex(downWords('refused', place, '').mend, /^systemctl start tapmesh/)
  t.regex(downWords('refused', { ...place, ownPort: 7947 }, '').text, /port 7946 .* or its mesh.port has changed$/)
  t.regex(downWords('silent', place, 'tapmesh node rm node3').mend, /^if the host and its daemon are running, allow TCP and UDP port 7946 [^]*node rm node3$/)
  t.is(stopText('nginx (pid 812), nginx (pid 813)'), 'kill 812 813   # or publish another port')
  const failed = (feature, family) => ({ feature, family, error: new Error('nft is not installed') })
  t.deepEqual(failureProblems([failed('egress', 4), failed('published ports', 4), failed('published ports', 4)])
    .map(({ text }) => text), ['published ports are unreachable or outdated: nft is not installed'])
  t.deepEqual(leftoverWords([{ kind: 'namespace', name: 'tm-a', pids: [12] }, { kind: 'namespace', name: 'tm-b', pids: [] }], 'node2')
    .map(({ mend }) => mend), ['kill 12 && tapmesh doctor --clean   # on node2', 'tapmesh doctor --clean   # on node2'])
})

const service = (changed: object = {}): ServiceView =>
  ({ name: 'web', running: 0, completed: 0, wanted: 2, update: null, updatedAt: at(600), ...changed } as ServiceView)
const task = (slot: string, changed: object): ServiceTaskView =>
  ({ slot, name: `web.${slot}`, desired: 'running', state: 'pending', error: '', stateAt: at(2), exitCode: null, ...changed } as ServiceTaskView)

const serviceRows: [what: string, service: ServiceView, tasks: ServiceTaskView[], told: RegExp | null][] = [
  ['all run', service({ running: 2 }), [], null],
  ['a job that is done', service({ completed: 2 }), [], null],
  ['it begins', service({ updatedAt: at(1) }), [task('1', { error: 'no address yet' }), task('2', { state: 'starting' })], null],
  ['it waits for long', service(), [task('1', { stateAt: at(99), error: 'no node has room' })],
    /^service web has 0\/2 .* web.1: no node has room$/],
  ['it waits after an old failure', service(), [task('1', { error: 'its node is down' }),
    task('1', { desired: 'shutdown', state: 'rejected', error: 'the data is missing' })], /web.1: its node is down$/],
  ['all fail alike', service(), [task('1', {}), task('1', { desired: 'shutdown', state: 'failed', exitCode: 127 }),
    task('2', { desired: 'shutdown', state: 'failed', exitCode: 127 })],
  /^service web has 0\/2 tasks running; web.1: exit code 127$/],
  ['it cannot start on its node', service(), [task('1', { state: 'rejected', error: 'EROFS', node: { name: 'node3' } })],
    /web.1: EROFS \(on node3\)$/],
  ['an update stands still', service({ running: 2, update: { state: 'paused', message: 'web.1 failed' } }), [],
    /is paused: web.1 failed$/],
]
for (const [what, view, tasks, told] of serviceRows) {
  test(`services: ${what}`, t => {
    const [found] = serviceProblems(view, tasks, NOW)
    if (told === null) t.is(found, undefined)
    else t.regex(found?.text ?? '', told)
  })
}

test('an update is stalled once no task has changed for longer than its own waits explain', t => {
  const texts = (second: object, delayMs = 0, state = 'updating'): string[] => serviceProblems(service({
    running: 2,
    update: { state, generation: 2, startedAt: at(500), message: 'update in progress' },
    spec: { update: { delayMs, monitorMs: 5000 }, task: { stopGraceMs: 10_000 } },
  }), [task('1', { state: 'running', generation: 1, stateAt: at(900) }),
    task('2', { state: 'running', generation: 2, stateAt: at(100), ...second })], NOW).map(({ text }) => text)
  t.deepEqual(texts({}),
    ['the update of service web has made no progress for 100 s, with 1 old task left: update in progress'])
  t.deepEqual(texts({ stateAt: at(70) }), [])
  t.deepEqual(texts({ state: 'starting' }), [])
  t.deepEqual(texts({}, 60_000), [])
  t.deepEqual(texts({}, 0, 'completed'), [])
})

test('a crash loop is the same finding whether or not its tasks run, and names no node but that of the crash', t => {
  const restarting = { tasks: 2, loops: 2, othersRunning: 0, failures: 3,
    last: { id: 'x', name: 'web.1', node: 'node3', error: 'task: non-zero exit (3)' } }
  const texts = (changed: object) => serviceProblems(service(changed), [task('1', { state: 'failed' })], NOW)
    .map(problem => findingText(withSeverity({ check: 'services', node: 'node1', ...problem })))
  for (const running of [0, 1, 2]) {
    t.deepEqual(texts({ running, restarting }), [
      'error: service web keeps restarting: web.1 failed at least 3 times in the last 10 minutes, and so did 1 other '
        + 'task; last error on node3: task: non-zero exit (3)\n'
        + '  tapmesh service logs --tail 20 web   # shows the output of the failed tasks'])
  }
  t.regex(texts({ restarting: { ...restarting, othersRunning: 1 } })[0]!, /^warning: service web keeps restarting/)
  t.deepEqual(texts({ running: 2, restarting: { ...restarting, loops: 0 } }), [])
})

test('a crash loop hides no other missing replica, and a paused update hides no crash loop', t => {
  const restarting = { tasks: 1, loops: 1, othersRunning: 0, failures: 3,
    last: { id: 'x', name: 'web.1', node: 'node3', error: 'task: non-zero exit (3)' } }
  const tasks = [task('1', { state: 'failed', exitCode: 3, error: 'task: non-zero exit (3)' }),
    task('2', { error: 'no suitable node', stateAt: at(60) })]
  const [loop, missing] = serviceProblems(service({ running: 0, restarting }), tasks, NOW)
  t.regex(loop!.text, /^service web keeps restarting: web\.1 /)
  t.is(missing?.text, 'service web has 0/2 tasks running; web.2: no suitable node')
  const paused = serviceProblems(service({ restarting, update: { state: 'paused', message: 'a task failed' } }), tasks, NOW)
  t.deepEqual(paused.map(({ text }) => text), ['the update of service web is paused: a task failed', loop!.text])
  t.regex(paused[0]!.mend, /^tapmesh service rollback web\n.*: tapmesh service update --force web$/)
})

test('a missing task points to the logs only if its process failed', t => {
  const advice = (changed: object) => serviceProblems(service(),
    [task('1', { desired: 'shutdown', state: 'failed', exitCode: 3, ...changed })], NOW)[0]!.mend
  t.regex(advice({}), /^tapmesh service logs .*\ntapmesh service ps web /)
  t.regex(advice({ state: 'rejected', exitCode: null }), /^tapmesh service ps web /)
})

test('a missing underlay address is not to be added to a placeholder interface', t => {
  const status = { obstacles: [], lastCluster: null, unsaved: [], wayOut: { state: 'open' },
    underlay: { device: 'lo', fault: 'no address' } } as unknown as StatusView
  t.regex(complaints(status)[0]!.mend, /^restore the address, or set underlay\.address in the configuration file/)
})

test('milder cases lower the severity to a warning', t => {
  const overrides = (...found: Problem[][]) => found.map(([problem]) => problem!.severity)
  const failed = [task('1', { desired: 'shutdown', state: 'failed', exitCode: 1 })]
  const status = { obstacles: [], lastCluster: null, unsaved: [], underlay: { fault: null }, wayOut: { state: 'open' } }
  const complaintsOf = (changed: object) => complaints({ ...status, ...changed } as unknown as StatusView)
  for (const pair of [
    overrides(endingSoon(at(-86_400), NOW, 7946), endingSoon(at(60), NOW, 7946)),
    overrides(serviceProblems(service({ running: 1 }), failed, NOW), serviceProblems(service(), failed, NOW)),
    overrides(silentServers(['192.0.2.1'], 2), silentServers(['192.0.2.1'], 1)),
    overrides(complaintsOf({ faults: 1 }), complaintsOf({ underlay: { fault: 'no address' } })),
  ]) t.deepEqual(pair, ['warning', undefined])
})

test('each problem in the status is found once', t => {
  const status = { obstacles: [], lastCluster: null, unsaved: [], underlay: { device: 'eth1', fault: null },
    wayOut: { state: 'open', reason: null } } as unknown as StatusView
  t.deepEqual(complaints(status), [])
  const wayOut = { ...status.wayOut, state: 'closed', reason: 'chain FORWARD drops it' } as const
  t.regex(complaints({ ...status, wayOut })[0]!.text, /cannot reach external networks: chain FORWARD/)
  t.deepEqual(complaints({ ...status, wayOut, obstacles: [{ hinders: 'way out', reason: wayOut.reason, help: [] }] }), [])
  t.regex(complaints({ ...status, faults: 2 })[0]!.mend, /^tapmesh fault rm --all/)
  t.is(complaints({ ...status, underlay: { ...status.underlay, fault: 'eth1 has none' },
    unsaved: [{ path: '/var/lib/tapmesh/state.db', error: 'disk full', since: at(9) }] }).length, 2)
})

test('gossip from another port or address is reported, but not from the local address', t => {
  const peer = { name: 'b', state: 'alive', mesh: '203.0.113.2:7946', localMesh: '10.1.0.2:7946' } as const
  const from = (source?: string) => sourceProblem({ ...peer, source }, 'a')
  t.deepEqual([from(), from(peer.mesh), from(peer.localMesh)], [null, null, null])
  t.like(from('203.0.113.2:40000'), { node: 'b → a', text: 'gossip arrives from 203.0.113.2:40000 instead of the '
    + 'advertised 203.0.113.2:7946: NAT between the nodes changes ports' })
  t.regex(from('203.0.113.9:7946')!.mend,
    /translate b to 203.0.113.2 only[^]*set mesh.advertiseAddress to 203.0.113.9 /)
  t.notRegex(from('203.0.113.9:7946')!.mend, /leave/)
})
