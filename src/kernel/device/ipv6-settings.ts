// IPv6 settings of the calling thread's network namespace that take several sysctls.
import { KernelError } from '../../base/errors.ts'
import { ENOENT } from '../constants.ts'
import { readSysctl, type SysctlPath, writeSysctl } from './sysctl.ts'

type Knob = Extract<SysctlPath, readonly ['ipv6', ...string[]]>[3]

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
