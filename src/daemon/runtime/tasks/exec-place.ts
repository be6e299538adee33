// The initial state of an `exec` command: the task's user, working directory and environment, unless others are
// specified.
import type { TaskRecord } from '../../store/state.ts'
import type { ExecPlaceView } from './views.ts'
import { hostCapabilities } from './capabilities.ts'
import { environmentOf, searchPathOf } from './processes.ts'
import { userOf } from './user.ts'

/**
 * @param user "NAME[:GROUP]" or numbers, resolved in the task's file system; null for root
 * @throws UsageError if there is no such user or group
 */
export function execPlaceOf(task: TaskRecord, user = task.user): ExecPlaceView {
  const who = userOf({ ...task, user })
  const capabilities = task.rootfs === null ? hostCapabilities(task, who.uid) : null
  const env = { ...environmentOf({ ...task, tty: false }, who.home), PATH: searchPathOf(task) }
  return {
    env: Object.entries(env).map(([name, value]) => `${name}=${value}`),
    workdir: task.workdir ?? '/',
    user: { uid: who.uid, gid: who.gid, groups: [...who.groups] },
    ...capabilities === null ? {} : { capabilities },
  }
}
