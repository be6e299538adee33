// Kubernetes and Nomad as scripts/setup has unpacked them, and what a lab host needs to run them.
import { join } from 'node:path'
import type { Lab } from '../harness/lab.ts'
import { type Needs, ORCHESTRATORS } from '../harness/needs.ts'

/** kube-apiserver, kubelet, kubectl, etcd, coredns, nomad and others. */
export const BIN = join(ORCHESTRATORS, 'bin')
/** bandwidth, bridge, loopback and portmap. */
export const CNI_PLUGINS = join(ORCHESTRATORS, 'lib', 'cni')
export const NEEDS: Needs = { orchestrators: true, cgroup2: true, tools: ['busybox', 'curl', 'iptables', 'nft'] }

/**
 * Gives a host its own /opt, /var/cache and /var/log, which are otherwise the machine's, the standard plugins in
 * /opt/cni/bin, and an empty /etc/cni/net.d. /run becomes shared, so that the daemon sees the network namespaces that a
 * runtime mounts.
 */
export async function prepareHost(lab: Lab, host: string): Promise<void> {
  await lab.sh(host, `mount --make-rshared /run
    mkdir -p /run/opt/{new,work}
    mount -t overlay -o lowerdir=/opt,upperdir=/run/opt/new,workdir=/run/opt/work overlay /opt
    mount -t tmpfs log /var/log
    mount -t tmpfs cache /var/cache
    rm -rf /opt/cni /etc/cni; mkdir -p /opt/cni/bin /etc/cni/net.d
    cp '${CNI_PLUGINS}'/* /opt/cni/bin`)
}

/** The words that run `command` in its own cgroup namespace, for `lab.start`. Call prepareHost first. */
export function inOwnCgroups(name: string, ...command: string[]): string[] {
  return [join(import.meta.dirname, 'own-cgroups.sh'), name, ...command]
}
