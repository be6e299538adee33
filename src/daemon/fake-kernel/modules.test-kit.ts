// The modules that tests replace, by path below src/ or by the name of a Node module. Add one before you replace it.
import type { EventEmitter } from 'node:events'
import type { Worker } from 'node:worker_threads'
import type { DnsSockets } from '../network/dns/sockets.ts'

export type Modules = {
  'daemon/network/dns/resolv-conf.ts': Omit<typeof import('../network/dns/resolv-conf.ts'), 'HOST_RESOLV_CONF'> & {
    HOST_RESOLV_CONF: string
  }
  'daemon/network/dns/sockets.ts': Omit<typeof import('../network/dns/sockets.ts'), 'DnsSockets'> & {
    DnsSockets: Pick<typeof DnsSockets, 'open'>
  }
  'daemon/network/dns/upstream.ts': typeof import('../network/dns/upstream.ts')
  'daemon/network/host/kernel.ts': typeof import('../network/host/kernel.ts')
  'daemon/network/host/tap.ts': typeof import('../network/host/tap.ts')
  'daemon/runtime/tasks/host-programs.ts': typeof import('../runtime/tasks/host-programs.ts')
  'daemon/runtime/tasks/plan.ts': { TASKS_MAX: number }
  'daemon/runtime/tasks/secret-files.ts': typeof import('../runtime/tasks/secret-files.ts')
  'kernel/device/counters.ts': typeof import('../../kernel/device/counters.ts')
  'kernel/device/features.ts': typeof import('../../kernel/device/features.ts')
  'kernel/device/ipv6-settings.ts': typeof import('../../kernel/device/ipv6-settings.ts')
  'kernel/device/sysctl.ts': typeof import('../../kernel/device/sysctl.ts')
  'kernel/device/tap-device.ts': typeof import('../../kernel/device/tap-device.ts')
  'kernel/file-lock.ts': typeof import('../../kernel/file-lock.ts')
  'kernel/firewall/conntrack-watch.ts': typeof import('../../kernel/firewall/conntrack-watch.ts')
  'kernel/firewall/conntrack.ts': typeof import('../../kernel/firewall/conntrack.ts')
  'kernel/firewall/iptables.ts': typeof import('../../kernel/firewall/iptables.ts')
  'kernel/firewall/nflog.ts': typeof import('../../kernel/firewall/nflog.ts')
  'kernel/firewall/nft-sets.ts': typeof import('../../kernel/firewall/nft-sets.ts')
  'kernel/firewall/nft-watch.ts': typeof import('../../kernel/firewall/nft-watch.ts')
  'kernel/firewall/nft.ts': typeof import('../../kernel/firewall/nft.ts')
  'kernel/firewall/port-rewrite.ts': typeof import('../../kernel/firewall/port-rewrite.ts')
  'kernel/host-limits.ts': typeof import('../../kernel/host-limits.ts')
  'kernel/io/eventfd.ts': typeof import('../../kernel/io/eventfd.ts')
  'kernel/io/underlay.ts': typeof import('../../kernel/io/underlay.ts')
  'kernel/module-probes.ts': typeof import('../../kernel/module-probes.ts')
  'kernel/namespace/netns.ts': typeof import('../../kernel/namespace/netns.ts')
  'kernel/namespace/user-namespace.ts': typeof import('../../kernel/namespace/user-namespace.ts')
  'kernel/native-package.ts': typeof import('../../kernel/native-package.ts')
  'kernel/netlink/address-watch.ts': typeof import('../../kernel/netlink/address-watch.ts')
  'kernel/netlink/address.ts': typeof import('../../kernel/netlink/address.ts')
  'kernel/netlink/device.ts': typeof import('../../kernel/netlink/device.ts')
  'kernel/netlink/leased-address.ts': typeof import('../../kernel/netlink/leased-address.ts')
  'kernel/netlink/link.ts': typeof import('../../kernel/netlink/link.ts')
  'kernel/netlink/neighbour.ts': typeof import('../../kernel/netlink/neighbour.ts')
  'kernel/netlink/netlink-socket.ts': typeof import('../../kernel/netlink/netlink-socket.ts')
  'kernel/netlink/network-watch.ts': typeof import('../../kernel/netlink/network-watch.ts')
  'kernel/netlink/route-scan.ts': typeof import('../../kernel/netlink/route-scan.ts')
  'kernel/netlink/route.ts': typeof import('../../kernel/netlink/route.ts')
  'kernel/netlink/rtnetlink.ts': typeof import('../../kernel/netlink/rtnetlink.ts')
  'kernel/netlink/rule.ts': typeof import('../../kernel/netlink/rule.ts')
  'kernel/netlink/veth.ts': typeof import('../../kernel/netlink/veth.ts')
  'kernel/process/adopted.ts': typeof import('../../kernel/process/adopted.ts')
  'kernel/process/cgroup-devices.ts': typeof import('../../kernel/process/cgroup-devices.ts')
  'kernel/process/cgroup-freezer.ts': typeof import('../../kernel/process/cgroup-freezer.ts')
  'kernel/process/cgroup-limits.ts': typeof import('../../kernel/process/cgroup-limits.ts')
  'kernel/process/cgroup.ts': typeof import('../../kernel/process/cgroup.ts')
  'kernel/process/output-trigger.ts': typeof import('../../kernel/process/output-trigger.ts')
  'kernel/process/processes.ts': typeof import('../../kernel/process/processes.ts')
  'kernel/process/read-program.ts': typeof import('../../kernel/process/read-program.ts')
  'kernel/process/spawn.ts': typeof import('../../kernel/process/spawn.ts')
  'kernel/socket/echo.ts': typeof import('../../kernel/socket/echo.ts')
  'kernel/socket/ip-packets.ts': typeof import('../../kernel/socket/ip-packets.ts')
  'kernel/socket/link-socket.ts': typeof import('../../kernel/socket/link-socket.ts')
  'kernel/socket/listening.ts': typeof import('../../kernel/socket/listening.ts')
  'kernel/socket/pmtu-errors.ts': typeof import('../../kernel/socket/pmtu-errors.ts')
  'kernel/socket/port-holders.ts': typeof import('../../kernel/socket/port-holders.ts')
  'kernel/socket/tcp-listeners.ts': typeof import('../../kernel/socket/tcp-listeners.ts')
  'kernel/socket/unix-listener.ts': typeof import('../../kernel/socket/unix-listener.ts')
  'kernel/syscalls.ts': typeof import('../../kernel/syscalls.ts')
  'node:fs': typeof import('node:fs')
  /** Node does not type `workerData`. */
  'node:worker_threads': { Worker: new(url: URL, options: never) => EventEmitter & Pick<Worker, 'postMessage'> }
}
