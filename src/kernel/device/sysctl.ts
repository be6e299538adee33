// The few kernel settings that are ours to change, each of one device in a network namespace.
// Synchronous: /proc/sys/net shows the network namespace of the thread that opens a file there, so
// these work inside `withNetns`.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { KernelError, UsageError } from '../../base/errors.ts'
import { readOrEmpty } from '../../base/read-file.ts'
import { kernelErrorOf, nodeErrorCode } from '../node-error.ts'

/**
 * Documentation/networking/ip-sysctl.rst:
 * accept_ra             0: believe no router advertisement
 * router_solicitations  0: do not ask for any
 * addr_gen_mode         1: make no link-local address by itself
 * disable_ipv6          1: no IPv6 on this device
 * accept_redirects      0: ignore ICMPv6 redirects
 * forwarding            of `all`, 1: forward packets; of a device, 1: act as a router in neighbor discovery
 * force_forwarding      1: forward what this device receives, whatever `all` says (Linux 6.17)
 *
 * and of IPv4:
 * accept_local    1: what comes in may be from an address of this host
 * forwarding      1: what comes in and is for others is passed on; of `all`: this host is a router
 * route_localnet  1: 127.0.0.0/8 may come and go here
 * rp_filter       0, 2: what comes in from an address may leave to it by another device; 1: may not
 */
const DEVICE_KNOBS = {
  ipv6: ['accept_ra', 'router_solicitations', 'addr_gen_mode', 'disable_ipv6', 'accept_redirects', 'forwarding',
    'force_forwarding'],
  ipv4: ['accept_local', 'forwarding', 'route_localnet', 'rp_filter'],
} as const

type Knobs = typeof DEVICE_KNOBS
export type DeviceKnob = Knobs[keyof Knobs][number]

/** Below /proc/sys/net. The third is a device name, or `all`, or `default` for devices to come. */
export type SysctlPath = {
  [Family in keyof Knobs]: readonly [Family, 'conf', string, Knobs[Family][number]]
}[keyof Knobs]

/** @throws KernelError ENOENT (no such device here, or no IPv6 at all), EROFS, EACCES */
export function readSysctl(path: SysctlPath): number {
  const file = fileOf(path)
  try {
    return Number(readFileSync(file, 'utf8'))
  } catch (error) {
    throw refusal(error, file)
  }
}

/** @throws KernelError as `readSysctl`, and EINVAL for a value that the kernel does not take */
export function writeSysctl(path: SysctlPath, value: number): void {
  const file = fileOf(path)
  try {
    writeFileSync(file, String(value), { flag: 'r+' })
  } catch (error) {
    throw refusal(error, file)
  }
}

/** As sysctl(8) takes it. */
export function sysctlName(path: SysctlPath): string {
  return ['net', ...path].map(part => part.replaceAll('.', '/')).join('.')
}

/** Of all devices. On a host with many tasks, this is much faster than a netlink dump. */
export function deviceNames(): string[] {
  return readdirSync('/proc/sys/net/ipv4/conf').filter(name => name !== 'all' && name !== 'default')
}

/** False after booting with ipv6.disable=1, or without the ipv6 module. */
export function hasKernelIpv6(): boolean {
  return existsSync('/proc/sys/net/ipv6')
}

/** For a device that is to have IPv4 only. Where there is no IPv6, or no right to it, that is so. */
export function switchIpv6Off(device: string): void {
  try {
    const path = ['ipv6', 'conf', device, 'disable_ipv6'] as const
    if (readSysctl(path) !== 1) writeSysctl(path, 1)
  } catch (error) {
    if (!(error instanceof KernelError)) throw error
  }
}

/** Connections that netfilter follows in this network namespace; null: it follows none. */
export function readConntrack(): { count: number; max: number } | null {
  try {
    const [count, max] = ['count', 'max'].map(name =>
      Number(readFileSync(`/proc/sys/net/netfilter/nf_conntrack_${name}`, 'utf8')))
    return { count: count!, max: max! }
  } catch {
    return null
  }
}

/** @throws UsageError for a path that is none of ours, however it came through the types */
function fileOf(path: SysctlPath): string {
  const [family, kind, device, knob] = path
  const known = kind === 'conf' && Object.hasOwn(DEVICE_KNOBS, family)
    && (DEVICE_KNOBS[family] as readonly string[]).includes(knob)
  if (!known || path.length !== 4) {
    throw new UsageError(`net.${path.join('.')} is not a sysctl that tapmesh manages`)
  }
  if (device === '' || device === '.' || device === '..' || /[/\0]/.test(device)) {
    throw new UsageError(`invalid interface name "${device}"`)
  }
  return `/proc/sys/net/${path.join('/')}`
}

function refusal(error: unknown, file: string): unknown {
  const missing = nodeErrorCode(error) === 'ENOENT'
  const hint = missing ? 'no such device in this network namespace, or the kernel has no IPv6' : ''
  return kernelErrorOf(error, hint, file)
}

export function areConntrackEventsOff(): boolean {
  return readOrEmpty('/proc/sys/net/netfilter/nf_conntrack_events').trim() === '0'
}
