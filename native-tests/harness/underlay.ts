// The underlay of a lab: the VTEPs that its nodes know, and the offloads of its devices.
import { readFileSync } from 'node:fs'
import { exec } from '../../src/base/exec.ts'
import type { Lab, LabOptions } from './lab.ts'

/** For labs whose tests change devices by hand: the daemon does not change them back meanwhile. */
export const NO_RECONCILING: LabOptions['timers'] = { reconcileSeconds: 3600 }
export const CLIENT_ADDRESS = '192.168.56.1'
const OFFLOADS = ['tso', 'gso', 'gro', 'tx', 'rx', 'tx-udp-segmentation']

export function addressOf(node: string): string {
  return `192.168.56.1${node.slice('node'.length)}`
}

/** Makes `addresses` the only VTEPs of a node. */
export async function setVteps(lab: Lab, node: string, addresses: readonly string[]): Promise<void> {
  const client = lab.client(node)
  for (const { address } of await client.vteps()) {
    if (!addresses.includes(address)) await client.removeVtep({ address })
  }
  for (const address of addresses) await client.addVtep({ address })
}

/** 'on' is what a veth pair has, 'off' what a plain wire has. */
export async function setOffloads(lab: Lab, setting: 'on' | 'off', hosts: readonly string[]): Promise<void> {
  for (const host of hosts) await lab.out(host, 'ethtool', '-K', 'eth1', ...OFFLOADS.flatMap(name => [name, setting]))
}

/** Sets the MTU of the switch, its ports (scripts/lab.d/anchor) and the nodes, and restarts their daemons. */
export async function setUnderlayMtu(lab: Lab, mtu: number): Promise<void> {
  const anchor = readFileSync(`/run/tapmesh-lab/${lab.name}/init`, 'utf8').split(' ')[0] ?? ''
  for (const device of [...lab.nodes, 'client', 'lan']) {
    const words = ['ip', 'link', 'set', 'dev', device, 'mtu', String(mtu)]
    const { code, stderr } = await exec(['nsenter', '--target', anchor, '--net', ...words])
    if (code !== 0) throw new Error(`${device}: ${stderr}`)
  }
  await Promise.all(lab.nodes.map(async node => {
    await lab.out(node, 'ip', 'link', 'set', 'dev', 'eth1', 'mtu', String(mtu))
    await lab.daemon(node, 'restart')
  }))
}

/**
 * Undoes what an earlier file did to a shared lab: `nodes` know only each other, all offloads are on, and the client
 * has no VXLAN device.
 */
export async function resetUnderlay(lab: Lab, nodes: readonly string[] = lab.nodes): Promise<void> {
  for (const node of lab.nodes) {
    await setVteps(lab, node, nodes.includes(node) ? nodes.filter(other => other !== node).map(addressOf) : [])
  }
  await setOffloads(lab, 'on', [...lab.nodes, 'client'])
  await lab.sh('client', '! ip link show dev vx0 || ip link delete dev vx0')
}

/** The forwarding table of a node, a line for each entry: "NETWORK MAC VTEP". */
export async function learnedBy(lab: Lab, node: string): Promise<string[]> {
  return (await lab.client(node).learned()).map(({ mac, network, via }) => `${network} ${mac} ${via}`)
}

/** Gives the NAT router of node2 another public address, while the daemon is stopped. */
export async function changePublicAddress(lab: Lab, address: string): Promise<void> {
  await lab.daemon('node2', 'stop')
  // In a new conntrack zone, the old translations no longer apply.
  await lab.sh(
    'router2',
    `ip address del 192.168.56.12/24 dev wan; ip address add ${address}/24 dev wan
    nft flush chain ip site prerouting; nft flush chain ip site postrouting
    nft add rule ip site prerouting iifname wan ip daddr ${address} dnat to 172.30.0.11
    nft add rule ip site postrouting oifname wan snat to ${address}
    nft add chain ip site zones '{ type filter hook prerouting priority raw; }'
    nft add rule ip site zones ct zone set 1`,
  )
  await lab.daemon('node2', 'start')
}
