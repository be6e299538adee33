// The Linux capabilities of a task: a default set, changed by --cap-add and --cap-drop as in Docker.
import { readFileSync } from 'node:fs'
import { AbsentError, UsageError } from '../../../base/errors.ts'
import { LINUX_CAPABILITIES, type TaskOptions } from '../../../cluster/services/spec/task-options.ts'

type Changes = Pick<TaskOptions, 'capAdd' | 'capDrop'>

/** In Docker it is harmless only because a cgroup refuses devices, and our cgroups do not. */
const MKNOD = 'CAP_MKNOD'
/** Docker's default set without MKNOD. */
const CONTAINER_DEFAULTS = [
  'CHOWN', 'DAC_OVERRIDE', 'FSETID', 'FOWNER', 'NET_RAW', 'SETGID', 'SETUID', 'SETFCAP', 'SETPCAP',
  'NET_BIND_SERVICE', 'SYS_CHROOT', 'KILL', 'AUDIT_WRITE',
].map(name => `CAP_${name}`)

export function containerCapabilities(task: Changes): string[] {
  return changed(CONTAINER_DEFAULTS, task).filter(name => name !== MKNOD)
}

/** null: all of the daemon's, which a host process inherits. */
export function hostCapabilities(task: Changes): string[] | null {
  return (task.capDrop ?? []).length === 0 ? null : changed(ownCapabilities(), task)
}

/** @throws UsageError or AbsentError when the task cannot have a capability that it names */
export function checkCapabilities({ capAdd = [] }: Changes, isContainer: boolean): void {
  if (isContainer && capAdd.includes(MKNOD)) {
    throw new UsageError(`cannot add ${MKNOD}: it would give the container every device of the host; `
      + 'specify --device for those that it needs')
  }
  const missing = capAdd.find(name => name !== 'ALL' && !ownCapabilities().includes(name))
  if (missing === undefined) return
  throw new AbsentError(`cannot add ${missing}: the daemon on this node does not have it; `
    + 'add it to CapabilityBoundingSet= with `systemctl edit tapmesh`', { capability: missing })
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
