// A narrow path to a client of a published port. Handshakes do not take it, so the host cannot clamp their MSS, and the
// task must learn the MTU from ICMP errors.
import type { Lab } from '../harness/lab.ts'

const TABLE = 77

/** @returns a function that restores the path */
export async function narrowPath(lab: Lab, node: string, client: string, mtu: number): Promise<() => Promise<string>> {
  const ip = client.includes(':') ? 'ip -6' : 'ip -4'
  await lab.sh(node, `${ip} route add ${client} dev eth1 mtu lock ${mtu} table ${TABLE}
    ${ip} rule add fwmark ${TABLE} table ${TABLE}
    nft 'add table inet narrow; add chain inet narrow replies { type filter hook prerouting priority 0; }
      add rule inet narrow replies tcp flags & syn != 0 accept
      add rule inet narrow replies iifname tm-ingress meta mark set ${TABLE}'`)
  return () =>
    lab.sh(node, `nft delete table inet narrow; ${ip} rule del fwmark ${TABLE}; ${ip} route flush table ${TABLE}`)
}
