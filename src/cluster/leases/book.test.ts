import test from 'ava'
import { VNI_INGRESS } from '../networks/subnets.ts'
import { tombstoneKey } from '../services/removals.ts'
import { firstVersion } from '../services/versions.ts'
import { nodeOf, specOf, taskOf } from '../services/services.test-kit.ts'
import { makeBook } from './history.test-kit.ts'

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
