// Descriptors that the parent of this process left open, as `--env-file <(…)` does. Node sets close-on-exec only on
// low numbers, so the others would reach every task.
import { listOrEmpty, readOrEmpty } from '../../base/read-file.ts'
import { O_CLOEXEC } from '../constants.ts'

/** Those besides stdin, stdout and stderr that a child process would inherit. */
export function inheritedDescriptors(): number[] {
  return listOrEmpty('/proc/self/fdinfo').map(Number).filter(fd => {
    const flags = /^flags:\s*(\d+)$/m.exec(readOrEmpty(`/proc/self/fdinfo/${fd}`))?.[1]
    return fd > 2 && flags !== undefined && (Number.parseInt(flags, 8) & O_CLOEXEC) === 0
  })
}
