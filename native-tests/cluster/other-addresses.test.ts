// A node's underlay address changes while its daemon runs or is stopped, or first appears long after the daemon has
// started. Gossip and tunnels must follow it to the new address.
import { joinThrough, peersOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, daemons: false, needs: { tools: ['ping', 'ip', 'openssl'] } })
const CONFIG = '/etc/tapmesh/tapmesh.yaml'
const STATE = '/var/lib/tapmesh'

/** As with DHCP: the old address is removed, then the new one is added. */
const readdress = (node: string, address: string) => lab.sh(node,
  `ip -4 address flush dev eth1; ip address add ${address}/24 dev eth1`)

const configure = (node: string, underlay: string) => lab.sh(node,
  `printf 'node:\\n  name: ${node}\\nunderlay:\\n  ${underlay}\\n' >${CONFIG}`)

/** Waits until all other nodes know the new address, and their tasks reach this node's task. */
async function untilAt(node: string, address: string): Promise<void> {
  for (const other of lab.nodes.filter(one => one !== node)) {
    await until(`${other} sees ${node} alive at ${address}`, async () =>
      (await peersOf(lab, other)).some(peer => peer.name === node && peer.state === 'alive'
        && peer.mesh === `${address}:7946`))
  }
  await untilWhole(lab)
  await untilEqual(lab)
  const { address: task } = await until(`${node} has its endpoint`, async () => (await lab.status(node)).endpoints[0])
  for (const other of lab.nodes.filter(one => one !== node)) {
    await untilReached(lab, `${other}/on-${other}`, task)
  }
}

lab.test('a cluster whose nodes name a device, not an address', async t => {
  for (const node of lab.nodes) {
    await configure(node, 'device: eth1')
    await lab.daemon(node, 'start')
  }
  await lab.client('node1').initCluster({})
  for (const node of ['node2', 'node3']) await joinThrough(lab, 'node1', node, 'worker')
  await untilWhole(lab)
  await lab.createNetwork('mynet', ['node1'])
  await untilEqual(lab)
  for (const node of lab.nodes) await lab.bareTask(node, `on-${node}`, 'mynet')
  await untilAt('node2', '192.168.56.12')
  t.equal((await lab.status('node2')).underlay.fault, null)
})

lab.test('the address changes while the daemon runs: gossip and tunnels follow', async t => {
  const { pid } = await lab.status('node2')
  await readdress('node2', '192.168.56.22')
  await untilAt('node2', '192.168.56.22')
  t.match(await lab.status('node2'), { pid, underlay: { address: '192.168.56.22', fault: null } })
  await until('its certificate names the new address', async () => /192\.168\.56\.22/.test(
    await lab.sh('node2', `openssl x509 -in ${STATE}/identity/node.crt -noout -text`)))
})

lab.test("a manager's address changes while its daemon is stopped", async t => {
  await lab.daemon('node1', 'stop')
  await readdress('node1', '192.168.56.21')
  await lab.daemon('node1', 'start')
  await untilAt('node1', '192.168.56.21')
  t.match(await lab.tapmesh('node1', 'join-token', 'worker'), / 192\.168\.56\.21:7946/)
})

lab.test('no address yet: the daemon responds, reports it, and continues when one appears', async t => {
  await lab.daemon('node3', 'stop')
  await lab.sh('node3', 'ip -4 address flush dev eth1')
  await lab.daemon('node3', 'start')
  t.match(await lab.tapmesh('node3', 'status'), new RegExp('\\nUnderlay +waiting for an address: '
    + 'underlay\\.device eth1 does not exist or has no IPv4 address; this host has 10\\.0\\.2\\.15 \\(eth0\\)'))
  t.match(await lab.tapmesh('node3', 'ps'), /on-node3/, 'its tasks are still there')
  await lab.sh('node3', 'ip address add 192.168.56.33/24 dev eth1')
  await untilAt('node3', '192.168.56.33')
  t.notMatch(await lab.tapmesh('node3', 'status'), /waiting for/)
})

lab.test('an address that no device has: the error names the setting and the existing addresses', async t => {
  await configure('node3', 'address: 192.168.56.99')
  await lab.daemon('node3', 'restart')
  t.equal((await lab.status('node3')).underlay.fault,
    'underlay.address 192.168.56.99 is not assigned to any interface on this host; this host has 192.168.56.33 (eth1) '
    + 'and 10.0.2.15 (eth0); set underlay.address or underlay.device; behind NAT, use the private address, and '
    + 'pass --advertise-addr 192.168.56.99 to init or join')
  await lab.sh('node3', 'ip address add 192.168.56.99/24 dev eth1')
  await untilAt('node3', '192.168.56.99')
})
