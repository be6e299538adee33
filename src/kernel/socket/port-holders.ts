// Which programs of this machine have which ports: the sockets of a network namespace,
// and the descriptors of all processes.
import { closeSync, openSync, readlinkSync } from 'node:fs'
import type { Family } from '../../base/ip.ts'
import { nextTurn } from '../../base/next-turn.ts'
import { listOrEmpty, readOrEmpty } from '../../base/read-file.ts'
import { withNetns } from '../namespace/netns.ts'
import { type Listener, tcpListeners } from './tcp-listeners.ts'

type Transport = 'tcp' | 'udp'
type HeldPort = Readonly<{
  protocol: Transport
  port: number
  inode: string
  /** At a loopback address, where nobody else reaches it. */
  isLocal: boolean
  /** Absent: it is bound to "::", and may accept both families. */
  family?: Family
}>

/** proc(5), /proc/net/tcp: the states in which a port is held for whoever comes. */
const TCP_LISTENS = '0A'
const UDP_UNCONNECTED = '07'
/** 127.0.0.0/8, also as IPv6 has it, and ::1: words of 32 bits in the order of this machine. */
const LOOPBACK = /^(?:0{16}FFFF0000)?[\dA-F]{6}7F$|^0{24}01000000$/
const IPV4 = /^(?:0{16}FFFF0000)?[\dA-F]{8}$/
const LOCAL_FIELD = 1
const STATE_FIELD = 3
const INODE_FIELD = 9
const DESCRIPTORS_PER_TURN = 256

/** Ports on which somebody waits for others, of IPv4 and IPv6. One may be there several times. */
export function heldPorts(): HeldPort[] {
  return [...tcpPorts('self'), ...portsByProc('self', 'udp')]
}

function tcpPorts(pid: number | 'self'): HeldPort[] {
  return (pid === 'self' ? tcpListeners() : listenersBeside(pid))?.map(({ address, inode, isIpv6Only, port }) => ({
    protocol: 'tcp', port, inode: String(inode), ...scopeOf(address.swap32().toString('hex').toUpperCase()),
    ...isIpv6Only && { family: 6 },
  })) ?? portsByProc(pid, 'tcp')
}

/** @param address as in /proc/net/tcp */
function scopeOf(address: string): Pick<HeldPort, 'isLocal' | 'family'> {
  return { isLocal: LOOPBACK.test(address), ...!/^0{32}$/.test(address) && { family: IPV4.test(address) ? 4 : 6 } }
}

