// Limits of the kernel and of the systemd units that are nearly reached.
import { type LimitUsage, readDescriptorUsage, readHostUsage } from '../../../../kernel/host-limits.ts'
import { probeSocketBufferBytes, SOCKET_BUFFER_OCTETS } from '../../../../kernel/io/underlay.ts'
import { isInUserNamespace } from '../../../../kernel/namespace/user-namespace.ts'
import { type Check, described, type DoctorParts, findingsOf, type Problem } from '../check.ts'

const NAME = 'host-limits'
/** Above gc_thresh2, up to which a neighbor table keeps unused entries. */
const NEAR_PART = 0.8

type Limit = Omit<LimitUsage, 'sysctl'> & Pick<Problem, 'mend'>

export const hostLimits: Check = {
  ...described(NAME),
  run: async parts => {
    const limits = [...readHostUsage().map(kernelLimit), descriptorLimit(), ...threadLimits(parts)]
    const near = limits.filter(({ max, used }) => used >= max * NEAR_PART)
      .map(({ max, mend, used, what }) => ({ text: `${used} of ${max} ${what} are in use`, mend }))
    return findingsOf(NAME, parts, [...near, ...smallBuffers()])
  },
}

function kernelLimit({ sysctl, ...usage }: LimitUsage): Limit {
  const where = isInUserNamespace() ? "on the container's host; " : ''
  return { ...usage, mend: `sysctl -w ${sysctl}=${usage.max * 2}   # ${where}add it to /etc/sysctl.d/ to keep it` }
}

function descriptorLimit(): Limit {
  const usage = readDescriptorUsage()
  const mend = `set LimitNOFILE=${usage.max * 2} with \`systemctl edit tapmesh\`, then run: systemctl restart tapmesh`
  return { ...usage, what: 'file descriptors of the daemon', mend }
}

/** A task with a limit of its own may be meant to run close to it. */
function threadLimits({ cgroups, state }: DoctorParts): Limit[] {
  const tasks = state.tasks.list().filter(({ pid, resources }) => pid !== null && resources?.limitPids === undefined)
  return [
    { ...cgroups.threadsOf(null), what: 'threads that all tasks share',
      mend: 'tapmesh stats   # shows the threads of each task; the limit is TasksMax= of tapmesh-tasks.service' },
    ...tasks.map(task => ({ ...cgroups.threadsOf(task), what: `threads of task ${task.name}`,
      mend: 'restart the task if it leaks threads or zombie processes; otherwise raise its limit with --limit-pids' })
    ),
  ]
}

function smallBuffers(): Problem[] {
  const wanted = SOCKET_BUFFER_OCTETS
  const granted = isInUserNamespace() ? probeSocketBufferBytes() : wanted
  if (granted >= wanted) return []
  return [{
    text:
      `in this user namespace, the kernel limits the tunnel's socket buffers to ${granted} bytes, so bursts may be lost`,
    mend: `sysctl -w net.core.rmem_max=${wanted} net.core.wmem_max=${wanted}   # on the container's host; then stop `
      + 'and start the daemon',
  }]
}
