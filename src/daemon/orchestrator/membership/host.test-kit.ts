// A real membership on a real state directory, in a daemon that is only data. It opens no socket: what it would do on the
// network is listed in `calls`, and every call to another node fails.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { ExecutionContext } from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { createIdentity } from '../../../cluster/identity/files.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { parseConfig } from '../../common/config.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { putNode } from '../../store/records/records.test-kit.ts'
import { writeMarker } from '../../store/replica/history.ts'
import { Cluster } from './cluster.ts'
import type { ClusterLife } from './life.ts'
import { listingLog, memberOf } from './members.test-kit.ts'
import { manager } from './trust-parts.test-kit.ts'

export function hostOf(t: ExecutionContext, { address, nodeName: name } = manager.certificate) {
  const directory = mkdtempSync(`${tmpdir()}/tapmesh-member-`)
  const [clock, state, calls, members, clusters] = [new FakeClock(NOW_MS), memoryState(), [], [], []]
  const { log, logged } = listingLog()
  const note = (call: string) => (): void => void calls.push(call)
  const host = {
    ...withLoops({ clock, log }),
    state,
    version: '1',
    present: [],
    ended: null as AbortSignal | null,
    config: structuredClone(
      parseConfig(JSON.stringify({ node: { name }, underlay: { address }, paths: { state: directory } }), 'test'),
    ),
    plane: { underlay: { address, device: 'eth0', mtu: 1500 }, underlayFault: null,
      publisher: { publish: note('publish'), publishPrivatePeers: () => false },
      tunnel: { hearProbes() {}, sockets: { address, senders: [] }, datapath: { alive: () => Promise.reject() } } },
    changes: { run: async change => change(), runSurely: async () => {} },
    shared: { follow: note('networks'), release: note('release networks') },
    devices: async () => host.present,
    advertise: async () => async () => note('restore address')(),
    leavers: [async () => note('leavers')()],
    followers: (_, ended) => (host.ended = ended, []),
  }
  const isolate = (life: ClusterLife): void => {
    const { health, node, rpc } = life
    Object.assign(node, {
      members: () => members,
      async open(seeds, behindNat, beforeJoining) {
        calls.push(`open ${[...seeds.map(one => one.host), ...behindNat.map(one => one.local)]}`)
        node.step({ type: 'start' })
        await beforeJoining()
      },
      isAt: () => true,
      move: async to => note(`move ${to.host}`)(),
      moveIpv6: async value => void Object.defineProperty(node.transport, 'host6', { value, configurable: true }),
      leave: async (_, isHeard) => (note('goodbye')(), isHeard()),
      send: to => calls.push(`send ${to}`),
      ping: names => calls.push(`ping ${names}`),
    })
    node.transport.listenAlso = also => void (also !== null && calls.push(`listen ${also}`))
    Object.assign(health, { start: note('probe'), move: note('probe again') })
    for (const method of ['anyManager', 'member', 'node']) {
      rpc[method] = () => Promise.reject(new RpcError('unreachable', 'no network'))
    }
  }
  state.watch('link', () => state.link !== null && isolate(state.link as ClusterLife))
  t.teardown(async () => {
    for (const cluster of clusters) await cluster.stop()
    await state.disk.settled()
    rmSync(directory, { recursive: true })
  })
  /** Lets time pass, and then waits for the disk and the followers. */
  const pass = async (ms = 0): Promise<void> => {
    clock.advance(ms)
    for (let n = 0; n < 2; n += 1) await state.disk.settled().then(() => nextTurn())
  }
  return { calls, clock, directory, host, logged, members, pass, state,
    newCluster: (): Cluster => clusters[clusters.push(new Cluster(host as never)) - 1],
    /** Lists the node "n2" or so, and makes gossip reach it unless it is hidden. */
    addNode(id: string, fields = {}): void {
      putNode(state.link!.records, id, fields)
      members.push(memberOf(id, fields.hidden === true ? { state: 'dead' } : {}))
    } }
}

/** A node that has started with this identity, and has no peer yet. */
export async function startMember(t: ExecutionContext, identity: Identity = manager) {
  const parts = hostOf(t, identity.certificate)
  await createIdentity(parts.directory, identity)
  await writeMarker(parts.directory, identity.certificate.nodeId, 'alone')
  const cluster = parts.newCluster()
  await cluster.start()
  await parts.pass()
  const startCalls = parts.calls.splice(0)
  parts.logged.length = 0
  return { ...parts, cluster, startCalls, life: parts.state.link as ClusterLife }
}
