import { mock } from 'node:test'
import test from 'ava'
import { makeRandom, pick } from '../../base/prng.ts'
import { VNI_INGRESS } from '../networks/subnets.ts'
import { tombstoneKey } from '../services/removals.ts'
import { firstVersion } from '../services/versions.ts'
import { nodeOf, specOf, taskOf } from '../services/services.test-kit.ts'
import { leaseStep } from './allocator.ts'
import { makeBook } from './history.test-kit.ts'
import { LeaseSpace } from './space.ts'

const NETWORK = { name: 'net', subnet: '10.0.0.0/16', gateway: '10.0.0.1', vni: 4097 }
const on = (...ids: string[]) => ({ networks: ids.map(id => ({ id, aliases: [] })) })

test('nodes of the ingress network come first, then by age services before their slots', t => {
  const { book, facts, networks, requests } = makeBook()
  facts.rows.set('young', firstVersion(specOf('young', 1, on('net'), { endpointMode: 'dnsrr' }), 30))
  facts.rows.set('old', firstVersion(specOf('old', 2, on('net', 'other')), 10))
  requests.set('n/r', { network: 'net', wanted: '10.0.1.9', stamp: 20n << 16n, hidden: false })
  facts.nodes.set('n', nodeOf('n'))
  networks.set('net', { ...NETWORK, vni: VNI_INGRESS })
  const { wants } = book.factsOf('net')
  t.deepEqual(wants.map(({ key }) => key),
    ['net/node/n', 'net/vip/old', 'net/slot/old/1', 'net/slot/old/2', 'net/ask/n/r', 'net/slot/young/1'])
  t.like(wants[4], { named: '10.0.1.9', node: 'n' })
  t.deepEqual(book.factsOf('other').wants.map(({ key }) => key),
    ['other/vip/old', 'other/slot/old/1', 'other/slot/old/2'])
})

test('a removed service wants its addresses until its tasks have ended', t => {
  const { book, facts } = makeBook()
  const row = firstVersion(specOf('web', 2, on('net')), 1)
  facts.rows.set('web', row)
  facts.tasks.set('n/t', taskOf('web.2@n'))
  facts.rows.set(tombstoneKey('web'), { ...row })
  facts.rows.delete('web')
  t.deepEqual(book.factsOf('net').wants.map(({ key }) => key), ['net/vip/web', 'net/slot/web/2'])
  facts.tasks.set('n/t', taskOf('web.2@n', 'shutdown'))
  t.deepEqual(book.factsOf('net').wants, [])
})

test('one more replica reads as many leases among 1,000 as among 10', t => {
  const readsWith = (replicas: number): number => {
    const { book, facts, leases, networks } = makeBook()
    let reads = 0
    const counting = { get: (row: object, name: string) => (reads += 1, Reflect.get(row, name)) }
    const scale = (to: number): void => {
      facts.rows.set('web', firstVersion(specOf('web', to, on('net')), 1))
      for (const { key, value } of book.step('n', 0, 1000).writes) {
        leases.set(key, new Proxy({ ...value!, key, stamp: 1n, writer: 'n' }, counting))
      }
      t.deepEqual(book.step('n', 0, 1000).writes, [])
      t.is(leases.size, to + 1)
    }
    facts.nodes.set('n', nodeOf('n'))
    networks.set('net', NETWORK)
    scale(replicas)
    reads = 0
    scale(replicas + 1)
    return reads
  }
  t.is(readsWith(1000), readsWith(10))
})

/** A network with five addresses. */
function smallNetwork() {
  const { book, endpoints, facts, leases, networks } = makeBook()
  facts.nodes.set('n', nodeOf('n'))
  networks.set('net', { ...NETWORK, subnet: '10.0.0.0/29' })
  const settle = (nowMs: number): void => {
    const { writes } = book.step('n', nowMs, 1000)
    for (const { key, value } of writes) {
      leases.put(key, value === null ? undefined : { ...value, key, stamp: BigInt(nowMs) << 16n, writer: 'n' })
    }
    if (writes.length > 0) settle(nowMs)
  }
  return { book, endpoints, rows: facts.rows, settle }
}

test('in a full subnet, a new service does not make the others try again', t => {
  const { rows, settle } = smallNetwork()
  rows.set('old', firstVersion(specOf('old', 100, on('net')), 1))
  settle(0)
  const { mock: gives } = mock.method(LeaseSpace.prototype, 'give')
  rows.set('new', firstVersion(specOf('new', 1, on('net')), 2))
  settle(1)
  t.is(gives.callCount(), 2, 'its virtual address and its slot')
  gives.restore()
})

test('in a subnet that is often full, no service waits for an address that a step from scratch would give', t => {
  const { book, endpoints, rows, settle } = smallNetwork()
  const random = makeRandom(1)
  for (let nowMs = 0; nowMs < 200_000; nowMs += pick(random, 800)) {
    const [name, dice] = [`s${pick(random, 4)}`, pick(random, 8)]
    if (dice < 2) rows.set(name, firstVersion(specOf(name, pick(random, 3), on('net')), 1))
    else if (dice === 2) rows.delete(name)
    else if (dice === 3) endpoints.set('n/e', { network: 'net', address: `10.0.0.${2 + pick(random, 5)}`, stamp: 1n })
    settle(nowMs)
    t.deepEqual(leaseStep(book.factsOf('net'), new Map(), nowMs, 1000).writes, [], `at ${nowMs} ms`)
  }
})
