// Which address requests a manager grants. The requests are rows, so no check of the requesting node is involved.
import test from 'ava'
import { VNI_INGRESS } from '../networks/subnets.ts'
import { firstVersion } from '../services/versions.ts'
import { nodeOf, specOf } from '../services/services.test-kit.ts'
import { makeBook } from './history.test-kit.ts'

const CLOSED = { name: 'closed', subnet: '10.0.1.0/24', gateway: '10.0.1.1', vni: 4097, attachable: false }
const LEASE = { address: '10.0.1.9', turn: 1, apart: false, freed: false, stamp: 1n, writer: 'm' }

/** The manager "m" and the worker "w" each request an address. */
function cluster(network: object = {}, wanted: string | null = null) {
  const made = makeBook()
  made.facts.nodes.set('m', nodeOf('m', { role: 'manager' }))
  made.facts.nodes.set('w', nodeOf('w', { role: 'worker' }))
  made.networks.set('net', { ...CLOSED, ...network })
  made.requests.set('m/r', { network: 'net', wanted: null, stamp: 1n, hidden: false })
  made.requests.set('w/r', { network: 'net', wanted, stamp: 1n, hidden: false })
  return { ...made, granted: () => made.book.step('m', 0, 1000).writes.map(({ key }) => key) }
}

test('a worker gets no address in a non-attachable network, and the reason is known', t => {
  const { book, granted } = cluster()
  t.deepEqual(granted(), ['net/ask/m/r'])
  t.regex(book.lacksOf('net', 0).get('net/ask/w/r')!, /^network "closed" is not attachable.*--attachable or --expose$/)
})

test('a worker gets no address by naming one that its endpoint already uses, or that it once had', t => {
  const named = cluster({}, LEASE.address)
  named.endpoints.set('w/1', { network: 'net', address: LEASE.address, stamp: 1n })
  t.deepEqual(named.granted(), ['net/ask/m/r'])
  const freed = cluster()
  freed.leases.set('net/ask/w/r', { ...LEASE, key: 'net/ask/w/r', freed: true })
  t.deepEqual(freed.granted(), ['net/ask/m/r'])
})

test('a node without a node row is not taken for a manager', t => {
  const { facts, granted } = cluster()
  facts.nodes.delete('w')
  t.deepEqual(granted(), ['net/ask/m/r'])
})

for (const option of ['attachable', 'expose']) {
  test(`a worker gets an address in a network with "${option}"`, t => {
    t.deepEqual(cluster({ [option]: true }).granted(), ['net/ask/m/r', 'net/ask/w/r'])
  })
}

test('services and the ingress endpoints of workers still get addresses', t => {
  const { facts, granted } = cluster({ vni: VNI_INGRESS })
  facts.rows.set('web', firstVersion(specOf('web', 1, { networks: [{ id: 'net', aliases: [] }] }), 1))
  t.deepEqual(granted().sort(), ['net/ask/m/r', 'net/node/m', 'net/node/w', 'net/slot/web/1', 'net/vip/web'])
})

test('a refused request is granted after a promotion', t => {
  const { book, facts, granted } = cluster()
  granted()
  facts.nodes.set('w', nodeOf('w', { role: 'manager' }))
  t.true(book.step(book.allocatorOf('net')!, 0, 1000).writes.some(({ key }) => key === 'net/ask/w/r'))
})

test('a worker keeps an address that it already holds', t => {
  const { book, leases } = cluster()
  leases.set('net/ask/w/r', { ...LEASE, key: 'net/ask/w/r' })
  for (const nowMs of [0, 60_000]) t.false(book.step('m', nowMs, 1000).writes.some(({ key }) => key === 'net/ask/w/r'))
  t.is(book.lacksOf('net', 0).size, 0)
})
