// A model of Docker Swarm's path, with the namespaces, devices and address translations that chapters 4 and 9 of the
// course show. nftables DNAT replaces IPVS, which not every kernel has.
import type { Host, Netns } from '../common/hosts.ts'
import { TUNNEL_MTU, VXLAN_PORT } from '../tunnel/subjects.ts'
import { fromOutside, type Platform } from './deployment.ts'
import { HTTP_PORT } from './programs.ts'

/** @property prefix the first three bytes of its addresses */
type Overlay = Readonly<{ netns: string; vni: number; prefix: string }>

const INGRESS: Overlay = { netns: 'ingress', vni: 4096, prefix: '10.0.0' }
const NETWORK: Overlay = { netns: 'overlay', vni: 4097, prefix: '10.0.1' }
const SANDBOX_ADDRESS = '172.18.0.2'

export const swarmPlatform: Platform = {
  name: 'swarm',
  accesses: ['vip', 'port'],
  needs: { nft: 'nftables', sysctl: 'procps' },
  version: async () => '',
  async start([one, two], services) {
    for (const [host, other] of [[one, two], [two, one]] as const) {
      await addGateway(host)
      for (const overlay of [INGRESS, NETWORK]) await addOverlay(host, other, overlay)
    }
    await addBalancer(one, NETWORK, 'lb')
    await addBalancer(one, INGRESS, 'ingress_sbox')
    await publish(one)
    return {
      daemons: [],
      async serve(service, command) {
        const overlay = service.access === 'port' ? INGRESS : NETWORK
        const addressFrom = (first: number): string => `${overlay.prefix}.${first + services.indexOf(service)}`
        const [client, backend, vip] = [addressFrom(10), addressFrom(100), addressFrom(200)]
        await addTask(two, overlay, service.name, backend)
        await two.start(command, service.name)
        if (service.access === 'port') {
          await admit(two, service.name, backend)
          await balance(one, 'ingress_sbox', `tcp dport ${HTTP_PORT}`, backend)
          return fromOutside(one, backend)
        }
        await addTask(one, overlay, service.name, client)
        await one.run(['ip', 'addr', 'add', `${vip}/32`, 'dev', 'eth0'], 'lb')
        await balance(one, 'lb', `ip daddr ${vip}`, backend)
        return { host: one, netns: service.name, address: vip, backend }
      },
    }
  },
}

function nft(host: Host, netns: Netns, rules: string): Promise<string> {
  return host.run(['nft', rules], netns)
}

/** Docker's NAT rules make the host track all connections, those of VXLAN too. */
async function addGateway(host: Host): Promise<void> {
  await host.run(['sh', '-ec', `
    [ -e /proc/sys/net/bridge ] || modprobe br_netfilter
    ip link add name docker_gwbridge up type bridge
    ip addr add 172.18.0.1/16 dev docker_gwbridge
    sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1`])
  await nft(host, null, `table ip docker {
    chain in {
      type nat hook prerouting priority dstnat
      fib daddr type local tcp dport ${HTTP_PORT} counter dnat to ${SANDBOX_ADDRESS}
    }
    chain out {
      type nat hook postrouting priority srcnat
      ip saddr 172.18.0.0/16 oifname != docker_gwbridge counter masquerade
    }
    chain user { counter return; }
    chain published {
      tcp dport ${HTTP_PORT} counter accept
      tcp sport ${HTTP_PORT} ct state established,related counter accept
    }
    chain through {
      type filter hook forward priority filter; policy drop
      counter jump user
      counter jump published
    }
  }`)
}

/** The VXLAN device is in the overlay's namespace, and its socket in the host's. */
async function addOverlay(host: Host, other: Host, { netns, prefix, vni }: Overlay): Promise<void> {
  await host.run(['sh', '-ec', `
    ip netns add ${netns}
    ip -n ${netns} link add name br0 up type bridge
    ip -n ${netns} addr add ${prefix}.1/24 dev br0
    ip link add name vxlan0 mtu ${TUNNEL_MTU} type vxlan id ${vni} remote ${other.address} dstport ${VXLAN_PORT}
    ip link set dev vxlan0 netns ${netns}
    ip -n ${netns} link set dev vxlan0 master br0 up`])
}

async function attach(host: Host, overlay: Overlay, netns: string, address: string): Promise<void> {
  await host.run(['sh', '-ec', `
    ip netns add ${netns}
    ip -n ${overlay.netns} link add name v-${netns} mtu ${TUNNEL_MTU} up master br0 type veth \
      peer name eth0 mtu ${TUNNEL_MTU} netns ${netns}
    ip -n ${netns} addr add ${address}/24 dev eth0
    ip -n ${netns} link set dev eth0 up
    ip -n ${netns} link set dev lo up`])
}

/** The rule for Docker's DNS server makes a task's namespace track its connections. */
async function addTask(host: Host, overlay: Overlay, netns: string, address: string): Promise<void> {
  await attach(host, overlay, netns, address)
  await nft(host, netns, `table ip nat {
    chain in { type nat hook prerouting priority dstnat; }
    chain dns { type nat hook output priority -100; ip daddr 127.0.0.11 udp dport 53 counter dnat to 127.0.0.11:5353; }
  }`)
}

/** Docker filters the packets of a task that has a published port. */
async function admit(host: Host, netns: string, address: string): Promise<void> {
  await nft(host, netns, `add rule ip nat in tcp dport ${HTTP_PORT} counter redirect to :${HTTP_PORT}
  table ip filter {
    chain in {
      type filter hook input priority filter
      ip daddr ${address} tcp dport ${HTTP_PORT} ct state new,established counter accept
    }
    chain out {
      type filter hook output priority filter
      ip saddr ${address} tcp sport ${HTTP_PORT} ct state established counter accept
    }
  }`)
}

async function addBalancer(host: Host, overlay: Overlay, netns: string): Promise<void> {
  const address = `${overlay.prefix}.2`
  await attach(host, overlay, netns, address)
  await host.run(['sysctl', '-qw', 'net.ipv4.ip_forward=1', 'net.ipv4.conf.all.send_redirects=0',
    'net.ipv4.conf.eth0.send_redirects=0'], netns)
  await nft(host, netns, `table ip lb {
    chain marks { type filter hook prerouting priority mangle; }
    chain backends { type nat hook prerouting priority dstnat; }
    chain sources { type nat hook postrouting priority srcnat; oifname eth0 counter snat to ${address}; }
  }`)
}

async function publish(host: Host): Promise<void> {
  await host.run(['sh', '-ec', `
    ip link add name v-sandbox up master docker_gwbridge type veth peer name eth1 netns ingress_sbox
    ip -n ingress_sbox addr add ${SANDBOX_ADDRESS}/16 dev eth1
    ip -n ingress_sbox link set dev eth1 up
    ip -n ingress_sbox route add default via 172.18.0.1`])
}

async function balance(host: Host, netns: string, match: string, backend: string): Promise<void> {
  const mark = backend.split('.')[3]
  await nft(host, netns, `add rule ip lb marks ${match} counter meta mark set ${mark}
    add rule ip lb backends meta mark ${mark} dnat to ${backend}`)
}
