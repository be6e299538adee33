// The real daemon in this process, without root. The functions of src/kernel that would change or inspect the host are
// replaced: every change succeeds and leaves no trace. Files and gossip sockets are real, the latter on loopback.
import { AsyncLocalStorage } from 'node:async_hooks'
import { openSync, statSync, writeFileSync } from 'node:fs'
import type { Clock } from '../../base/clock.ts'
import { AbsentError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { tryLockDirectory } from '../../kernel/file-lock.ts'
import type { EchoOptions } from '../../kernel/socket/echo.ts'
import * as syscalls from '../../kernel/syscalls.ts'
import type { Config } from '../common/config.ts'
import type { Daemon } from '../daemon.ts'
import { steadyClock } from './clock.test-kit.ts'
import { importCopy, replacements } from './loader.test-kit.ts'
import { listenerFakes, processes, processFakes, spawnFakes } from './processes.test-kit.ts'
import { FakeWorker } from './workers.test-kit.ts'

/** The others throw, so that a kernel function without a replacement cannot change the host of a test run as root. */
const HARMLESS_CALLS = ['addressOf', 'clockGettime', 'close', 'fcntl', 'madvise', 'mallocTrim', 'mallopt',
  'memfdCreate', 'pipe2', 'read', 'write']

/** IPv4 addresses, as numbers, that reply to no echo request. */
export const silentAddresses = new Set<string>()

const startingHost = new AsyncLocalStorage<string>()
const nothing = (): void => {}
const descriptor = (): number => openSync('/dev/null', 'r')
const absent = (what: string) => (): never => {
  throw new AbsentError(`the fake kernel has no ${what}`)
}
const openNetlink = () =>
  ({ address: startingHost.getStore(), dump: async () => [], change: async () => {}, close: nothing })
const link = (name: string) => ({ index: 2, name, mtu: 1500, mac: null, up: true, running: true, kind: 'tun' })

/** Any file can serve as a namespace. One that does not exist gets a number of its own. */
const inodes = new Map<string, number>()
function netnsInode(path: string): number {
  if (!inodes.has(path)) inodes.set(path, -1 - inodes.size)
  const file = /^\/(?:proc|run)\//.test(path) ? undefined : statSync(path, { throwIfNoEntry: false })
  return file?.ino ?? inodes.get(path)!
}

function openEcho({ onAnswer }: EchoOptions) {
  let isClosed = false
  const send = (destination: string, _size: number, sequence: number): void => void setImmediate(() => {
    if (!isClosed && !silentAddresses.has(destination)) onAnswer({ type: 'reply', sequence, rttMs: 0.25 })
  })
  return { send, counts: () => ({}), close: () => void (isClosed = true) }
}

const KERNEL: Record<string, object> = {
  'syscalls': Object.fromEntries(Object.keys(syscalls).filter(name => !HARMLESS_CALLS.includes(name))
    .map(name => [name, absent(`system call ${name}`)])),
  'native-package': { loadNativePackage: absent('native package') },
  'device/counters': { readDeviceCounts: () => new Map(), readSendDropped: nothing },
  'device/features': { checkMachine: nothing, probeTap: (wanted: unknown) => wanted, probeSteering: () => -1,
    probeUringReads: () => false },
  'device/ipv6-settings': { isIpv6Enabled: () => true, switchIpv6On: nothing },
  'device/sysctl': { readSysctl: (path: string[]) => Number(path[3] !== 'disable_ipv6'), writeSysctl: nothing,
    switchIpv6Off: nothing, readConntrack: () => null, areConntrackEventsOff: () => false, deviceNames: () => [] },
  'device/tap-device': { makeTap: () => ({ fds: [-1], isMultiQueue: false }), closeTap: nothing,
    endPersistence: nothing, openNetnsOfTap: () => null },
  'file-lock': { tryLockDirectory }, // real: it locks only the test's own state directory
  'firewall/conntrack': { deleteFlows: async () => {} },
  'firewall/conntrack-watch': { watchConntrack: () => ({ read: () => ({ connections: [], lost: 0 }),
    list: () => ({ connections: [], isComplete: true }), include: nothing, close: nothing }) },
  'firewall/iptables': { savedFilter: async () => null, hasLegacyFilter: () => false },
  'firewall/nflog': { openPacketLog: async () => ({ read: () => ({ packets: [], lost: 0 }), close: nothing }) },
  'firewall/nft': { changeNft: async () => {}, listNft: async () => [], openNftables: openNetlink,
    nftGeneration: async () => 1 },
  'firewall/nft-sets': { openNftSets: () => ({ names: async () => [], has: () => true, put: () => true, close: nothing }) },
  'firewall/nft-watch': { watchTables: () => nothing },
  'io/eventfd': { makeWake: () => -1, wake: nothing },
  'io/underlay': {
    openUnderlay: ({ address, port }: { address: string; port: number }) =>
      ({ address, port, receivers: [-1], senders: [-1], ports: [49_153], segmentMax: 0, gro: false }),
    closeUnderlay: nothing, takeOverPathMtu: nothing, receiveQueueDrops: () => 0,
  },
  'namespace/netns': { createNetns: nothing, nameNetns: nothing, deleteNetns: nothing, listNetns: () => [],
    hasNetnsName: () => false, netnsInode, openNetns: descriptor,
    withNetns: (_: unknown, run: () => unknown) => run() },
  'netlink/address-watch': { watchAddresses: () => ({ listen: () => nothing, close: nothing }) },
  'netlink/device': { defaultRouteDevice: async () => 'eth1', addressedDevices: async (rt: { address: string }) =>
    [{ device: 'eth1', address: rt.address, prefix: 32, mtu: 1500, isUp: true }] },
  'netlink/link': { linkByName: async (_: unknown, name: string) => link(name), linkByIndex: async () => link('eth1'),
    setLink: async () => {}, deleteLink: async () => {} },
  'netlink/netlink-socket': { openNetlinkSocket: absent('netlink') },
  'netlink/network-watch': { watchNetwork: () => nothing },
  'netlink/route': { deviceTowards: async () => 2 },
  'netlink/route-scan': { scanRoutes: async () => {} },
  'netlink/rtnetlink': { openRtnetlink: openNetlink },
  'process/adopted': { untilEnded: async (pid: number) => void await processes.get(pid)?.ended },
  'process/cgroup': { openCgroupRoot: () => null, makeCgroup: nothing, removeCgroup: nothing, pidsInCgroup: () => [] },
  'process/cgroup-devices': { denyDevices: nothing, probeDevices: (_: unknown, paths: string[]) => paths.map(() => 'rw') },
  'process/cgroup-freezer': { freezeCgroups: async () => {}, thawCgroups: nothing, isFrozen: () => true },
  'process/cgroup-limits': { enableControllers: nothing, writeSettings: nothing, oomKillsIn: () => 0,
    findV1Hierarchy: () => [],
    findHierarchies: () => Object.fromEntries(['cpu', 'memory', 'pids'].map(name =>
      [name, { mount: '/nonexistent', version: 2 }])) },
  'process/processes': processFakes,
  'process/read-program': { readProgram: async () => '' },
  'process/spawn': spawnFakes,
  'socket/echo': { openEcho },
  'socket/listening': { openReserved: descriptor, dropSegments: nothing },
  'socket/pmtu-errors': { hearNarrowPaths: () => nothing },
  'socket/port-holders': { heldPorts: () => [], openPorts: () => new Set(['80/tcp']) },
  'socket/tcp-listeners': { tcpSockets: () => ({ listeners: [], connections: [] }) },
  'socket/unix-listener': listenerFakes,
}
for (const [name, fakes] of Object.entries(KERNEL)) replacements.set(`kernel/${name}.ts`, fakes)
replacements.set('node:worker_threads', { Worker: FakeWorker })
replacements.set('node:fs', { chownSync: nothing, fchownSync: nothing, lchownSync: nothing,
  writeFileSync: (...args: Parameters<typeof writeFileSync>) => {
    if (!/^\/(?:proc|sys)\//.test(String(args[0]))) writeFileSync(...args)
  } })
// These reach the host through Node: its name servers, sockets for a task's namespace, and mount points for secrets.
replacements.set('daemon/network/dns/resolv-conf.ts', { HOST_RESOLV_CONF: '/nonexistent/resolv.conf' })
replacements.set('daemon/network/dns/sockets.ts',
  { DnsSockets: { open: () => ({ look: nothing, close: nothing, bound: { port: 65_053 } }) }, removeNameRules: nothing })
replacements.set('daemon/runtime/tasks/secret-files.ts', { missingPlaces: () => [] })

let hosts = 0

/** Settings with a loopback address that no concurrent daemon has, in this process or in another. */
export function fakeHostSettings(directory: string, name: string): object {
  const address = `127.${1 + (process.pid >> 8) % 254}.${process.pid & 255}.${1 + hosts++ % 254}`
  return { node: { name }, underlay: { address }, paths: { run: directory, state: `${directory}/state` },
    plane: { flows: 1024 }, egress: { enabled: false },
    timers: { failureDetectionMultiplier: 60, keyRotationGapSeconds: 1, reconcileSeconds: 3600 } }
}

/** The host has one interface, eth1, with `underlay.address`. */
export async function startOnFakeKernel(config: Config, log: Log, clock: Clock = steadyClock): Promise<Daemon> {
  const { startDaemon } = await importCopy<typeof import('../daemon.ts')>('daemon/daemon.ts')
  return startingHost.run(config.underlay.address!, () => startDaemon(config, log, clock))
}
