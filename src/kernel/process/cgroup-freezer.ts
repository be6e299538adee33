// Suspends and resumes the processes of a cgroup and its descendants: "cgroup.freeze" in cgroup-v2.rst, and
// cgroup-v1/freezer-subsystem.rst. Each function takes all cgroups of a task, and uses the first that has a freezer.
import { existsSync } from 'node:fs'
import { type Clock, sleep } from '../../base/clock.ts'
import { AbsentError, ConflictError, LimitError } from '../../base/errors.ts'
import { readOrEmpty } from '../../base/read-file.ts'
import { writeControl } from './cgroup.ts'

export const FREEZE_TIMEOUT_MS = 10_000
const POLL_MS = 10

const FREEZERS = [
  { file: 'cgroup.freeze', frozen: '1', thawed: '0', stateFile: 'cgroup.events', done: 'frozen 1' },
  { file: 'freezer.state', frozen: 'FROZEN', thawed: 'THAWED', stateFile: 'freezer.state', done: 'FROZEN' },
] as const

type Groups = readonly (string | null)[]

/**
 * Resolves when every process has stopped. A process that joins later stops too.
 * @param subject for errors: 'task "web"'
 * @throws AbsentError there is no freezer; LimitError a process did not stop in time, and all run again;
 *   ConflictError the cgroup was thawed or removed meanwhile
 */
export async function freezeCgroups(groups: Groups, subject: string, clock: Clock): Promise<void> {
  const freezer = findFreezer(groups)
  if (freezer === undefined) {
    throw new AbsentError(
      `cannot pause ${subject}: it has no cgroup with a freezer; check that /sys/fs/cgroup is writable`,
    )
  }
  const deadlineMs = clock.nowMs() + FREEZE_TIMEOUT_MS
  do {
    // Repeated, because version 1 can miss a process that is forking.
    writeControl(freezer.path, freezer.frozen)
    if (readOrEmpty(freezer.statePath).includes(freezer.done)) return
    await sleep(clock, POLL_MS)
    if (!isFrozen(groups)) throw new ConflictError(`cannot pause ${subject}: it was resumed or has exited`)
  } while (clock.nowMs() < deadlineMs)
  thawCgroups(groups)
  throw new LimitError(`cannot pause ${subject}: a process did not stop within ${FREEZE_TIMEOUT_MS / 1000} seconds; `
    + 'check that the file systems that it uses respond')
}

/** Does nothing if there is no freezer. With version 1, even SIGKILL takes effect only after this. */
export function thawCgroups(groups: Groups): void {
  const freezer = findFreezer(groups)
  if (freezer !== undefined) writeControl(freezer.path, freezer.thawed)
}

/** Also true while the processes are still stopping. */
export function isFrozen(groups: Groups): boolean {
  const freezer = findFreezer(groups)
  return freezer !== undefined && !['', freezer.thawed].includes(readOrEmpty(freezer.path).trim())
}

function findFreezer(groups: Groups) {
  return groups.filter(group => group !== null)
    .flatMap(group =>
      FREEZERS.map(kind => ({ ...kind, path: `${group}/${kind.file}`, statePath: `${group}/${kind.stateFile}` }))
    )
    .find(({ path }) => existsSync(path))
}
