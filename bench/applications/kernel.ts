// The leanest kernel path: VXLAN, a bridge and veth pairs, with DNAT in the client's own namespace.
import { type Host, type Hosts } from '../common/hosts.ts'
import { TUNNEL_MTU, VXLAN_PORT } from '../tunnel/subjects.ts'
import { fromOutside, type Platform } from './deployment.ts'
import { HTTP_PORT } from './programs.ts'
import type { Access } from './rows.ts'

/** @property prefix the first three bytes of its addresses */
type Overlay = Readonly<{ bridge: string; prefix: string; mtu: number }>

export const kernelPlatform: Platform = {
  name: 'kernel',
  accesses: ['vip', 'port'],
  needs: { nft: 'nftables', sysctl: 'procps' },
  version: async () => '',
  async start(hosts, services) {
    const [one, two] = hosts
    const overlays = new Map<Access, Overlay>()
    for (const access of new Set(services.map(service => service.access))) {
      overlays.set(access, await addOverlay(hosts, overlays.size + 1))
    }
    return {
      daemons: [],
      async serve(service, command) {
        const overlay = overlays.get(service.access)!
        const addressFrom = (first: number): string => `${overlay.prefix}.${first + services.indexOf(service)}`
        const [client, backend, vip] = [addressFrom(10), addressFrom(100), addressFrom(200)]
        await addContainer(two, overlay, service.name, backend)
        await two.start(command, service.name)
        if (service.access === 'port') {
          await publish(one, overlay, backend)
          return fromOutside(one, backend)
        }
        await addContainer(one, overlay, service.name, client)
        await one.run(['nft', `table ip vip {
          chain calls { type nat hook output priority -100; ip daddr ${vip} dnat to ${backend}; }
        }`], service.name)
        return { host: one, netns: service.name, address: vip, backend }
      },
    }
  },
}

export async function addOverlay(hosts: Hosts['pair'], vni: number): Promise<Overlay> {
  const bridge = `br${vni}`
  const mtu = TUNNEL_MTU
  for (const [index, host] of hosts.entries()) {
    const [local, remote] = [host.address, hosts[1 - index]!.address]
    // Docker's overlay bridges have their own namespace, so bridged frames must not pay for the host's NAT rules.
    await host.run(['sh', '-ec', `
      sysctl -qew net.bridge.bridge-nf-call-iptables=0
      ip link add name ${bridge} up type bridge
      ip link add name vx${vni} mtu ${mtu} type vxlan id ${vni} local ${local} remote ${remote} dstport ${VXLAN_PORT}
      ip link set dev vx${vni} master ${bridge} up`])
  }
  return { bridge, mtu, prefix: `10.78.${vni}` }
}

export async function addContainer(host: Host, { bridge, mtu }: Overlay, name: string, address: string): Promise<void> {
  await host.run(['sh', '-ec', `
    ip netns add ${name}
    ip link add name ${name} mtu ${mtu} type veth peer name eth0 mtu ${mtu} netns ${name}
    ip link set dev ${name} master ${bridge} up
    ip -n ${name} addr add ${address}/24 dev eth0
    ip -n ${name} link set dev eth0 up
    ip -n ${name} link set dev lo up`])
}

async function publish(host: Host, { bridge, prefix }: Overlay, backend: string): Promise<void> {
  await host.run(['ip', 'addr', 'add', `${prefix}.1/24`, 'dev', bridge])
  await host.run(['sysctl', '-qw', 'net.ipv4.ip_forward=1'])
  // Without notrack, these rules would add connection tracking to the tunnel packets of every other row.
  await host.run(['nft', `table ip published {
    chain calls { type nat hook prerouting priority -100; tcp dport ${HTTP_PORT} dnat to ${backend}; }
    chain sources { type nat hook postrouting priority 100; oifname "${bridge}" masquerade; }
    chain tunnel_in { type filter hook prerouting priority raw; ip protocol udp notrack; }
    chain tunnel_out { type filter hook output priority raw; ip protocol udp notrack; }
  }`])
}
