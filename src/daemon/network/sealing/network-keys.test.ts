// How a worker fetches the keys of encrypted networks, from a manager that is a function.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { messageOf } from '../../../base/errors.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { PEER_PATIENCE_MS } from '../../../base/loop.ts'
import { makeCluster, makeMember, NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { deriveNetworkKey } from '../../../cluster/sealing/keys.ts'
import { SealingStore } from '../../../overlay/workers/sealing-store.ts'
import { Disk } from '../../store/disk.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, TABLE_NETWORK } from '../../store/records/shapes.ts'
import { NetworkKeys } from './network-keys.ts'

const manager = await makeCluster()
const identity = { ...await makeMember(manager), ring: manager.ring }

/** The manager refuses the networks in `refused`. */
function startWorker(t: ExecutionContext) {
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-network-keys-'))
  const [clock, records, refused] = [new FakeClock(NOW_MS), new ClusterRecords(), new Set<string>()]
  for (const [n, name] of ['one', 'two'].entries()) {
    const sealed = { name, subnet: `10.0.${n}.0/24`, gateway: `10.0.${n}.1`, vni: 4097 + n, mtu: null, labels: {},
      createdAt: '' }
    records.apply({ table: TABLE_NETWORK, key: name, hidden: false, stamp: 1n, writer: '',
      value: encodeRow({ sealed }) })
  }
  const call = async (_: string, { network }: { network: string }) => {
    if (refused.has(network)) throw new RpcError('not-entitled', 'refused')
    return { key: deriveNetworkKey(manager.authorityKey!, manager.ring, network, '') }
  }
  const parts = withLoops({ clock, config: { paths: { state } }, log: pino({ level: 'silent' }),
    state: { disk: new Disk(), unsaved: new Map(), networks: new Map() },
    plane: { publisher: { publishKeys() {} }, tunnel: { sockets: { senders: [0] } },
      datapath: { workers: 1, sealing: new SealingStore({ directory: null }) } } })
  const rpc = { anyManager: (ask: (line: unknown) => unknown) => ask({ call, peer: { nodeName: 'node1' } }) }
  const keys = new NetworkKeys(parts, { identity, records, rpc, nodeId: 'worker' }, true, async () => {})
  t.teardown(() => {
    keys.close()
    rmSync(state, { recursive: true })
  })
  return {
    refused,
    /** Returns the number of keys and the fault of each. */
    serve: (...ids: string[]) => [...keys.serve(new Set(ids)).values()].map(row => [row.keys.length, row.fault]),
    faults: () => parts.loops.faults().map(({ error, what }) => `${what}: ${messageOf(error)}`),
    async pass(ms: number): Promise<void> {
      for (let leftMs = ms; leftMs >= 0; leftMs -= 100) {
        await turn()
        if (leftMs > 0) clock.advance(100)
      }
    },
  }
}

test('a key that cannot be fetched is reported as failing work until it arrives', async t => {
  const { faults, pass, refused, serve } = startWorker(t)
  refused.add('one')
  serve('one')
  await pass(1000)
  t.deepEqual([serve('one'), faults()], [[[0, 'refused']], []])
  await pass(PEER_PATIENCE_MS)
  t.deepEqual(faults(), ['fetch the keys of encrypted networks: network "one": refused'])
  refused.clear()
  await pass(5000)
  t.deepEqual([serve('one'), faults()], [[[1, null]], []])
})

test('the retries of one key delay neither the first nor the second request for another', async t => {
  const { pass, refused, serve } = startWorker(t)
  refused.add('one').add('two')
  serve('one')
  await pass(20_000)
  serve('one', 'two')
  await pass(0)
  refused.delete('two')
  await pass(100)
  t.deepEqual(serve('one', 'two'), [[0, 'refused'], [1, null]])
})
