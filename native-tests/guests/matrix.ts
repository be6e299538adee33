// The tests of the kernel matrix: the main features of this tree's Debian package, on two nodes in one guest.
import t, { type Test } from 'tap'
import type { NodeView, PeerView, TokenView } from '../../src/api/client.ts'
import type { ClusterInit, ClusterJoin, NetworkCreate, TaskRun } from '../../src/api/schema/schema.ts'
import type { ServiceCreate } from '../../src/api/schema/service.ts'
import type { Diagnosis } from '../../src/daemon/diagnostics/doctor/views.ts'
import { lacking } from '../harness/needs.ts'
import { Guest, type Target } from './guest.ts'
import { PackageLab } from './package-lab.ts'

export type Platform = Readonly<{ target: Target; linux: string; machine: 'x86_64' | 'aarch64'; pageBytes: number }>

/** The addresses of task b, on node2. Task a is on node1. */
const B = { plain: '10.0.1.102', plain6: '[fd00:1::66]', encrypted: '10.0.3.102' } as const
const FILES = '/tmp/www'
const SERVER = ['busybox', 'httpd', '-f', '-h', FILES]
const CURL = 'curl --silent --show-error --fail --max-time 30'
const INTERNET = '198.51.100.8'
const FLOATING = '192.168.56.10'
const MARKER = 'tapmesh!'

export async function testPlatform({ linux, machine, pageBytes, target }: Platform): Promise<void> {
  const skip = lacking({})
  if (skip !== false) return void t.test(target, { skip }, async () => {})
  const guest = await Guest.boot(target)
  const lab = new PackageLab(guest)
  t.teardown(() => lab.keepLogs().finally(() => guest.stop()))
  let hasTasks = false
  /** Without the tasks, these tests would only wait for their timeouts. */
  const test = (name: string, body: (child: Test) => Promise<void>): void =>
    void t.test(name, async child => {
      if (hasTasks) await body(child)
      else child.fail('not run, because the tasks did not start', { diagnostic: false })
    })
  let checksum = ''
  const download = (host: string): Promise<string> =>
    lab.sh('node1/a', `await ${CURL} http://${host}/; ${CURL} http://${host}/large | md5sum`)

  t.test(`the guest is Linux ${linux} on ${machine} with pages of ${pageBytes} bytes`, async t => {
    const [release = '', ...rest] = (await guest.sh('uname -r; uname -m; getconf PAGESIZE')).split('\n')
    t.ok(release.startsWith(`${linux}.`), release)
    t.same(rest, [machine, String(pageBytes)])
  })

  t.test('a node joins the cluster', async t => {
    await lab.up()
    await lab.post<ClusterInit>('node1', 'cluster/init', {})
    const { token } = await lab.get<TokenView>('node1', 'cluster/tokens/worker')
    await lab.post<ClusterJoin>('node2', 'cluster/join', { token, seeds: ['192.168.56.11'] })
    const nodes = await lab.get<NodeView[]>('node1', 'nodes', '"Ready".*"Ready"')
    t.same(nodes.map(({ name, status }) => `${name} ${status}`).sort(), ['node1 Ready', 'node2 Ready'])
  })

  t.test('tasks on different nodes exchange 2 MiB over IPv4 and IPv6', async t => {
    checksum = await guest.sh(`mkdir ${FILES}; cd ${FILES}; echo page >index.html
      head -c 2M /dev/urandom | tee large | md5sum`)
    await startTasks(lab)
    hasTasks = true
    t.equal(await download(B.plain), checksum)
    t.equal(await download(B.plain6), checksum)
  })

  test('an encrypted network carries the same data, and hides it from the underlay', async t => {
    t.equal(await download(B.encrypted), checksum)
    t.match(await captureOfPing(lab, B.plain, 'tcpdump -ni eth1'), MARKER)
    t.notMatch(await captureOfPing(lab, B.encrypted, 'tcpdump -ni eth1'), MARKER)
  })

  test('a published port leads to a task on the other node', async t => {
    await lab.post<ServiceCreate>('node1', 'services', { name: 'web', networks: [{ network: 'plain' }],
      constraints: ['node.hostname==node2'], ports: [{ published: 8080, target: 80 }], command: SERVER })
    t.equal(await lab.sh('client', `await ${CURL} http://node1:8080/; ${CURL} http://node1:8080/large | md5sum`),
      checksum)
    t.equal(await lab.sh('node1', `${CURL} http://127.0.0.1:8080/`), 'page')
  })

  test('a floating address serves that port, and moves', async t => {
    const url = `http://${FLOATING}:8080/`
    await lab.post('node1', 'floating-addresses', { address: FLOATING, constraints: ['node.hostname==node2'] })
    t.equal(await lab.sh('client', `await ${CURL} ${url}; ${CURL} ${url}`), 'page')
    await lab.post('node1', `floating-addresses/${FLOATING}/update`,
      { constraintsRemove: ['node.hostname==node2'], constraintsAdd: ['node.hostname==node1'] })
    t.match(await lab.get('node1', `floating-addresses/${FLOATING}`), { node: { name: 'node1' } })
    t.match(await lab.sh('client', `ip neighbor show ${FLOATING}`),
      await lab.sh('node1', 'cat /sys/class/net/eth1/address'))
    t.equal(await lab.sh('client', `await ${CURL} ${url}; ${CURL} ${url}`), 'page')
    await lab.post('node1', `floating-addresses/${FLOATING}/update`, { constraintsRemove: ['node.hostname==node1'] })
  })

  test('DNS resolves a service to its VIP, which leads to its task', async t => {
    // Until its VIP is allocated, the name of a service resolves to its tasks.
    const [vip, task, sum] = (await lab.sh('node1', `
      lookup() { getent ahostsv4 "$1" | grep -m 1 -oE '^[0-9.]+'; }
      has_vip() { vip=$(lookup web) && task=$(lookup tasks.web) && [[ $vip != "$task" ]]; }
      client() { await has_vip; echo "$vip"; echo "$task"; ${CURL} -4 http://web/large | md5sum; }
      tapmesh exec a -- bash -ec "$(declare -f); client"`)).split('\n')
    t.match([vip, task], [/^10\.0\.1\.\d+$/, /^10\.0\.1\.\d+$/])
    t.not(vip, task)
    t.equal(sum, checksum)
  })

  test('a task reaches a host outside the cluster', async t => {
    t.match(await lab.sh('node1/a', `ping -c 1 -w 30 ${INTERNET}`), `bytes from ${INTERNET}`)
  })

  test('one interface carries egress and a bridge network, or a port in host mode', async t => {
    await lab.sh('node1', `${CURL} --unix-socket /run/tapmesh/docker.sock http://docker/networks/create \
      --json '{"Name": "near", "Driver": "bridge", "IPAM": {"Config": [{"Subnet": "172.30.0.0/24"}]}}'`)
    await lab.post<TaskRun>('node1', 'tasks',
      { name: 'c', command: SERVER, networks: [{ network: 'near', address: '172.30.0.10' }] })
    await lab.post<TaskRun>('node1', 'tasks', { name: 'd', networks: [{ network: 'near' }] })
    t.equal(await lab.sh('node1/d', `await ${CURL} http://172.30.0.10/; ${CURL} http://172.30.0.10/large | md5sum`),
      checksum)
    t.match(await lab.sh('node1/d', `ip route get ${INTERNET}; ping -c 1 -w 30 ${INTERNET}`), 'via 172.30.0.1 dev eth0')
    await lab.post<ServiceCreate>('node1', 'services', { name: 'edge', constraints: ['node.hostname==node1'],
      ports: [{ published: 8081, target: 80, mode: 'host' }],
      command: ['sh', '-c',
        `exec ${SERVER.join(' ')} -p $(ip route get ${INTERNET} | grep -oP 'eth0 src \\K\\S+'):80`] })
    t.equal(await lab.sh('client', `await ${CURL} http://node1:8081/; ${CURL} http://node1:8081/large | md5sum`),
      checksum)
  })

  test('doctor finds no problem, and misses no addon', async t => {
    const { code, stdout } = await lab.run('node1', 'tapmesh doctor')
    t.match({ code, stdout }, { code: 0, stdout: /^\d+ checks found no problems\n/ })
    t.notMatch(stdout, /not tested/)
  })

  test('forwarding continues during and after a planned restart', async t => {
    await lab.handOver('node2')
    t.equal(await download(B.encrypted), checksum)
    await lab.startDaemon('node2')
    t.equal(await download(B.encrypted), checksum)
  })

  // The addons of x86-64 are compiled natively, and other tests cover them.
  if (machine !== 'aarch64') return

  test('the cross-compiled raw-socket measures the path MTU', async t => {
    t.match(await lab.get<PeerView[]>('node1', 'peers', '"pathMtuOctets": ?1500'), [{ pathMtuOctets: 1500 }])
  })

  test('tapmesh capture records VXLAN packets', async t => {
    t.match(await captureOfPing(lab, B.plain, 'tapmesh capture'), MARKER)
  })

  test('the cross-compiled cap shows doctor the packets that a firewall drops', async t => {
    await lab.sh('node1', `nft 'add table inet test; add chain inet test in { type filter hook input priority 0; }
      add rule inet test in udp dport 4789 drop'`)
    const dropped = 'reaches eth1 but is dropped'
    const { checks } = await lab.get<Diagnosis>('node1', 'doctor', dropped)
    t.match(checks.find(({ name }) => name === 'arrival'), { findings: [{ node: 'node1', text: dropped }] })
  })
}

