// The kernel parameters of a task. The daemon sets those of the network namespace, and crun those of the IPC namespace.
import type { TaskOptions } from '../../../cluster/services/spec/task-options.ts'
import { isNetworkSysctl, sysctlError } from '../../network/attachment/sysctls.ts'

type Given = Pick<TaskOptions, 'sysctls'>

/** The daemon keeps setting these on the task's interfaces: endpoints.ts. */
const MANAGED = /^net\.ipv6\.conf\.(?!(?:all|default|lo)\.).*\.(?:accept_ra|addr_gen_mode|router_solicitations)$/

export function ipcSysctls({ sysctls = {} }: Given): Record<string, string> {
  return Object.fromEntries(Object.entries(sysctls).filter(([key]) => !isNetworkSysctl(key)))
}

/** @throws UsageError for a parameter that would not be the task's own */
export function checkSysctls({ netns, sysctls = {} }: Given & { netns?: string | undefined }, isContainer: boolean,
): void {
  for (const key of Object.keys(sysctls)) {
    if (netns !== undefined) throw sysctlError(key, `${netns} belongs to another program; set it there`)
    if (MANAGED.test(key)) throw sysctlError(key, 'tapmesh manages it; omit it')
    if (!isContainer && !isNetworkSysctl(key)) {
      throw sysctlError(key, "a host process shares the host's IPC namespace; use an image or --rootfs")
    }
  }
}
