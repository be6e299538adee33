// Creating networks: reserved names, and changes of the cluster while the host's routes are being read.
import test from 'ava'
import { pino } from 'pino'
import { ConflictError } from '../../../base/errors.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, networkIdOf, TABLE_NETWORK } from '../../store/records/shapes.ts'
import { Networks } from './networks.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { SharedNetworks } from './shared-networks.ts'
import { directWrites } from '../../store/records/link.test-kit.ts'

const SPEC = { labels: {}, attachable: true, internal: false }
const ROW = { subnet: '10.0.1.0/24', gateway: '10.0.1.1', vni: 4097, mtu: null, labels: {}, createdAt: '' }

/** A manager on a host without routes. `arrive` is a row of another manager. */
function bench() {
  const records = new ClusterRecords()
  const written: Write[] = []
  const apply = (write: Write): void => {
    records.apply({ ...write, hidden: false, stamp: 1n, writer: '' })
    shared.follow(link)
  }
  const write = (writes: readonly Write[]): void => {
    written.push(...writes)
    writes.forEach(apply)
  }
  const link = { records, ...directWrites(write), identity: { cluster: { insecure: false } }, sealing: { view() {} },
    checkManager() {}, checkDisk() {} } as unknown as ClusterLink
  const parts = { state: memoryState({ link }), clock: new FakeClock(0), log: pino({ level: 'silent' }),
    config: { addresses: { restSeconds: 0 } },
    plane: { underlay: { mtu: 1500 }, hasIpv6Vteps: () => false, inUse: (network: unknown) => network } }
  const networks = new Networks(parts, { dump: async () => [] } as unknown as Rtnetlink, async () => {})
  const shared = new SharedNetworks(parts, networks)
  const arrive = (name: string, isEncrypted = false): void => apply({ table: TABLE_NETWORK, key: networkIdOf(name),
    value: encodeRow(isEncrypted ? { sealed: { ...ROW, name } } : { ...ROW, name }) })
  return { arrive, parts, networks, written }
}

test('a network that another manager creates meanwhile is not overwritten', async t => {
  const { arrive, networks, written } = bench()
  const creating = networks.create({ ...SPEC, name: 'private' })
  arrive('private', true)
  await t.throwsAsync(creating, { instanceOf: ConflictError, message: 'network with name "private" already exists' })
  t.deepEqual(written, [])
})

test('the subnet and VNI of a network that arrives meanwhile are not used again', async t => {
  const { arrive, networks } = bench()
  const creating = networks.create({ ...SPEC, name: 'mine' })
  arrive('theirs')
  t.like(await creating, { subnet: '10.0.2.0/24', vni: 4098 })
})

test('an encrypted network does not become a local, unencrypted one when the node leaves meanwhile', async t => {
  const { parts, networks } = bench()
  const creating = networks.create({ ...SPEC, name: 'private', encrypted: true })
  parts.state.set({ link: null })
  await t.throwsAsync(creating, { message: /encrypted networks require a cluster/ })
  t.deepEqual(parts.state.networks.list(), [])
})

test('the first published port does not overwrite an encrypted ingress network that arrives meanwhile', async t => {
  const { arrive, networks, written } = bench()
  const making = networks.makeIngress()
  arrive('ingress', true)
  await making
  t.deepEqual(written, [])
})

test('two first published ports create the ingress network once', async t => {
  const { networks, written } = bench()
  await Promise.all([networks.makeIngress(), networks.makeIngress()])
  t.deepEqual(written.map(({ key }) => key), [networkIdOf('ingress')])
})

for (const name of ['host', 'bridge', 'none']) {
  test(`the name "${name}" is reserved, but a network that has it keeps working`, async t => {
    const { arrive, networks } = bench()
    await t.throwsAsync(networks.create({ ...SPEC, name }), { instanceOf: ConflictError,
      message: new RegExp(`^the network name "${name}" is reserved: .*; choose another name$`) })
    arrive(name)
    t.like(networks.view(networks.find(name)), { name, subnet: ROW.subnet })
    await t.throwsAsync(networks.create({ ...SPEC, name }), { message: `network with name "${name}" already exists` })
    await networks.remove(name)
    t.deepEqual(networks.list(), [])
  })
}

test('a network name that differs from another only in case is refused, but existing pairs keep working', async t => {
  const { arrive, networks } = bench()
  arrive('back')
  await t.throwsAsync(networks.create({ ...SPEC, name: 'BACK' }),
    { instanceOf: ConflictError, message: /^network "back" already exists, and DNS cannot distinguish "BACK" from it/ })
  arrive('Back')
  t.deepEqual(['back', 'Back'].map(name => networks.find(name).name), ['back', 'Back'])
})
