// Detects a user namespace, such as an unprivileged LXC container, where capabilities do not apply to the host's
// resources: user_namespaces(7).
import { readOrEmpty } from '../../base/read-file.ts'

export function isInUserNamespace(): boolean {
  const map = readOrEmpty('/proc/self/uid_map')
  return map !== '' && !/^\s*0\s+0\s+4294967295\s*$/.test(map)
}

/** A user namespace that was created without privileges refuses setgroups(2). */
export function maySetGroups(): boolean {
  return readOrEmpty('/proc/self/setgroups').trim() !== 'deny'
}
