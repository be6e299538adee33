// A silent node: doctor blames a firewall only if the daemon runs and its packets do not arrive.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import test from 'ava'
import { sleep, systemClock } from '../../../base/clock.ts'
import { OWN_HOST } from '../../../base/own-address.test-kit.ts'
import { runFileInVirtualTime } from '../../../base/virtual-time.test-kit.ts'
import { DialFaults } from '../../../cluster/rpc/dial-faults.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { gossip } from './checks/gossip.ts'
import { nodes } from './checks/nodes.ts'
import { examineOther } from './doctor.ts'

runFileInVirtualTime()

const faults = new DialFaults({ host: '192.0.2.2', port: 7946 }, 1000)
const CALLS = {
  prompt: () => null,
  stopped: () => faults.stalled(),
  /** It happens to run during the first call. */
  starved: (call: number) => call === 0 ? null : faults.stalled(),
  exited: () => faults.ofConnection({ code: 'ECONNREFUSED' }),
  dropped: () => faults.late(),
  restarted: (call: number) => call === 0 ? faults.silent('b') : null,
  older: () => new RpcError('bad-request', 'it runs an older release'),
}
type Case = Readonly<{
  daemon: keyof typeof CALLS
  doubt?: 'silent' | 'deaf'
  isHeard?: true
  isLagging?: true
  isSelfLate?: true
  status?: () => string
  port?: number
}>

function partsOf({ daemon, doubt, isHeard, isLagging, isSelfLate, port = 7946, status = () => 'Ready' }: Case) {
  let calls = 0
  const node = () => ({ id: 'b', name: 'b', mesh: `${OWN_HOST}:${port}`, status: status() })
  const link = {
    lag: { totalMs: 0 },
    laggingPeers: isLagging ? ['b'] : [],
    ping() {},
    contact: () => ({ heardMs: isHeard ? systemClock.nowMs() : -Infinity }),
    rpc: { async node(_id, use) {
      await sleep(systemClock, 10)
      const error = CALLS[daemon](calls++)
      if (error !== null) throw error
      return use({ observe: async () => ({ checks: [] }) })
    } },
    records: { nodes: new Map([['b', { address: OWN_HOST, meshPort: port }]]), voters: new Map(),
      facts: { volumesOn: () => new Map(), nodes: new Map([...'abc'].map(id => [id, { level: 9 }])),
        onPartition: 'majority' } },
  }
  const cluster = {
    view: () => ({}),
    nodes: () => [{ id: 'a', name: 'a', self: true, status: 'Ready', mesh: '192.0.2.1:7946' }, node()],
    peers: () => [{ ...node(), state: 'alive', doubtful: doubt !== undefined, reason: doubt }],
    reconnection: {
      compare: async () => ({ keys: 'equal', peer: { nodeId: 'b', notBeforeMs: 0, notAfterMs: Infinity } }),
    },
  }
  const config = { node: { name: 'a' }, mesh: { port: 7946 }, paths: { pidFile: '/run/tapmesh.pid' } }
  return { node,
    parts: { clock: systemClock, cluster, config, state: { link },
      history: { lagShare: () => isSelfLate ? 0.8 : 0 } } as never }
}

const { signal } = new AbortController()

test('gossip counts as blocked only while both daemons run', async t => {
  const cases: [Case, boolean][] = [
    [{ daemon: 'prompt', doubt: 'silent' }, true],
    [{ daemon: 'dropped', doubt: 'silent' }, true],
    [{ daemon: 'exited', doubt: 'deaf' }, true],
    [{ daemon: 'exited', doubt: 'silent' }, false],
    [{ daemon: 'stopped', doubt: 'silent' }, false],
    [{ daemon: 'starved', doubt: 'deaf' }, false],
    [{ daemon: 'prompt', doubt: 'silent', isSelfLate: true }, false],
  ]
  for (const [one, isBlocked] of cases) {
    t.is(JSON.stringify(await gossip.run(partsOf(one).parts, signal)).includes('allow UDP'), isBlocked,
      JSON.stringify(one))
  }
})

test('a ready node that does not respond is a finding with its cause', async t => {
  const cases: [Case, RegExp | null][] = [
    [{ daemon: 'stopped' }, /^b: .* it is stopped, or short of CPU/],
    [{ daemon: 'stopped', isHeard: true, isLagging: true }, /^b: the daemon is overloaded/],
    [{ daemon: 'stopped', isHeard: true }, /^b: gossip arrives, but .* hang .* MTU/],
    [{ daemon: 'dropped', isHeard: true, isSelfLate: true }, /a, which called it, is overloaded/],
    [{ daemon: 'dropped', isHeard: true }, /^a → b: TCP port 7946 is blocked/],
    [{ daemon: 'exited', isHeard: true }, /^a → b: TCP port 7946 is blocked/],
    [{ daemon: 'dropped' }, /^b: \S+ has stopped responding/],
    [{ daemon: 'exited' }, /^b: the daemon is not running/],
    [{ daemon: 'exited', port: 7947 },
      /^b: nothing listens on TCP port 7947 .* has stopped, or its mesh.port has changed/],
    [{ daemon: 'exited', status: () => 'Restarting' }, null],
    [{ daemon: 'restarted' }, null],
    [{ daemon: 'older' }, null],
  ]
  for (const [one, expected] of cases) {
    const { node, parts } = partsOf(one)
    const { fault, finding } = await examineOther(parts, node() as never, signal)
    t.truthy(fault)
    if (expected === null) t.is(finding, undefined, one.daemon)
    else t.regex(`${finding?.node}: ${finding?.text} ${finding?.mend}`, expected)
  }
})

test('the gossip port of a down node counts as blocked only if its daemon keeps responding', async t => {
  const server = createServer(socket => socket.destroy()).listen(0, OWN_HOST)
  t.teardown(() => server.close())
  await once(server, 'listening')
  const run = async (one: Case): Promise<string> =>
    JSON.stringify(await nodes.run(
      partsOf({ port: (server.address() as AddressInfo).port, status: () => 'Down', ...one }).parts, signal,
    ))
  t.regex(await run({ daemon: 'prompt' }), /UDP port \d+ is blocked/)
  t.regex(await run({ daemon: 'starved' }), /short of CPU/)
  t.regex(await run({ daemon: 'prompt', isSelfLate: true }), /a, which called it, is overloaded/)
  t.regex(await run({ daemon: 'stopped', doubt: 'silent', status: () => 'Ready' }), /it is stopped/)
  t.regex(await run({ daemon: 'prompt' }), /no majority/)
  let looks = 0
  t.is(await run({ daemon: 'prompt', status: () => ++looks < 4 ? 'Down' : 'Ready' }), '[]', 'it is returning')
})
