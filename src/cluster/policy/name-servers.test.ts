import test from 'ava'
import { deniedNameServers } from './name-servers.ts'
import type { PeerSelector, PolicyPort } from './spec.ts'

const [INSIDE, INSIDE6, OUTSIDE] = ['10.0.1.53', 'fd00:1::35', '192.0.2.53']
const ALL = [INSIDE, INSIDE6, OUTSIDE]

function denied(peers: PeerSelector[], ...ports: PolicyPort[]): string[] {
  const networks = [{ subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' }]
  return deniedNameServers([...ALL, '127.0.0.1', '::1'], 'udp', [{ peers, ports }], networks)
}

test('a rule must allow port 53 of the protocol', t => {
  t.deepEqual(denied([]), [])
  t.deepEqual(denied([], { protocol: 'udp', first: 1, last: 53 }), [])
  t.deepEqual(denied([], { protocol: 'tcp', first: 53, last: 53 }, { protocol: 'udp', first: 54, last: 99 }), ALL)
})

test('only a CIDR allows an outside server', t => {
  t.deepEqual(denied([{ cidr: '192.0.2.0/24' }]), [INSIDE, INSIDE6])
  t.deepEqual(denied([{ cidr: '192.0.2.0/24', except: ['192.0.2.53/32'] }]), ALL)
  t.deepEqual(denied([{ service: 'dns' }]), [OUTSIDE])
})

test('a server in a network of the task may be a VIP with any backend in it', t => {
  t.deepEqual(denied([{ cidr: '10.0.1.9/32' }]), [INSIDE6, OUTSIDE])
})