async function startTasks(lab: PackageLab): Promise<void> {
  await lab.post<NetworkCreate>('node1', 'networks',
    { name: 'plain', subnet: '10.0.1.0/24', ipv6: true, subnet6: 'fd00:1::/64' })
  await lab.post<NetworkCreate>('node1', 'networks', { name: 'encrypted', subnet: '10.0.3.0/24', encrypted: true })
  await lab.post<TaskRun>('node1', 'tasks', { name: 'a', networks: [{ network: 'plain' }, { network: 'encrypted' }] })
  await lab.get('node2', 'networks', '10\\.0\\.3\\.0')
  await lab.post<TaskRun>('node2', 'tasks', { name: 'b', command: SERVER,
    networks: [{ network: 'plain', address: B.plain }, { network: 'encrypted', address: B.encrypted }] })
}

/**
 * Captures large underlay packets while task a sends pings that are filled with MARKER.
 * @param program takes the options of tcpdump @returns the printable characters of the pcap file
 */
function captureOfPing(lab: PackageLab, address: string, program: string): Promise<string> {
  const pattern = Buffer.from(MARKER).toString('hex')
  return lab.sh('node1', `ip netns exec tm-a ping -i 0.2 -s 1000 -p ${pattern} ${address} >/dev/null 2>&1 &
    trap 'kill $!' EXIT
    timeout 60 ${program} -c 4 -w - 'udp port 4789 and greater 1000 and less 1200' | tr -cd '[:print:]'`)
}
