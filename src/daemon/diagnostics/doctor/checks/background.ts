// Background work of the daemon that is failing or stuck: see base/loop.ts.
import { LimitError, messageOf, NoMajorityError } from '../../../../base/errors.ts'
import type { LoopFault } from '../../../../base/loop.ts'
import { StorageError } from '../../../../base/storage-error.ts'
import { printableLine } from '../../../../base/text.ts'
import { RpcError } from '../../../../cluster/rpc/error.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'

const NAME = 'background'
const CAUSE_LENGTH_MAX = 500

export const background: Check = {
  ...described(NAME),
  run: async parts => findingsOf(NAME, parts, parts.loops.faults().map(loopProblem)),
}

export function loopProblem(fault: LoopFault): Problem {
  const { severity, what } = fault
  const seconds = Math.ceil(fault.forMs / 1000)
  if (fault.kind === 'stuck') {
    return {
      severity,
      text: `the daemon's attempt to ${what} has made no progress for ${seconds} s`,
      mend: 'ps -eo stat,pid,wchan,args | grep ^D   # shows processes that wait for a disk or a mount\n'
        + 'tapmesh report   # if there are none; then run: systemctl restart tapmesh',
    }
  }
  const cause = printableLine(messageOf(fault.error)).slice(0, CAUSE_LENGTH_MAX)
  return { severity, text: `the daemon has failed to ${what} for ${seconds} s: ${cause}`, mend: adviceFor(fault.error) }
}

function adviceFor(error: unknown): string {
  if (error instanceof StorageError) return `df ${error.facts['path']}   # free disk space, or repair the file system`
  if (error instanceof LimitError) return 'remove objects that you no longer need; the daemon keeps retrying'
  if (error instanceof NoMajorityError || error instanceof RpcError) {
    return 'tapmesh node ls   # on a manager; start or reconnect the managers that are down'
  }
  return 'journalctl -u tapmesh   # shows the details; the daemon keeps retrying'
}
