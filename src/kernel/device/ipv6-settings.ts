// IPv6 settings of the calling thread's network namespace that take several sysctls.
import { readdirSync } from 'node:fs'
import { KernelError } from '../../base/errors.ts'
import { ENOENT } from '../constants.ts'
import { readSysctl, type SysctlPath, writeSysctl } from './sysctl.ts'

type Knob = Extract<SysctlPath, readonly ['ipv6', ...string[]]>[3]

/** `forwarding` and `accept_ra` of an interface, which make it act as a host or as a router. */
export type RouterRole = Readonly<{ device: string; forwarding: number; acceptRa: number }>

/** Of accept_ra: also while forwarding is on. */
const ACCEPT_ALWAYS = 2

/** False if IPv6 is disabled by sysctl, or missing from the kernel. */
export function isIpv6Enabled(device = 'all'): boolean {
  return read(device, 'disable_ipv6') === 0
}

/**
 * For an interface whose addresses and routes tapmesh sets: it generates no address, and ignores router advertisements
 * and redirects. Does nothing if the interface has no IPv6, as below an MTU of 1,280.
 * @param forwards also forward what it receives, if the kernel can do that for a single interface
 */
export function switchIpv6On(device: string, forwards = true): void {
  const settings = [['addr_gen_mode', 1], ['accept_ra', 0], ['accept_redirects', 0], ['disable_ipv6', 0]] as const
  for (const [knob, value] of settings) ensure(device, knob, value)
  if (forwards) ensure(device, 'force_forwarding', 1)
}

/** Since Linux 6.17. */
export function hasForceForwarding(): boolean {
  return read('lo', 'force_forwarding') !== null
}

/** New interfaces act as routers. Every write to all.forwarding also sets this. */
export function isRouterByDefault(): boolean {
  return read('default', 'forwarding') === 1
}

export function readRouterRoles(): RouterRole[] {
  return readdirSync('/proc/sys/net/ipv6/conf').filter(name => name !== 'all' && name !== 'default').flatMap(device => {
    const [forwarding, acceptRa] = [read(device, 'forwarding'), read(device, 'accept_ra')]
    return forwarding === null || acceptRa === null ? [] : [{ device, forwarding, acceptRa }]
  })
}

/**
 * Switches forwarding and keeps the role of each interface. By itself, all.forwarding=1 turns them into routers, which
 * deletes the default routes from router advertisements and ignores further ones. Only the setting for `all` decides
 * whether packets are forwarded. After an interruption, call it again with the same roles.
 */
export function setGlobalForwarding(isOn: boolean, roles: readonly RouterRole[]): void {
  const listeners = roles.filter(({ acceptRa, forwarding }) => acceptRa === 1 && forwarding === 0)
  for (const { device } of listeners) ensure(device, 'accept_ra', ACCEPT_ALWAYS)
  ensure('all', 'forwarding', Number(isOn))
  ensure('default', 'forwarding', 0)
  for (const { device, forwarding } of roles) ensure(device, 'forwarding', forwarding)
  for (const { acceptRa, device } of listeners) ensure(device, 'accept_ra', acceptRa)
}

/** null: the interface or the setting does not exist. */
function read(device: string, knob: Knob): number | null {
  return unlessMissing(() => readSysctl(['ipv6', 'conf', device, knob]))
}

function ensure(device: string, knob: Knob, value: number): void {
  if ((read(device, knob) ?? value) !== value) unlessMissing(() => writeSysctl(['ipv6', 'conf', device, knob], value))
}

export function unlessMissing<T>(use: () => T): T | null {
  try {
    return use()
  } catch (error) {
    if (error instanceof KernelError && error.errno === ENOENT) return null
    throw error
  }
}
