// Which program's commands a fix uses. native-tests/neighbors runs them.
import test from 'ava'
import { filteredOut, whatDrops } from './filters.ts'
import { type HostFilter, type Packet, traceOf } from './firewall.ts'
import { iptablesTable } from './firewall-iptables.ts'
import { nftTable } from './firewall-nft.ts'
import { fixFor } from './fixes.ts'
import { fromNodes, needsOf, type Passing } from './needs.ts'

const NOTHING: Passing = { uplinks: ['eth1'], wayOut: null, published: [], underlay: null }
const EGRESS = needsOf({ ...NOTHING, wayOut: '172.18.0.3' })
const TUNNEL: Packet = {
  input: 'eth1',
  output: '',
  protocol: 'udp',
  port: 4789,
  sourcePort: null,
  source: '192.0.2.2',
  destination: null,
  state: 'new',
}

function iptables(...lines: string[]): HostFilter[] {
  const table = iptablesTable([':INPUT DROP', ':FORWARD DROP', ':DOCKER-USER -', ...lines].join('\n'))
  return table.bases.map(base => ({ table, base, family: 4, syntax: 'iptables', name: 'iptables-nft' }))
}

function nft(table: string, hook: string, chains: Record<string, object[][]>, prio = 10): HostFilter[] {
  const rules = nftTable([
    { chain: { family: 'inet', table, name: 'base', type: 'filter', hook, prio, policy: 'accept' } },
    ...Object.entries(chains).flatMap(([chain, list]) => list.map(expr => ({ rule: { chain, expr } }))),
  ])
  return rules.bases.map(base => ({ table: rules, base, syntax: 'nft', name: `inet ${table}` }))
}

const helpOf = (...args: Parameters<typeof filteredOut>) => filteredOut(...args).flatMap(({ help }) => help)
const match = (left: object, right: unknown) => ({ match: { op: '==', left, right } })
const DROP = { drop: null }

const UFW = [
  ':ufw-not-local -', ':ufw-user-input -', ':ufw-user-forward -',
  '-A INPUT -j ufw-not-local', '-A INPUT -j ufw-user-input',
  '-A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN', '-A ufw-not-local -j DROP',
  '-A FORWARD -j DOCKER-USER', '-A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT',
  '-A FORWARD -j ufw-user-forward',
]

test('ufw gets its own commands, unless the packet is dropped before its rules', t => {
  t.deepEqual(helpOf(iptables(...UFW), EGRESS), ['ufw route prepend allow in on tmg+'])
  t.deepEqual(helpOf(iptables(...UFW, '-A DOCKER-USER -m conntrack --ctstate NEW -j DROP'), EGRESS),
    ['iptables-nft -I DOCKER-USER -i tmg+ -j ACCEPT'])
})

test('a lost tunnel packet is attributed to the policy of ufw, not to its check for local addresses', async t => {
  t.deepEqual(await whatDrops(iptables(...UFW), TUNNEL, fromNodes('eth1', 'udp', 4789, ['192.0.2.2'])), {
    rule: 'the policy of chain INPUT of iptables-nft',
    help: ['ufw prepend allow in on eth1 proto udp from 192.0.2.2 to any port 4789'],
  })
})

test("Docker's chain is not used after `iptables -F` has deleted the jump to it", t => {
  t.is(helpOf(iptables(), EGRESS)[0], 'iptables-nft -I FORWARD -i tmg+ -j ACCEPT')
})

test("the fix for Docker's policy is saved by firewalld or by systemd", t => {
  const filter = iptables('-A FORWARD -j DOCKER-USER')[1]!
  const blocked = {
    allowance: { what: '', input: 'tmg*' },
    family: 4,
    trace: traceOf(filter.table, filter.base, TUNNEL),
  } as const
  const commands = (hasFirewalld: boolean) => fixFor(filter, [blocked], { hasFirewalld, hasDockerUnit: true }).commands
  const [rule, file] = ['DOCKER-USER -i tmg+ -j ACCEPT', '/etc/systemd/system/docker.service.d/tapmesh.conf']
  t.deepEqual(commands(true),
    ['firewall-cmd --permanent --direct --add-rule ipv4 filter FORWARD 0 -i tmg+ -j ACCEPT', 'firewall-cmd --reload'])
  t.deepEqual(commands(false), [
    `iptables-nft -I ${rule}`,
    'mkdir -p /etc/systemd/system/docker.service.d',
    `echo '[Service]' >>${file}`,
    `echo 'ExecStartPost=-/bin/sh -c "iptables-nft -C ${rule} || iptables-nft -I ${rule}"' >>${file}`,
    'systemctl daemon-reload',
  ])
})

test('the rule for a node goes to the zone of firewalld that receives its packets', t => {
  const jump = (target: string) => ({ jump: { target } })
  const filters = nft('firewalld', 'input', {
    base: [
      [jump('filter_IN_policy_allow-host-ipv6')],
      [match({ meta: { key: 'iifname' } }, 'eth0'), jump('filter_IN_public')],
      [jump('filter_IN_internal')],
      [DROP],
    ],
  })
  const tunnels = { device: 'eth1', port: 4789, peers: [['fd00::2']] }
  t.deepEqual(helpOf(filters, needsOf({ ...NOTHING, family: 6, underlay: { tunnels, gossip: null } })), [
    "firewall-cmd --permanent --zone=internal --add-rich-rule='rule priority=-1 family=ipv6 source address=fd00::2 "
    + "port port=4789 protocol=udp accept'",
    'firewall-cmd --reload',
  ])
})

test('a reverse path filter drops the replies of published ports where they have their real source', t => {
  const help = (table: string, family: 4 | 6, hook: string, priority: number, flags = ['saddr', 'mark', 'iif']) =>
    helpOf(nft(table, hook, { base: [[match({ fib: { result: 'oif', flags } }, false), DROP]] }, priority),
      needsOf({ ...NOTHING, family, published: [{ protocol: 'tcp', published: 80 }] }))
  const plain = ['nft insert rule inet own base iifname tm-ingress accept']
  t.deepEqual(help('own', 4, 'prerouting', 10), plain)
  t.deepEqual(help('own', 6, 'prerouting', -300), plain)
  t.deepEqual(help('own', 4, 'prerouting', 10, ['daddr']), [])
  t.deepEqual(help('firewalld', 6, 'prerouting', 10), [])
  t.deepEqual(help('firewalld', 6, 'forward', 10),
    ["sed -i '/^IPv6_rpfilter=/s/-forward//' /etc/firewalld/firewalld.conf", 'firewall-cmd --reload'])
})
