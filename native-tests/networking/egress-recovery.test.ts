// Egress on hosts that hinder it: the cause is named, the daemon repairs what is missing, and it leaves nothing.
import { useLab } from '../harness/lab.ts'
import { ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { INET, isEchoed, isSilent, NODE } from './egress-lab.ts'

const lab = useLab({ nodes: 2, peers: 'none', timers: { reconcileSeconds: 1 },
  needs: { tools: ['ping', 'ip', 'nft', 'iptables-nft', 'iptables-legacy', 'mount', 'sysctl'] } })
const FORWARDING = 'sysctl -n net.ipv4.ip_forward net.ipv4.conf.eth0.forwarding '
  + 'net.ipv4.conf.eth1.forwarding'

const hostEnd = async (node: string, task: string) =>
  (await lab.task(node, task)).wayOut?.device ?? ''

/** Firewalls of each kind that let nothing pass from one device to another, and their end. */
const FIREWALLS: [name: RegExp, begin: string, end: string][] = [
  [/chain FORWARD of iptables-nft drops outbound traffic from tasks and return traffic to tasks/,
    'iptables-nft -P FORWARD DROP', 'nft delete table ip filter'],
  [/chain FORWARD of iptables-legacy drops/, 'iptables-legacy -P FORWARD DROP',
    'iptables-legacy -P FORWARD ACCEPT; iptables-legacy -F'],
  [/chain pass of nftables table inet own drops/, `nft 'table inet own { chain pass {
    type filter hook forward priority 0; policy drop; iifname "docker0" accept; }; }'`,
  'nft delete table inet own'],
]

lab.test('a blocking firewall is named, and the suggested fix works', async t => {
  await lab.createNetwork('mynet', lab.nodes)
  for (const node of lab.nodes) await lab.runTask(node, 'web', 'mynet', 'sleep', '1000')
  await lab.bareTask(NODE, 'other', 'mynet', { command: ['sleep', '1000'], capDrop: ['NET_ADMIN'] })
  const reasons: string[] = []
  for (const [name, begin, end] of FIREWALLS) {
    await lab.sh(NODE, begin)
    t.ok(await isSilent(lab, `${NODE}/web`, INET), begin)
    const { obstacles, wayOut } = await until(`it names ${name}`, async () => {
      const status = await lab.status(NODE)
      return status.wayOut.state === 'closed' && status
    })
    t.match(wayOut.reason, name)
    t.match(obstacles, [{ hinders: 'way out', reason: name }])
    const { help, reason } = obstacles[0]!
    reasons.push(reason)
    t.match(await lab.tapmesh(NODE, 'status'), `To fix:\n  ${help.join('\n  ')}\n`)
    await lab.sh(NODE, help.join(' && '))
    t.ok(await isEchoed(lab, `${NODE}/web`, INET), help.join(' && '))
    await until('it is open', async () => (await lab.status(NODE)).wayOut.state === 'open')
    await lab.sh(NODE, end)
  }
  const said = (await lab.log(NODE)).split('\n')
    .filter(line => line.includes('a host setting blocks traffic'))
  // The daemon may also log the state between two commands of the help, which has another reason.
  t.same(reasons.map(reason => said.filter(line => line.includes(reason)).length), [1, 1, 1], 'each is said once')
})

lab.test('a device of a router that may not pass on packets is named', async t => {
  await lab.sh(NODE, `sysctl -qw net.ipv4.ip_forward=1
    sysctl -qw net.ipv4.conf.eth0.forwarding=0`)
  const [found] = await until('it is named', async () => {
    const { obstacles } = await lab.status(NODE)
    return obstacles.length > 0 && obstacles
  })
  t.match(found, { hinders: 'way out', reason: /net\.ipv4\.conf\.eth0\.forwarding is 0/ })
  await lab.sh(NODE, found!.help.join(' && '))
  await untilReached(lab, `${NODE}/web`, INET)
  await lab.sh(NODE, 'sysctl -qw net.ipv4.ip_forward=0')
  await untilReached(lab, `${NODE}/web`, INET)
})

lab.test('it needs no daemon, and the next one recreates what is missing', async t => {
  const device = await hostEnd(NODE, 'web')
  await lab.bareTask(NODE, 'gone', 'mynet')
  await lab.client(NODE).removeTask('gone')
  await lab.daemon(NODE, 'kill')
  t.ok(await isEchoed(lab, `${NODE}/web`, INET), 'without a daemon')
  await lab.sh(NODE, `nft delete table ip tapmesh; ip link delete dev ${device}
    ip link delete dev tapmesh_gw; sysctl -qw net.ipv4.conf.eth0.forwarding=0`)
  t.ok(await isSilent(lab, `${NODE}/web`, INET))
  await lab.daemon(NODE, 'start')
  t.ok(await isEchoed(lab, `${NODE}/web`, INET))
  t.match(await lab.task(NODE, 'web'), { wayOut: { address: '172.18.0.3', device } })
  await lab.bareTask(NODE, 'later', 'mynet')
  t.equal((await lab.task(NODE, 'later')).wayOut?.address, '172.18.0.6', 'addresses go on')
  await lab.client(NODE).removeTask('later')
})

lab.test('a running daemon recreates it too', async () => {
  const device = await hostEnd(NODE, 'web')
  await lab.sh(NODE, `nft flush ruleset; ip link set dev ${device} name elsewhere
    sysctl -qw net.ipv4.conf.eth0.forwarding=0`)
  await lab.out(NODE, 'ip', '-n', 'tm-other', 'route', 'delete', 'default')
  for (const task of ['web', 'other']) await untilReached(lab, `${NODE}/${task}`, INET)
  await until('the device has its name again', async () =>
    (await lab.run(NODE, 'ip', 'link', 'show', 'dev', device)).code === 0)
})

lab.test('without nft that is reported once, and everything else works; it starts with nft', async t => {
  await lab.client('node2').removeTask('web', true)
  await lab.daemon('node2', 'stop')
  await lab.sh('node2', `ip address add 172.18.7.1/24 dev eth1
    mount --bind /dev/null /usr/sbin/nft`)
  await lab.daemon('node2', 'start')
  const reason = /nft is not installed, .*; run `apt install nftables`/
  await until('it says so', async () =>
    reason.test((await lab.status('node2')).wayOut.reason ?? ''))
  for (const name of ['one', 'two']) await lab.bareTask('node2', name, 'mynet')
  const { endpoints: [endpoint], wayOut } = await lab.task('node2', 'two')
  t.ok(await isEchoed(lab, 'node2/one', endpoint!.address), 'tasks reach each other')
  t.match(wayOut, { address: '172.19.0.4' }, 'beside what the host has')
  t.match((await ping(lab, 'node2/one', INET)).text, 'Network is unreachable')
  t.match(await lab.tapmesh('node2', 'status'), /^Egress +closed: nft is not installed/m)
  const said = (await lab.log('node2')).split('\n').filter(line => reason.test(line))
  t.same(said.map(line => JSON.parse(line).feature).sort(), ['cluster ports', 'egress', 'forwarding'])
  await lab.sh('node2', 'umount -l /usr/sbin/nft')
  await untilReached(lab, 'node2/one', INET)
  await until('it is open', async () => (await lab.status('node2')).wayOut.state === 'open')
  t.equal((await lab.status('node2')).wayOut.reason, null)
})

lab.test('a device with forwarding disabled is reported', async t => {
  await lab.daemon('node2', 'stop')
  const knob = '/proc/sys/net/ipv4/conf/eth1/forwarding'
  await lab.sh('node2', `echo 0 >/run/zero; mount --bind /run/zero ${knob}
    mount -o remount,bind,ro ${knob}`)
  await lab.daemon('node2', 'start')
  await until('it says so', async () => (await lab.status('node2')).wayOut.state === 'closed')
  t.match((await lab.status('node2')).wayOut.reason, /eth1\/forwarding\): EROFS/)
  t.match(await lab.out('node2', 'ls', '/run/netns'), 'tm-one')
  await lab.sh('node2', `umount -l ${knob}`)
})

