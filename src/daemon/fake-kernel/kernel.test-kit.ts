// The real daemon in this process, without root. The functions of src/kernel that would change or inspect the host are
// replaced: every change succeeds and leaves no trace. Files and gossip sockets are real, the latter on loopback.
import { AsyncLocalStorage } from 'node:async_hooks'
import { openSync, statSync, writeFileSync } from 'node:fs'
import type { Clock } from '../../base/clock.ts'
import { AbsentError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { tryLockDirectory } from '../../kernel/file-lock.ts'
import type { AddressWatch } from '../../kernel/netlink/address-watch.ts'
import type { Echo, EchoOptions } from '../../kernel/socket/echo.ts'
import type { LinkSocket } from '../../kernel/socket/link-socket.ts'
import * as syscalls from '../../kernel/syscalls.ts'
import { ARP_SENDER_ADDRESS, ARP_TARGET_ADDRESS, turnArpIntoReply } from '../../wire/arp.ts'
import { ETHER_HEADER_OCTETS } from '../../wire/ether.ts'
import type { Config } from '../common/config.ts'
import type { Daemon } from '../daemon.ts'
import type { DnsSockets } from '../network/dns/sockets.ts'
import { steadyClock } from './clock.test-kit.ts'
import { asInstance, extendReplacements, type Fakes, importCopy, replacements } from './loader.test-kit.ts'
import { makeNetlink } from './netlink.test-kit.ts'
import { listenerFakes, processes, processFakes, spawnFakes } from './processes.test-kit.ts'
import { FakeWorker } from './workers.test-kit.ts'

/** The others throw, so that a kernel function without a replacement cannot change the host of a test run as root. */
const HARMLESS_CALLS = ['addressOf', 'clockGettime', 'close', 'fcntl', 'madvise', 'mallocTrim', 'mallopt',
  'memfdCreate', 'pipe2', 'read', 'write']

/** IPv4 addresses, as numbers, that reply to no echo request. */
export const silentAddresses = new Set<string>()

/** The underlay addresses of the hosts whose eth1 is also on the Ethernet segment 192.0.0.0/16, where no other host is. */
export const lanHosts = new Set<string>()
/** Those of them whose switch port has a carrier, but forwards nothing. */
export const silentPorts = new Set<string>()

const startingHost = new AsyncLocalStorage<string>()
const nothing = (): void => {}
const descriptor = (): number => openSync('/dev/null', 'r')
const absent = (what: string) => (): never => {
  throw new AbsentError(`the fake kernel has no ${what}`)
}
const netlink = makeNetlink(() => ({ address: startingHost.getStore()! }))
const CGROUPS = { mount: '/nonexistent', version: 2 } as const
const link = (name: string) => ({ index: 2, name, mtu: 1500, mac: null, up: true, running: true, kind: 'tun' })

/** Any file can serve as a namespace. One that does not exist gets a number of its own. */
const inodes = new Map<string, number>()
function netnsInode(path: string): number {
  if (!inodes.has(path)) inodes.set(path, -1 - inodes.size)
  const file = /^\/(?:proc|run)\//.test(path) ? undefined : statSync(path, { throwIfNoEntry: false })
  return file?.ino ?? inodes.get(path)!
}

/** The hosts respond to ordinary ARP requests for their own addresses. */
function openLinkSocket(): LinkSocket {
  const responses: Uint8Array[] = []
  const isConnected = (frame: Uint8Array, field: number): boolean => [...lanHosts].some(host => !silentPorts.has(host)
    && frame.subarray(ETHER_HEADER_OCTETS + field).slice(0, 4).join('.') === `192.0.2.${host.split('.')[3]}`)
  return {
    send(_, frame) {
      if (!isConnected(frame, ARP_SENDER_ADDRESS) || !isConnected(frame, ARP_TARGET_ADDRESS)) return
      const response = frame.slice()
      turnArpIntoReply(new DataView(response.buffer), 0, ETHER_HEADER_OCTETS, 0x0200, 1)
      responses.push(response)
    },
    receive: () => responses.shift() ?? null,
    close: nothing,
  }
}

function openEcho({ onAnswer }: EchoOptions): Echo {
  let isClosed = false
  const send = (destination: string, _size: number, sequence: number): void => void setImmediate(() => {
    if (!isClosed && !silentAddresses.has(destination)) onAnswer({ type: 'reply', sequence, rttMs: 0.25 })
  })
  const counts = { sent: 0, replies: 0, errors: 0, refused: 0, failed: 0, forgotten: 0, malformed: 0, unknown: 0,
    forged: 0 }
  return asInstance<Echo>({ send, counts: () => counts, close: () => void (isClosed = true) })
}

const KERNEL: Fakes = {
  'daemon/runtime/tasks/host-programs.ts': { hasHostProgram: () => true, requireHostPrograms: nothing },
  'kernel/syscalls.ts': Object.fromEntries(Object.keys(syscalls).filter(name => !HARMLESS_CALLS.includes(name))
    .map(name => [name, absent(`system call ${name}`)])),
  'kernel/native-package.ts': { loadNativePackage: absent('native package') },
  'kernel/device/counters.ts': { readDeviceCounts: () => new Map(), readSendDropped: () => undefined },
  'kernel/device/features.ts': { checkMachine: nothing, probeTap: wanted => wanted, probeSteering: () => -1,
    probeUringReads: () => false },
  'kernel/device/ipv6-settings.ts': { isIpv6Enabled: () => true, switchIpv6On: nothing },
  'kernel/device/sysctl.ts': { readSysctl: path => Number(path[3] !== 'disable_ipv6'), writeSysctl: nothing,
    switchIpv6Off: nothing, readConntrack: () => null, areConntrackEventsOff: () => false, deviceNames: () => [] },
  'kernel/device/tap-device.ts': { makeTap: () => ({ fds: [-1], isMultiQueue: false }), closeTap: nothing,
    endPersistence: nothing, openNetnsOfTap: () => null },
  'kernel/file-lock.ts': { tryLockDirectory }, // real: it locks only the test's own state directory
  'kernel/firewall/conntrack.ts': { deleteFlows: async () => {} },
  'kernel/firewall/conntrack-watch.ts': { watchConntrack: () => ({ read: () => ({ connections: [], lost: 0 }),
    list: () => ({ connections: [], isComplete: true }), include: nothing, close: nothing }) },
  'kernel/firewall/iptables.ts': { savedFilter: async () => null, hasLegacyFilter: () => false },
  'kernel/firewall/nflog.ts': { openPacketLog: async () => ({ read: () => ({ packets: [], lost: 0 }), close: nothing }) },
  'kernel/firewall/nft.ts': { changeNft: async () => {}, listNft: async () => [], openNftables: netlink.open,
    nftGeneration: async () => 1, hasNft: () => true },
  'kernel/firewall/nft-sets.ts': { openNftSets: () => ({ names: async () => [], has: () => true, put: () => true, close: nothing }) },
  'kernel/firewall/nft-watch.ts': { watchTables: () => nothing },
  'kernel/host-limits.ts': { raiseHostLimits: () => [], readHostUsage: () => [],
    readDescriptorUsage: () => ({ used: 0, max: 1024 }) },
  'kernel/io/eventfd.ts': { makeWake: () => -1, wake: nothing },
  'kernel/io/underlay.ts': {
    openUnderlay: ({ address, port }) =>
      ({ address, port, receivers: [-1], senders: [-1], ports: [49_153], segmentMax: 0, gro: false }),
    closeUnderlay: nothing, takeOverPathMtu: nothing, receiveQueueDrops: () => 0,
  },
  'kernel/module-probes.ts': { probeModules: async () => ({ missing: [], failure: null }), hasOverlayFs: () => true },
  'kernel/namespace/netns.ts': { createNetns: nothing, nameNetns: nothing, deleteNetns: nothing, listNetns: () => [],
    hasNetnsName: () => false, netnsInode, openNetns: descriptor,
    withNetns: (_, run) => run(), startIn: (_, start) => start() },
  'kernel/namespace/user-namespace.ts': { isInUserNamespace: () => false, maySetGroups: () => true },
  'kernel/netlink/address-watch.ts': { watchAddresses: () => asInstance<AddressWatch>({ listen: () => nothing, close: nothing }) },
  'kernel/netlink/address.ts': { addresses: async rt => !lanHosts.has(netlink.placeOf(rt).address) ? []
    : [{ index: 2, family: 2, address: `192.0.2.${netlink.placeOf(rt).address.split('.')[3]}`, prefix: 16 }] },
  'kernel/netlink/device.ts': { defaultRouteDevice: async () => 'eth1', addressedDevices: async rt =>
    [{ device: 'eth1', address: netlink.placeOf(rt).address, prefix: 32, mtu: 1500, isUp: true }] },
  'kernel/netlink/link.ts': { linkByName: async (_, name) => link(name),
    linkByIndex: async rt => ({ ...link('eth1'), ...lanHosts.has(netlink.placeOf(rt).address) && { mac: '02:00:00:00:00:01' } }),
    setLink: async () => {}, deleteLink: async () => {} },
  'kernel/netlink/netlink-socket.ts': { openNetlinkSocket: absent('netlink') },
  'kernel/netlink/network-watch.ts': { watchNetwork: () => nothing },
  'kernel/netlink/route.ts': { deviceTowards: async () => 2 },
  'kernel/netlink/route-scan.ts': { scanRoutes: async () => {} },
  'kernel/netlink/rtnetlink.ts': { openRtnetlink: netlink.open },
  'kernel/process/adopted.ts': { untilEnded: async pid => void await processes.get(pid)?.ended },
  'kernel/process/cgroup.ts': { openCgroupRoot: () => null, makeCgroup: nothing, removeCgroup: nothing, pidsInCgroup: () => [] },
  'kernel/process/cgroup-devices.ts': { allowOnlyDevices: nothing, denyDevices: nothing,
    probeDevices: (_, paths) => paths.map(() => 'rw') },
  'kernel/process/cgroup-freezer.ts': { freezeCgroups: async () => {}, thawCgroups: nothing, isFrozen: () => true },
  'kernel/process/cgroup-limits.ts': { enableControllers: nothing, writeSettings: nothing, oomKillsIn: () => 0,
    findV1Hierarchy: () => [],
    findHierarchies: () => ({ cpu: CGROUPS, memory: CGROUPS, pids: CGROUPS }) },
  'kernel/process/output-trigger.ts': { openOutputTrigger: () => null },
  'kernel/process/processes.ts': processFakes,
  'kernel/process/read-program.ts': { readProgram: async () => '' },
  'kernel/process/spawn.ts': spawnFakes,
  'kernel/socket/echo.ts': { openEcho },
  'kernel/socket/ip-packets.ts': { sendIpPackets: nothing },
  'kernel/socket/link-socket.ts': { openLinkSocket },
  'kernel/socket/listening.ts': { openReserved: descriptor, dropSegments: nothing },
  'kernel/socket/pmtu-errors.ts': { hearNarrowPaths: () => nothing },
  'kernel/socket/port-holders.ts': { heldPorts: () => [], openPorts: () => new Set(['80/tcp']) },
  'kernel/socket/tcp-listeners.ts': { tcpSockets: () => ({ listeners: [], connections: [] }) },
  'kernel/socket/unix-listener.ts': listenerFakes,
}
extendReplacements(KERNEL)
replacements.set('node:worker_threads', { Worker: FakeWorker })
replacements.set('node:fs', { chownSync: nothing, fchownSync: nothing, lchownSync: nothing,
  writeFileSync: (...args) => {
    if (!/^\/(?:proc|sys)\//.test(String(args[0]))) writeFileSync(...args)
  } })
// These reach the host through Node: its name servers, sockets for a task's namespace, and mount points for secrets.
replacements.set('daemon/network/dns/resolv-conf.ts', { HOST_RESOLV_CONF: '/nonexistent/resolv.conf' })
replacements.set('daemon/network/dns/sockets.ts', { removeNameRules: nothing, DnsSockets: { open: () =>
  asInstance<DnsSockets>({ look: nothing, drain: async () => {}, close: nothing,
    bound: { udp: -1, tcp: -1, port: 65_053 } }) } })
replacements.set('daemon/runtime/tasks/secret-files.ts', { missingPlaces: () => [] })

let hosts = 0

/** Settings with a loopback address that no concurrent daemon has, in this process or in another. */
export function fakeHostSettings(directory: string, name: string): object {
  const address = `127.${1 + (process.pid >> 8) % 254}.${process.pid & 255}.${1 + hosts++ % 254}`
  return { node: { name }, underlay: { address }, paths: { run: directory, state: `${directory}/state` },
    plane: { flows: 1024 }, egress: { enabled: false }, dns: { forwardShortNames: false },
    timers: { failureDetectionMultiplier: 60, keyRotationGapSeconds: 1, reconcileSeconds: 3600 } }
}

/** The host has one interface, eth1, with `underlay.address`. */
export async function startOnFakeKernel(config: Config, log: Log, clock: Clock = steadyClock): Promise<Daemon> {
  const { startDaemon } = await importCopy<typeof import('../daemon.ts')>('daemon/daemon.ts')
  return startingHost.run(config.underlay.address!, () => startDaemon(config, log, clock))
}