/** Null also when the process has ended, or we may not go there. */
function listenersBeside(pid: number): Listener[] | null {
  let fd: number | undefined
  try {
    fd = openSync(`/proc/${pid}/ns/net`, 'r')
    return withNetns(fd, tcpListeners)
  } catch {
    return null
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}

function portsByProc(pid: number | 'self', protocol: Transport): HeldPort[] {
  return ['', '6'].flatMap(family => portsIn(readOrEmpty(`/proc/${pid}/net/${protocol}${family}`), protocol))
}

/** Ports from which the kernel chooses for who names none: ip_local_port_range, ip-sysctl.rst. */
export function localPortRange(): Readonly<{ first: number; last: number }> {
  const [first = 32_768, last = 60_999] = readOrEmpty('/proc/sys/net/ipv4/ip_local_port_range')
    .trim().split(/\s+/).filter(text => text !== '').map(Number)
  return { first, last }
}

/**
 * Ports at which others reach programs in the network namespace of this process: "80/tcp". A client's
 * socket for datagrams looks like a server's, but for its port, which the kernel has chosen.
 * @param served ports of servers for certain
 * @param owners see reachable()
 */
export function openPorts(pid: number, served: readonly string[] = [], owners?: readonly number[]): Set<string> {
  const held = [...tcpPorts(pid), ...portsByProc(pid, 'udp')]
  let range: ReturnType<typeof localPortRange> | undefined
  const isServer = ({ port, protocol }: HeldPort): boolean => {
    if (protocol === 'tcp' || served.includes(`${port}/udp`)) return true
    range ??= localPortRange()
    return port < range.first || port > range.last
  }
  return new Set(reachable(held, owners).filter(isServer).map(({ port, protocol }) => `${port}/${protocol}`))
}

/** @param owners in a shared namespace: only the sockets of these processes count, and loopback has clients too */
function reachable(held: readonly HeldPort[], owners: readonly number[] | undefined): HeldPort[] {
  if (owners === undefined) return held.filter(({ isLocal }) => !isLocal)
  const own = new Set(held.length === 0 ? [] : owners.flatMap(socketsOf))
  return held.filter(({ inode }) => own.has(inode))
}

/**
 * The bound TCP and UDP sockets in the network namespace of this process. These are counters, whereas listing the
 * sockets walks tables that all namespaces share.
 */
export function socketCount(pid: number): number {
  const text = readOrEmpty(`/proc/${pid}/net/sockstat`) + readOrEmpty(`/proc/${pid}/net/sockstat6`)
  return [...text.matchAll(/^(?:TCP|UDP)6?: inuse (\d+)/gm)].reduce((sum, [, count]) => sum + Number(count), 0)
}

/** Sockets by which others reach a TCP port in the network namespace of this process, by inode. */
export function listeners(pid: number, port: number, owners?: readonly number[]): Set<string> {
  return new Set(reachable(tcpPorts(pid).filter(one => one.port === port), owners).map(({ inode }) => inode))
}

/** Whether the process has one of these sockets open. */
export function hasSocket(pid: number, inodes: ReadonlySet<string>): boolean {
  return listOrEmpty(`/proc/${pid}/fd`).some(fd => inodes.has(socketAt(pid, fd)))
}

const socketsOf = (pid: number): string[] => listOrEmpty(`/proc/${pid}/fd`).map(fd => socketAt(pid, fd))

/** Its inode; empty if the descriptor is not a socket. */
function socketAt(pid: number, fd: string): string {
  return /^socket:\[(\d+)\]$/.exec(linkOf(`/proc/${pid}/fd/${fd}`))?.[1] ?? ''
}

/** @param table the text of /proc/net/tcp, tcp6, udp or udp6 */
export function portsIn(table: string, protocol: Transport): HeldPort[] {
  const wanted = protocol === 'tcp' ? TCP_LISTENS : UDP_UNCONNECTED
  return table.split('\n').slice(1).flatMap(line => {
    const fields = line.trim().split(/\s+/)
    const [address = '', digits = ''] = fields[LOCAL_FIELD]?.split(':') ?? []
    const port = parseInt(digits, 16)
    const inode = fields[INODE_FIELD]
    return fields[STATE_FIELD] !== wanted || inode === undefined || !(port > 0) ? []
      : [{ protocol, port, inode, ...scopeOf(address) }]
  })
}

/** "nginx (pid 12)" for each socket that a process has open, by inode. */
export function programsOf(inodes: ReadonlySet<string>): Map<string, string> {
  const search = searchDescriptors(inodes)
  for (;;) {
    const { done, value } = search.next()
    if (done) return value
  }
}

/** As programsOf(), without blocking the thread on a host with many open files. */
export async function programsInTurns(inodes: ReadonlySet<string>): Promise<Map<string, string>> {
  const search = searchDescriptors(inodes)
  for (;; await nextTurn()) {
    const { done, value } = search.next()
    if (done) return value
  }
}

/** Yields after every DESCRIPTORS_PER_TURN descriptors. */
function* searchDescriptors(inodes: ReadonlySet<string>): Generator<void, Map<string, string>> {
  const found = new Map<string, string>()
  let count = 0
  for (const pid of listOrEmpty('/proc').filter(name => /^\d+$/.test(name)).map(Number)) {
    if (found.size === inodes.size) break
    for (const fd of listOrEmpty(`/proc/${pid}/fd`)) {
      if (++count % DESCRIPTORS_PER_TURN === 0) yield
      const inode = socketAt(pid, fd)
      if (!inodes.has(inode) || found.has(inode)) continue
      found.set(inode, `${readOrEmpty(`/proc/${pid}/comm`).trim() || 'a process'} (pid ${pid})`)
    }
  }
  return found
}

function linkOf(path: string): string {
  try {
    return readlinkSync(path)
  } catch {
    return ''
  }
}
