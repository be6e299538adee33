// The TrustParts of a node whose gossip, tables and disk are only data. Nothing is sent.
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { makeCluster, makeMember, NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { signRow } from '../../../cluster/identity/signature.ts'
import { isSteppingDown } from '../../../cluster/identity/roles.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { Row } from '../../../cluster/tables/rows.ts'
import { putNode, recordsOf } from '../../store/records/records.test-kit.ts'
import { replicaIn } from '../../store/replica/replica.test-kit.ts'
import { listingLog, memberOf } from './members.test-kit.ts'
import { Revocations } from './revocations.ts'

export const manager = await makeCluster()
export const worker = await makeMember(manager)

export function signed(signer: Identity, write: Write, ms = NOW_MS): Row {
  const row = { ...write, stamp: { ms, counter: 0, node: signer.certificate.nodeId, epoch: 1 } }
  return { ...row, proof: signRow(signer, row) }
}

/** `calls` lists what it does to gossip and to its disk. */
export function trustPartsOf(current: Identity) {
  const { address: host, nodeId, nodeName: name, role } = current.certificate
  const [clock, closer, records, revocations] = [new FakeClock(NOW_MS), new AbortController(), recordsOf(),
    new Revocations()]
  const [calls, members, rows, written] = [[], [], new Map<string, Row>(), [] as Write[]]
  const { log, logged } = listingLog()
  putNode(records, nodeId, { name, role, address: host })
  const store = (row: Row): void => {
    rows.set(row.key, row)
    records.apply({ ...row, hidden: false, stamp: 1n, writer: row.stamp.node })
    if (row.key.startsWith('removed/')) revocations.follow(row.key, row.value)
  }
  const write = (writes: readonly Write[]): void => {
    written.push(...writes)
    for (const one of writes)
      store({ ...one, stamp: { ms: clock.wallMs(), counter: 0, node: nodeId, epoch: 1 }, proof: new Uint8Array() })
  }
  const node = {
    nameHolder: null,
    keys: null,
    transport: { isListening: true },
    write,
    tables: { hasLeft: false, confirmedMs: null, get: (_, key) => rows.get(key) ?? null, tableNames: () => ['cluster'],
      allRows: () => [...rows.values()].map(row => ({ row })) },
    members: () => members,
    meet: address => calls.push(`meet ${address.host}`),
    setKeys: keys => node.keys = keys,
    step(event) {
      calls.push(event.type)
      for (const { row } of event.rows ?? []) store(row)
    },
  }
  const nodesWhere = holds => (all = false) =>
    [...records.nodes].filter(([id, row]) => holds(id, row) && (all || !row.hidden)).map(([id]) => ({ id }))
  const address = { host, port: 7946 }
  const cluster = {
    node,
    records,
    write,
    address,
    localAddress: address,
    isManager: role === 'manager',
    replica: replicaIn(),
    rpc: {},
    health: { members: () => members },
    route: one => one,
    places: () => [],
    managers: nodesWhere((_, row) => row.role === 'manager'),
    steppingDown: nodesWhere(id => isSteppingDown(records.roleOf(id))),
    change: async plan => write(plan().writes),
    save: async () => {},
    checkDisk() {},
    publishRole: isCopying => calls.push(`publish ${isCopying}`),
    checkManager() {
      if (!cluster.isManager) throw new Error('only managers')
    },
  }
  const identity = {
    current,
    savingKeys: null,
    saveNewKeys: file => calls.push(`save ${file}`),
    update(change: Partial<Identity>, storeRows?: () => void) {
      identity.current = { ...identity.current, ...change }
      storeRows?.()
    },
  }
  /** Lists the node "n2" or so, and makes gossip reach it unless it is hidden. */
  const addNode = (id: string, fields = {}): void => {
    putNode(records, id, fields)
    if (fields.hidden !== true) members.push(memberOf(id))
  }
  return { cluster, identity, revocations, closing: closer.signal,
    host: withLoops({ clock, log, version: '1', config: { timers: { keyRotationGapSeconds: 30 } } }), addNode, calls,
    clock, closer, logged, members, node, records, store, written }
}
