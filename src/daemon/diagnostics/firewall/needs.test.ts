// How a blocking firewall is reported: the chain, what it drops, and the rule that fixes it.
import test from 'ava'
import { filteredOut } from './filters.ts'
import type { HostFilter } from './firewall.ts'
import { iptablesTable } from './firewall-iptables.ts'
import { needsOf, type Passing } from './needs.ts'

const NOTHING: Passing = { uplinks: ['eth0', 'eth1'], wayOut: null, published: [], underlay: null }

function filters(...rules: string[]): HostFilter[] {
  const table = iptablesTable(['*filter', ':INPUT DROP [0:0]', ':FORWARD DROP [0:0]', ...rules,
    'COMMIT'].join('\n'))
  return table.bases.map(base => ({ table, base, syntax: 'iptables', name: 'iptables' }))
}

const web = (published: number, protocol: 'tcp' | 'udp' = 'tcp') => ({ protocol, published })

test('a node that needs no traffic has no obstacles', t => {
  t.deepEqual(filteredOut(filters(), needsOf(NOTHING)), [])
})

test('ports that are closed are named, and no others', t => {
  const needs = needsOf({ ...NOTHING, published: [web(80), web(8080), web(8081), web(53, 'udp')] })
  const rules = ['-A INPUT -i tm-ingress -j ACCEPT', '-A FORWARD -i tm-ingress -j ACCEPT',
    '-A FORWARD -o tm-ingress -p tcp -m tcp --dport 80 -j ACCEPT']
  t.deepEqual(filteredOut(filters(...rules), needs), [{
    hinders: 'published ports',
    reason: 'chain FORWARD of iptables drops inbound traffic to 8080/tcp, 8081/tcp and inbound traffic to 53/udp',
    help: ['iptables -I FORWARD -o tm-ingress -p tcp -m multiport --dports 8080,8081 -j ACCEPT',
      'iptables -I FORWARD -o tm-ingress -p udp --dport 53 -j ACCEPT'],
  }])
})

test('more ports than a rule can name are let through together', t => {
  const published = Array.from({ length: 1000 }, (_, n) => web(30_000 + n))
  const first = filteredOut(filters(), needsOf({ ...NOTHING, published }))
    .find(({ reason }) => reason.startsWith('chain FORWARD'))
  t.is(first?.help[0], 'iptables -I FORWARD -o tm-ingress -j ACCEPT')
  t.true(first!.reason.length < 1000)
})

test('one open device is enough, as when only the internal network may connect', t => {
  const needs = needsOf({ ...NOTHING, wayOut: '172.18.0.3' })
  t.deepEqual(filteredOut(filters('-A FORWARD -i eth1 -j ACCEPT', '-A FORWARD -o eth1 -j ACCEPT'),
    needs), [])
})

test('the rules for the cluster ports admit only other nodes', t => {
  const tunnels = { device: 'eth1', port: 4789, peers: [['192.0.2.2'], ['192.0.2.3']] }
  const needs = needsOf({ ...NOTHING, underlay: { tunnels, gossip: { device: 'eth1', port: 7946, peers: [] } } })
  t.deepEqual(filteredOut(filters('-A INPUT -p tcp -m tcp --dport 7946 -j ACCEPT'), needs), [
    { hinders: 'tunnels', reason: 'chain INPUT of iptables drops traffic from other nodes to 4789/udp',
      help: ['iptables -I INPUT -i eth1 -s 192.0.2.2,192.0.2.3 -p udp --dport 4789 -j ACCEPT'] },
    { hinders: 'cluster', reason: 'chain INPUT of iptables drops traffic from other nodes to 7946/udp',
      help: ['iptables -I INPUT -i eth1 -s ADDRESS_OF_NEW_NODE -p udp --dport 7946 -j ACCEPT'] },
  ])
})

test('a node that joined after the rules were written is found, in both directions', t => {
  const tunnels = { device: 'eth1', port: 4789, peers: [['203.0.113.2', '192.0.2.2'], ['192.0.2.3']] }
  const rules = [':OUTPUT DROP [0:0]', '-A INPUT -s 192.0.2.2/32 -j ACCEPT', '-A OUTPUT -d 192.0.2.2/32 -j ACCEPT']
  const found = filteredOut(filters(...rules), needsOf({ ...NOTHING, underlay: { tunnels, gossip: null } }))
  t.deepEqual(found.flatMap(({ help }) => help), ['iptables -I INPUT -i eth1 -s 192.0.2.3 -p udp --dport 4789 -j ACCEPT',
    'iptables -I OUTPUT -d 192.0.2.3 -p udp --dport 4789 -j ACCEPT'])
})

test('a forward policy that drops pod traffic is reported, also with the rules of kube-proxy', t => {
  const needs = needsOf({ ...NOTHING, pod: '10.244.0.6' })
  const kubeProxy = [':KUBE-FORWARD - [0:0]', '-A FORWARD -j KUBE-FORWARD',
    '-A KUBE-FORWARD -m conntrack --ctstate INVALID -j DROP',
    '-A KUBE-FORWARD -m mark --mark 0x4000/0x4000 -j ACCEPT',
    '-A KUBE-FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT']
  const help = ['-i tmr+ -j ACCEPT', '-o tmr+ -j ACCEPT']
  for (const rules of [[], kubeProxy]) {
    t.deepEqual(filteredOut(filters(...rules), needs),
      [{ hinders: 'pods', reason: 'chain FORWARD of iptables drops traffic from pods and traffic to pods',
        help: help.map(rule => `iptables -I FORWARD ${rule}`) }])
    t.deepEqual(filteredOut(filters(...rules, ...help.map(rule => `-A FORWARD ${rule}`)), needs), [])
  }
  t.deepEqual(filteredOut(filters('-A FORWARD -s 10.244.0.0/16 -j ACCEPT'), needs), [])
})

test('a filter of one family blocks only that family', t => {
  const needs = [...needsOf({ ...NOTHING, wayOut: '172.18.0.3' }), ...needsOf({ ...NOTHING, family: 6, wayOut: 'fd00::3' })]
  const blocked = (family: 4 | 6 | undefined, ...rules: string[]) =>
    filteredOut(filters(...rules).map(filter => ({ ...filter, family })), needs).map(({ ipv6 }) => ipv6 ? 6 : 4)
  t.deepEqual([blocked(4), blocked(6), blocked(undefined)], [[4], [6], [4, 6]])
  t.deepEqual(blocked(undefined, '-A FORWARD -s fd00::/64 -j ACCEPT', '-A FORWARD -d fd00::/64 -j ACCEPT'), [4])
})
