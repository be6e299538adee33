// dnsmasq and wireguard-go behind published UDP ports.
import { join } from 'node:path'
import { deploy } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { placeOf, untilSteered } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { addressOf, publish } from '../networking/ingress-lab.ts'

const lab = useLab({ nodes: 2, peers: 'cluster',
  needs: { tools: ['dnsmasq', 'ping', 'python3', 'ss', 'wg', 'wireguard-go'] } })
const QUERIES = 500_000
/** Each source port is reused after 13 s. */
const PER_SECOND = 5000
const SOURCES = Array.from({ length: 20 }, (_, n) => `192.168.56.${100 + n}`)

lab.test('wireguard-go in host mode starts a handshake from its published port', async t => {
  const newKeys = async () => (await lab.sh('client', 'key=$(wg genkey); echo $key; echo $key | wg pubkey')).split('\n')
  const [own, other] = [await newKeys(), await newKeys()]
  const script = (device: string, key: string, address: string, peer: string): string[] => ['sh', '-ec', `
    wireguard-go -f ${device} & trap "kill $!" TERM
    until wg show ${device} >/dev/null 2>&1; do sleep 0.1; done
    echo ${key} | wg set ${device} listen-port 51820 private-key /dev/stdin peer ${peer} allowed-ips 10.99.0.0/24
    ip address add ${address}/24 dev ${device}; ip link set dev ${device} up; wait`]
  lab.start('client', ...script('wgpeer', other[0]!, '10.99.0.2', own[1]!))
  const [task] = await deploy(lab, { name: 'vpn', constraints: ['node.hostname==node1'], capAdd: ['NET_ADMIN'],
    ports: [{ published: 51_820, target: 51_820, protocol: 'udp', mode: 'host' }],
    command: script('wgtask', own[0]!, '10.99.0.1', `${other[1]} endpoint 192.168.56.1:51820`) }, 51_820)
  await untilSteered(lab, 'node1', 51_820, 'udp')
  await until('the peer is up', async () => (await lab.out('client', 'ip', 'route')).includes('wgpeer'))
  await t.resolves(lab.out(await placeOf(lab, task!), 'ping', '-c', '1', '-w', '60', '10.99.0.2'))
  t.match(await lab.out('client', 'wg', 'show', 'wgpeer', 'endpoints'), `${addressOf('node1')}:51820`)
  await t.resolves(lab.out('client', 'ping', '-c', '1', '-w', '60', '-s', '1392', '10.99.0.1'), 'with the full MTU')
})

lab.test(`dnsmasq serves ${QUERIES} queries from new source ports, and two conversations keep theirs`, async t => {
  await lab.client('node1').createPolicy({ name: 'dns', targets: [{ service: 'dns' }], egress: [],
    ingress: [{ peers: [], ports: [{ protocol: 'udp', first: 53, last: 53 }] }] })
  await publish(lab, { name: 'dns', constraints: ['node.hostname==node2'],
    ports: [{ published: 5300, target: 53, protocol: 'udp' }],
    command: ['dnsmasq', '--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts',
      '--address=/test/192.0.2.1'] })
  await lab.sh('client', SOURCES.map(address => `ip address add ${address}/24 dev eth1`).join('\n'))
  const before = await lab.count('node1', 'flows.made')
  const load = lab.start('client', 'python3', join(import.meta.dirname, 'dns-load.py'), addressOf('node1'), '5300',
    String(QUERIES), String(PER_SECOND), ...SOURCES)
  await until('the load ends', () => load.stdout.includes('}') || load.stderr !== '', 900_000)
  t.comment(`conntrack entries: ${await lab.sh('node1', 'cat /proc/sys/net/netfilter/nf_conntrack_count')}`)
  t.equal(load.stderr, '')
  t.same(JSON.parse(load.stdout), { sent: QUERIES, lost: 0 })
  t.equal(await lab.count('node1', 'flows.made') - before, QUERIES + 2, 'each conversation has had only one flow')
  t.equal(await lab.count('node1', 'flows.evicted'), 0)
})
