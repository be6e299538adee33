// Published ports against a firewall and a daemon that is killed or stopped; and what is left on the host afterwards.
// It removes the ingress network, so it must be the last file of its lab.
// job: dns-and-ingress 5
import { ConflictError } from '../../src/api/client.ts'
import { rowsOf } from '../harness/cluster.ts'
import { undeploy } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { untilSteered } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { addressOf, HOLDER, publish, WEB } from './ingress-lab.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { reconcileSeconds: 3 },
  needs: { rawSocket: true, tools: ['curl', 'perl', 'ip', 'ss', 'nft', 'iptables-nft', 'mount'] } })

/** @returns the first response on the node's port 8080 */
const untilAnswered = (node: string): Promise<string> => until(`${node} answers`, async () => {
  const { code, stdout } = await lab.run('client', 'curl', '-s', '--max-time', '5', `http://${addressOf(node)}:8080/`)
  return code === 0 && stdout
})

lab.test('a firewall that blocks published ports, or other nodes, is named', async t => {
  await publish(lab, WEB)
  const obstaclesFor = (what: string) => until(`what hinders ${what}`, async () => {
    const found = (await lab.status('node2')).obstacles.filter(({ hinders }) => hinders === what)
    return found.length > 0 && found
  })
  const ask = (seconds: number) =>
    lab.run('client', 'curl', '-s', '--max-time', String(seconds), `http://${addressOf('node2')}:8080/`)
  await lab.sh('node2', 'iptables-nft -P FORWARD DROP')
  t.equal((await ask(1)).code, 28, 'it does not answer')
  const [found] = await obstaclesFor('published ports')
  t.match(found, { reason: /chain FORWARD of iptables-nft drops inbound traffic to 8080\/tcp and replies to/,
    help: ['iptables-nft -I FORWARD -o tm-ingress -p tcp --dport 8080 -j ACCEPT',
      'iptables-nft -I FORWARD -i tm-ingress -j ACCEPT'] })
  await lab.sh('node2', found!.help.join(' && '))
  t.equal((await ask(60)).code, 0)
  await until('published ports are not hindered', async () =>
    (await lab.status('node2')).obstacles.every(({ hinders }) => hinders !== 'published ports'))
  // Only replies from the others come in, as with ufw.
  await lab.sh('node2', `iptables-nft -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
    iptables-nft -A INPUT -i lo -j ACCEPT; iptables-nft -P INPUT DROP`)
  t.match(await obstaclesFor('tunnels'), [{ reason: /INPUT .* traffic from other nodes to 4789\/udp/ }])
  const all = await obstaclesFor('cluster')
  t.match(all, [{ reason: /7946\/udp and traffic from other nodes to 7946\/tcp/ }])
  await lab.sh('node2', 'nft delete table ip filter')
  await until('nothing is in the way', async () =>
    (await lab.status('node2')).obstacles.length === 0)
})

/** The index changes if the device is created again. */
const steeringOn = (node: string): Promise<string> => lab.sh(node, `ip rule
  ip route show table local dev tm-ingress; nft -s list table ip tapmesh_ports
  ip -o link show dev tm-ingress | cut -d : -f 1`)

lab.test('a planned restart keeps the device, the routes, the rules and the reservation', async t => {
  const before = await steeringOn('node3')
  for (const action of ['hand-over', 'start'] as const) {
    await lab.daemon('node3', action)
    t.equal(await steeringOn('node3'), before, `after ${action}`)
    t.match((await lab.run('node3', 'perl', '-e', HOLDER.replace('sleep 600', ''), '8080')).stderr, /^taken/)
    t.match(await untilAnswered('node3'), /^Hostname/m)
  }
})

lab.test('the host refuses no client of a killed daemon, and the next one heals', async t => {
  const before = await steeringOn('node3')
  await lab.daemon('node3', 'kill')
  const { code } = await lab.run('client', 'curl', '-s', '--max-time', '1', `http://${addressOf('node3')}:8080/`)
  t.equal(code, 28, 'timed out')
  await lab.sh('node3', 'mount -t tmpfs none /proc/sys/net/ipv6') // as in a kernel without IPv6
  await lab.daemon('node3', 'start')
  await untilAnswered('node3')
  t.equal(await steeringOn('node3'), before)
  await lab.sh('node3', 'nft flush table ip tapmesh_ports; ip route del 0.0.0.0/8 table local')
  await until('node3 has its rules again', async () => await steeringOn('node3') === before)
  t.match(await untilAnswered('node3'), /^Hostname/m)
  t.notMatch(await lab.log('node3'), 'second daemon')
  await lab.sh('node3', 'umount -l /proc/sys/net/ipv6')
})

/** What published ports leave on a host. */
async function leftOn(node: string): Promise<string> {
  return lab.sh(node, 'ip rule; ip -br link show dev tm-ingress 2>&1 || true')
}

lab.test('a daemon that stops, and the last service, leave the host as it was', async t => {
  await lab.daemon('node2', 'stop')
  const clean = async (node: string): Promise<boolean> => {
    const left = await leftOn(node)
    return /^0:\s+from all lookup local/m.test(left) && !/4096|101:/.test(left)
      && left.includes('does not exist')
  }
  t.ok(await clean('node2'), await leftOn('node2'))
  // Cilium moves the rule for the host's own addresses, and needs one ahead of it.
  await lab.sh('node2', `ip rule add pref 9 fwmark 0x200/0xf00 lookup 2004
    ip rule add pref 100 lookup local protocol kernel; ip rule del pref 0`)
  const rules = await lab.out('node2', 'ip', 'rule')
  await lab.daemon('node2', 'start')
  await untilSteered(lab, 'node2', 8080)
  t.match(await untilAnswered('node2'), /^Hostname/m)
  await lab.daemon('node2', 'kill')
  await lab.daemon('node2', 'start')
  await untilSteered(lab, 'node2', 8080)
  await lab.daemon('node2', 'stop')
  t.equal(await lab.out('node2', 'ip', 'rule'), rules, 'what others have made stays')
  await lab.sh('node2', `ip rule add pref 0 lookup local protocol kernel; ip rule del pref 100
    ip rule del pref 9`)
  await lab.daemon('node2', 'start')
  await untilSteered(lab, 'node2', 8080)
  await undeploy(lab, 'web')
  for (const node of lab.nodes) {
    await until(`${node} is as it was`, () => clean(node))
    await until(`${node} has released the port`, async () => await lab.out(node, 'ss', '-Hltn', 'sport = :8080') === '')
    const holder = lab.start(node, 'perl', '-e', HOLDER, '8080')
    await until('a program has the port', () => holder.stdout.includes('open'))
    await holder.stop()
  }
  // A node's device goes a moment before the word of it is with the others.
  await until('node1 knows of nobody in the network', async () =>
    !JSON.stringify(await rowsOf(lab, 'node1', 'endpoint')).includes('ingress-endpoint'))
  await until('the last task has left the network, and it is removed', () =>
    lab.client('node1').removeNetwork('ingress').then(() => true, error => {
      if (error instanceof ConflictError) return false
      throw error
    }))
})