lab.test('a setting turns it off', async t => {
  for (const task of ['one', 'two']) await lab.client('node2').removeTask(task)
  await lab.sh('node2', 'echo "wayOut: {enabled: false}" >>/etc/tapmesh/tapmesh.yaml')
  await lab.daemon('node2', 'restart')
  await lab.bareTask('node2', 'plain', 'mynet')
  t.equal((await lab.task('node2', 'plain')).wayOut, null)
  t.match((await lab.status('node2')).wayOut, { state: 'off', tasks: 0 })
  t.notMatch(await lab.tapmesh('node2', 'network', 'ls'), 'tapmesh_gwbridge')
  await lab.client('node2').removeTask('plain')
})

lab.test('nothing is left of a task, and nothing at all when the daemon has ended', async t => {
  const devices = async (node: string) =>
    (await lab.out(node, 'ls', '/sys/class/net')).trim().split('\n').filter(name => name !== 'tm-gso')
  const follows = async () => /masquerade|ct state/.test(
    await lab.out(NODE, 'nft', 'list', 'table', 'ip', 'tapmesh'))
  t.ok(await follows())
  for (const task of ['web', 'other']) await lab.client(NODE).removeTask(task, true)
  await until('connections of the host are not followed', async () => !await follows())
  t.same(await devices(NODE), ['eth0', 'eth1', 'lo', 'tapmesh_gw'])
  t.same((await lab.client(NODE).networks()).find(({ driver }) => driver === 'bridge')!.endpoints, [])
  for (const node of lab.nodes) {
    await lab.daemon(node, 'stop')
    t.same(await devices(node), ['eth0', 'eth1', 'lo'], node)
    t.equal(await lab.out(node, 'nft', 'list', 'ruleset'), '', node)
    t.equal(await lab.sh(node, FORWARDING), '0\n0\n0\n', node)
    t.notMatch(await lab.out(node, 'ip', 'route'), '172.19.', node)
  }
})
