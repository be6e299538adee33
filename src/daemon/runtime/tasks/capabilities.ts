// The Linux capabilities of a task: a default set, changed by --cap-add and --cap-drop as in Docker.
import { readFileSync } from 'node:fs'
import { AbsentError } from '../../../base/errors.ts'
import { LINUX_CAPABILITIES } from '../../../base/linux-capabilities.ts'
import type { TaskOptions } from '../../../cluster/services/spec/task-options.ts'
import { isInUserNamespace } from '../../../kernel/namespace/user-namespace.ts'

type Changes = Pick<TaskOptions, 'capAdd' | 'capDrop'>

/** Set by the systemd unit: the only capabilities that a host program has without --cap-add. */
const HOST_DEFAULTS_VARIABLE = 'TAPMESH_HOST_PROGRAM_CAPABILITIES'
const MKNOD = 'CAP_MKNOD'
const SYS_NICE = 'CAP_SYS_NICE'
/** Docker's default set without MKNOD. */
const CONTAINER_DEFAULTS = [
  'CHOWN', 'DAC_OVERRIDE', 'FSETID', 'FOWNER', 'NET_RAW', 'SETGID', 'SETUID', 'SETFCAP', 'SETPCAP',
  'NET_BIND_SERVICE', 'SYS_CHROOT', 'KILL', 'AUDIT_WRITE',
].map(name => `CAP_${name}`)

export function containerCapabilities(task: Changes): string[] {
  return changed(CONTAINER_DEFAULTS, task).filter(name => name !== MKNOD || mayCreateDevices(task))
}

/**
 * MKNOD is harmless only in a cgroup that denies the host's devices (devices.ts). That also denies bind-mounted ones,
 * so ALL does not include it.
 */
export function mayCreateDevices({ capAdd = [] }: Changes): boolean {
  return capAdd.includes(MKNOD)
}

/**
 * By default those that the unit lists, or else the daemon's. Root does not get SYS_NICE, because with real-time
 * scheduling it could starve the host. For other users this is only the bounding set.
 * null: all of the daemon's, which a host process inherits.
 */
export function hostCapabilities(task: Changes, uid: number): string[] | null {
  const own = ownCapabilities()
  const listed = process.env[HOST_DEFAULTS_VARIABLE]?.split(/\s+/) ?? own
  const defaults = own.filter(name => listed.includes(name) && (name !== SYS_NICE || uid !== 0))
  // Dropping a capability needs SETPCAP.
  const kept = changed(own.includes('CAP_SETPCAP') ? defaults : own, task)
  return own.every(name => kept.includes(name)) ? null : kept
}

/** Whether a host program that runs as root gets RLIMIT_NICE instead of SYS_NICE, so that it can lower its nice value. */
export function mayLowerNice({ capDrop = [] }: Changes): boolean {
  if (isInUserNamespace()) return false
  const own = ownCapabilities()
  return own.includes(SYS_NICE) && own.includes('CAP_SYS_RESOURCE') && !capDrop.includes(SYS_NICE) && !capDrop.includes('ALL')
}

/** @throws AbsentError when the task cannot have a capability that it names */
export function checkCapabilities({ capAdd = [] }: Changes): void {
  const missing = capAdd.find(name => name !== 'ALL' && !ownCapabilities().includes(name))
  if (missing === undefined) return
  throw new AbsentError(`cannot add ${missing}: the daemon on this node does not have it; `
    + 'check CapabilityBoundingSet= in `systemctl cat tapmesh`, or the container that the daemon runs in',
  { capability: missing })
}

function changed(defaults: readonly string[], { capAdd = [], capDrop = [] }: Changes): string[] {
  const isKept = (name: string): boolean => !capDrop.includes(name)
  if (capAdd.includes('ALL')) return ownCapabilities().filter(isKept)
  return [...new Set([...capDrop.includes('ALL') ? [] : defaults.filter(isKept), ...capAdd])]
}

/** The daemon's bounding set, which no task can exceed. */
function ownCapabilities(): string[] {
  const bits = BigInt(`0x${/^CapBnd:\s*(\w+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]}`)
  return LINUX_CAPABILITIES.filter((_, n) => (bits >> BigInt(n) & 1n) === 1n)
}
