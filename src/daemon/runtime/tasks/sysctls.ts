// The kernel parameters of a task. The daemon sets those of the network namespace, and crun those of the IPC namespace.
import { writeFileSync } from 'node:fs'
import { UsageError } from '../../../base/errors.ts'
import type { TaskOptions } from '../../../cluster/services/spec/task-options.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { nodeErrorCode } from '../../../kernel/node-error.ts'

type Given = Pick<TaskOptions, 'sysctls'>

/** As in Docker, users other than root may serve port 80 and ping. */
const DEFAULTS = { 'net.ipv4.ip_unprivileged_port_start': '0', 'net.ipv4.ping_group_range': '0 2147483647' }
/** The daemon keeps setting these on the task's interfaces: endpoints.ts. */
const MANAGED = /^net\.ipv6\.conf\.(?!(?:all|default|lo)\.).*\.(?:accept_ra|addr_gen_mode|router_solicitations)$/

const isOfNetwork = (key: string): boolean => key.startsWith('net.')

export function ipcSysctls({ sysctls = {} }: Given): Record<string, string> {
  return Object.fromEntries(Object.entries(sysctls).filter(([key]) => !isOfNetwork(key)))
}

/** @throws UsageError for a parameter that would not be the task's own */
export function checkSysctls({ netns, sysctls = {} }: Given & { netns?: string | undefined }, isContainer: boolean,
): void {
  for (const key of Object.keys(sysctls)) {
    if (netns !== undefined) throw refusal(key, `${netns} belongs to another program; set it there`)
    if (MANAGED.test(key)) throw refusal(key, 'tapmesh manages it; omit it')
    if (!isContainer && !isOfNetwork(key)) {
      throw refusal(key, "a host process shares the host's IPC namespace; use an image or --rootfs")
    }
  }
}

/** Sets those of a new network namespace, once it has its interfaces. @throws UsageError */
export function setNetworkSysctls(netns: string, { sysctls = {} }: Given): void {
  withNetns(netns, () => {
    for (const [key, value] of Object.entries({ ...DEFAULTS, ...sysctls }).filter(([name]) => isOfNetwork(name))) {
      try {
        writeFileSync(`/proc/sys/${key.replaceAll('.', '/')}`, value, { flag: 'r+' })
      } catch (error) {
        if (!Object.hasOwn(sysctls, key)) continue // a user namespace may refuse a default
        throw refusal(key, nodeErrorCode(error) === 'EINVAL' ? `the kernel rejects the value "${value}"; correct it`
          : 'a network namespace has no such writable parameter; check the name, or set it on the host')
      }
    }
  })
}

function refusal(key: string, reason: string): UsageError {
  return new UsageError(`cannot set sysctl ${key}: ${reason}`, { sysctl: key })
}
