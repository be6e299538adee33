// Queueing on Linux 6.1 with real fq_codel and netem: a light flow beside bulk ones keeps a short delay, and a limited
// link stays full. Kernel VXLAN on the same link is the reference. Times are on the guest's clock.
import t from 'tap'
import type { TokenView } from '../../src/api/client.ts'
import { Guest } from './guest.ts'
import { NODES, PackageLab } from './package-lab.ts'

type Case = Readonly<{ qdisc: string; streams: number; delayMs: number; lossPercent: number }>

const CASES: readonly Case[] = [
  { qdisc: 'pfifo limit 1000', streams: 1, delayMs: 0, lossPercent: 0 },
  { qdisc: 'fq_codel', streams: 4, delayMs: 0, lossPercent: 0 },
  { qdisc: 'fq_codel', streams: 1, delayMs: 20, lossPercent: 0 },
  { qdisc: 'fq_codel', streams: 4, delayMs: 20, lossPercent: 0.1 },
]
/** Slow, because each packet costs emulated instructions. */
const LINK_MBITS = 20
const LEAD_SECONDS = 2
const SECONDS = 6
const PINGS = 60
/** For the packet workers, which share the guest's only CPU with all other programs. */
const MARGIN_MS = 3
/** The namespaces, without their node's number, and the addresses on node2. */
const TAPMESH = { bulk: 'tm-bulk', light: 'tm-light', bulkAddress: '10.0.1.102', lightAddress: '10.0.1.112' }
const KERNEL = { bulk: 'kernel', light: 'kernel', bulkAddress: '10.0.9.2', lightAddress: '10.0.9.2' }

// On the host's clock, other jobs would add to the delays.
const guest = await Guest.boot('6.1', { clock: 'instructions' })
const lab = new PackageLab(guest)
t.teardown(() => lab.keepLogs().finally(() => guest.stop()))

t.before(async () => {
  await lab.up()
  await lab.post('node1', 'cluster/init', {})
  await lab.post('node1', 'networks', { name: 'net', subnet: '10.0.1.0/24' })
  const { token } = await lab.get<TokenView>('node1', 'cluster/tokens/worker')
  await lab.post('node2', 'cluster/join', { token, seeds: ['192.168.56.11'] })
  await lab.get('node2', 'networks', '10\\.0\\.1\\.0')
  for (const [index, node] of NODES.entries()) {
    const n = index + 1
    await lab.post(node, 'tasks', { name: `bulk${n}`, networks: [{ network: 'net', address: `10.0.1.10${n}` }] })
    await lab.post(node, 'tasks', { name: `light${n}`, networks: [{ network: 'net', address: `10.0.1.11${n}` }] })
    await lab.sh(node, `ip netns add kernel${n}
      ip link add name vx mtu 1450 type vxlan id 9 dstport 4790 remote 192.168.56.1${3 - n}
      ip link set dev vx netns kernel${n}
      ip -n kernel${n} address add 10.0.9.${n}/24 dev vx
      ip -n kernel${n} link set dev vx up`)
  }
  // Without offloads, netem drops single frames, as a cable does.
  await lab.sh('node1', `ethtool -K eth1 tx off tx-udp-segmentation off
    tc qdisc add dev eth1 root handle 1: htb default 1
    tc class add dev eth1 parent 1: classid 1:1 htb rate ${LINK_MBITS}mbit burst 15k cburst 15k quantum 1514`)
  // netem is at the receiver, because at the sender it would release packets from their sockets.
  await lab.sh('node2', `ip link add name wire up type ifb
    tc qdisc add dev eth1 ingress
    tc filter add dev eth1 ingress u32 match u32 0 0 action mirred egress redirect dev wire`)
  for (const { bulk, bulkAddress, light, lightAddress } of [TAPMESH, KERNEL]) {
    await lab.sh('node2', `ip netns exec ${bulk}2 iperf3 --server --json --daemon`)
    await lab.sh('node1', `await ip netns exec ${light}1 ping -c1 -W1 ${lightAddress}
      await ip netns exec ${bulk}1 iperf3 -t1 -c ${bulkAddress}`)
  }
})

/** The receiver's rate, and the median round trip of the pings. A lost ping counts as infinitely slow. */
async function measure({ bulk, bulkAddress, light, lightAddress }: typeof TAPMESH, streams: number) {
  const output = await lab.sh('node1', `
    ip netns exec ${bulk}1 iperf3 --json --get-server-output -C cubic -P${streams} -t${SECONDS} -c ${bulkAddress} >/tmp/bulk &
    sleep ${LEAD_SECONDS}
    ip netns exec ${light}1 ping -n -c${PINGS} -i0.05 ${lightAddress}
    wait $!
    cat /tmp/bulk`)
  const times = [...output.matchAll(/time=([\d.]+)/g)].map(([, ms]) => Number(ms)).sort((a, b) => a - b)
  const { intervals } = JSON.parse(output.slice(output.indexOf('{'))).server_output_json
  const rates: number[] = intervals.slice(LEAD_SECONDS, SECONDS).map(({ sum }) => sum.bits_per_second / 1e6)
  return { pingMs: times[PINGS / 2] ?? Infinity, mbits: rates.reduce((a, b) => a + b) / rates.length }
}

for (const { delayMs, lossPercent, qdisc, streams } of CASES) {
  t.test(`${qdisc}, ${delayMs} ms, ${lossPercent}% loss, streams: ${streams}`, async t => {
    await lab.sh('node1', `tc qdisc replace dev eth1 parent 1:1 ${qdisc}`)
    await lab.sh('node2', `tc qdisc replace dev wire root netem delay ${delayMs}ms loss ${lossPercent}%`)
    const kernel = await measure(KERNEL, streams)
    const tapmesh = await measure(TAPMESH, streams)
    t.ok(kernel.mbits > 0.7 * LINK_MBITS && kernel.mbits < LINK_MBITS, 'the link limits kernel VXLAN')
    t.ok(tapmesh.mbits >= 0.9 * kernel.mbits,
      `the link stays full: ${tapmesh.mbits.toFixed(1)} Mbit/s, against ${kernel.mbits.toFixed(1)}`)
    t.ok(tapmesh.pingMs - delayMs <= 2 * (kernel.pingMs - delayMs) + MARGIN_MS,
      `another task's ping stays short: ${tapmesh.pingMs} ms, against ${kernel.pingMs}`)
  })
}
