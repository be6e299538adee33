import test from 'ava'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { lostAddressWarnings } from './client-addresses.ts'

const NETWORKS = new Map([['plain', {}], ['dual', { subnet6: 'fd00::/64' }]])
const PORT = { protocol: 'tcp', mode: 'ingress', source: 'node', family: 'both', published: 8080, target: 80 }

const serviceWith = (port: object, network = 'plain') =>
  specOf('web', 1, { networks: [{ id: network, aliases: [] }] }, { ports: [{ ...PORT, ...port }] })
const stepOf = (port: object, network?: string): string | undefined =>
  /to see their own, (.*), or publish/.exec(lostAddressWarnings(serviceWith(port, network), undefined, NETWORKS).join())
    ?.[1]

test('a port that promises the address of its clients reports when IPv6 clients lose it', t => {
  t.is(stepOf({ source: 'preserve' }), 'attach the service to an --ipv6 network')
  t.is(stepOf({ mode: 'host' }, 'dual'), 'add source=preserve')
  t.is(stepOf({ mode: 'host' }), 'add source=preserve and attach the service to an --ipv6 network')
})

test('a port that keeps its promise, or makes none, is not reported', t => {
  t.is(stepOf({ source: 'preserve' }, 'dual'), undefined)
  t.is(stepOf({ source: 'preserve', family: 'ipv4' }), undefined)
  t.is(stepOf({ mode: 'host', hostIp: '192.0.2.1' }), undefined)
  t.is(stepOf({}), undefined)
})

test('an update reports only what it changes', t => {
  const [before, after] = [serviceWith({ source: 'preserve' }, 'dual'), serviceWith({ source: 'preserve' })]
  t.deepEqual(lostAddressWarnings(after, after, NETWORKS), [])
  t.deepEqual(lostAddressWarnings(after, before, NETWORKS), [
    'IPv6 clients of published port 8080/tcp appear to service web as '
    + "the node's ingress address; to see their own, attach the service to an --ipv6 network, or publish with family=ipv4 "
    + 'to refuse them',
  ])
})
