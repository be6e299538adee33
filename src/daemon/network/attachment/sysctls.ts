// The kernel parameters of a task's network namespace.
import { writeFileSync } from 'node:fs'
import { UsageError } from '../../../base/errors.ts'
import type { TaskOptions } from '../../../cluster/services/spec/task-options.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { nodeErrorCode } from '../../../kernel/node-error.ts'

/** As in Docker, users other than root may serve port 80 and ping. */
const DEFAULTS = { 'net.ipv4.ip_unprivileged_port_start': '0', 'net.ipv4.ping_group_range': '0 2147483647' }

export const isNetworkSysctl = (key: string): boolean => key.startsWith('net.')

/** Sets the task's parameters, once its namespace has its interfaces. @throws UsageError */
export function setNetworkSysctls(netns: string, { sysctls = {} }: Pick<TaskOptions, 'sysctls'>,
  defaults: Readonly<Record<string, string>> = DEFAULTS): void {
  withNetns(netns, () => {
    for (const [key, value] of Object.entries({ ...defaults, ...sysctls }).filter(([name]) => isNetworkSysctl(name))) {
      try {
        writeFileSync(`/proc/sys/${key.replaceAll('.', '/')}`, value, { flag: 'r+' })
      } catch (error) {
        if (!Object.hasOwn(sysctls, key)) continue // a user namespace may refuse a default
        throw sysctlError(key, nodeErrorCode(error) === 'EINVAL' ? `the kernel rejects the value "${value}"; correct it`
          : 'a network namespace has no such writable parameter; check the name, or set it on the host')
      }
    }
  })
}

export function sysctlError(key: string, reason: string): UsageError {
  return new UsageError(`cannot set sysctl ${key}: ${reason}`, { sysctl: key })
}
