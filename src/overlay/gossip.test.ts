// Two nodes with real sockets on loopback.
import test from 'ava'
import { pino } from 'pino'
import { systemClock } from '../base/clock.ts'
import { OWN_HOSTS, unusedPort } from '../base/own-address.test-kit.ts'
import { until } from '../base/until.test-kit.ts'
import { VALUE_OCTETS_MAX } from '../cluster/tables/rows.ts'
import { ClusterNode } from './gossip.ts'

const port = unusedPort()
const [FIRST, SECOND] = OWN_HOSTS.map(host => ({ host, port }))
const ignore = () => {}

async function start(t, name, address, epoch, more = {}) {
  const node = new ClusterNode({
    nodeId: name.repeat(25),
    name,
    address,
    label: '',
    keys: { primary: null, all: [] },
    isAddressAbsent: false,
    store: { epoch, restored: null, save: ignore, sync: async () => {} },
    clock: systemClock,
    log: pino({ level: 'silent' }),
    tables: [],
    check: () => null,
    prove: () => new Uint8Array(),
    onTls: ignore,
    onRows: ignore,
    onMembers: ignore,
    onRestarting: ignore,
    onRemoved: ignore,
    onEvent: ignore,
    ...more,
  })
  t.teardown(() => node.close())
  await node.open(address === FIRST ? [] : [FIRST])
  return node
}

test.serial('a node that restarts without its tables and with an earlier clock is heard again', async t => {
  const a = await start(t, 'a', FIRST, 2000)
  const earlier = await start(t, 'b', SECOND, 2000)
  await until(() => a.mesh.keepAlive.counters.beatsIn > 0 && a.tables.peers().some(({ isEqual }) => isEqual),
    'a has the keepalives and the rows of b')
  await earlier.close()
  const { beatsIn } = a.mesh.keepAlive.counters
  const b = await start(t, 'b', SECOND, 1000)
  await until(() => a.mesh.keepAlive.counters.beatsIn > beatsIn + 2 && b.epoch > 2000, 'a accepts the keepalives of b')
  await until(() => a.mesh.keepAliveOf('b')?.doubt === null && b.mesh.keepAliveOf('a')?.doubt === null,
    'neither doubts the other')
  t.true(b.epoch > 2000)
})

test.serial('a message goes to the handler of its tag, with its sender', async t => {
  const [a, b] = [await start(t, 'a', FIRST, 2000), await start(t, 'b', SECOND, 2000)]
  const heard = []
  a.onMessage(1, (from, bytes) => heard.push({ ...from, bytes: [...bytes] }))
  await until(() => a.members().length === 1 && b.members().length === 1, 'the nodes have met')
  b.send('a', Uint8Array.of(2, 7))
  b.send('a', Uint8Array.of(1, 8))
  await until(() => heard.length > 0, 'a has received a message')
  t.deepEqual(heard, [{ name: 'b', id: 'b'.repeat(25), bytes: [1, 8] }])
})

test.serial('a refused write in reaction to a row is logged, and does not fail what brought that row', async t => {
  const errors = []
  const rowOf = (key, bytes) => ({ table: 'notes', key, value: new Uint8Array(bytes) })
  const node = await start(t, 'a', FIRST, 2000, {
    tables: [{ name: 'notes', owned: false }],
    log: pino({ level: 'error' }, { write: line => errors.push(JSON.parse(line).err.message) }),
    onRows(changes) {
      if (!changes.some(({ key }) => key === 'cause')) return
      node.write([rowOf('refused', VALUE_OCTETS_MAX + 1)])
      node.write([rowOf('later', 1)])
    },
  })
  node.write([rowOf('cause', 1)])
  t.deepEqual(Array.from(node.tables.rows('notes'), ({ key }) => key).sort(), ['cause', 'later'])
  t.regex(errors.join(), /^value of refused .* is too large/)
  t.throws(() => node.write([rowOf('direct', VALUE_OCTETS_MAX + 1)]), { code: 'TM_LIMIT' })
})
