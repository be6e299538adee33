// The program of every simulated task: when it starts, it reads a journal in each of its volumes and appends an entry.
import { appendFileSync } from 'node:fs'
import { readOrEmpty } from '../../base/read-file.ts'
import type { FakeProcess } from '../../daemon/fake-kernel/processes.test-kit.ts'
import type { Host } from './host.test-kit.ts'

/** A task has found the entries `found` in a volume, and has added `entry`. */
export type Start = Readonly<{
  host: Host
  volume: string
  found: readonly string[]
  entry: string
  wasCurrent: boolean
  /** Another process had that copy. */
  isSecond: boolean
}>

/** A task with this volume needs SHUTDOWN_MS to exit, like a large database. */
export const LARGE_VOLUME = 'ledger'
export const SHUTDOWN_MS = 8000

export const journalPath = ({ config }: Host, volume: string): string =>
  `${config.paths.state}/volumes/${volume}/_data/journal`

export const journalOf = (host: Host, volume: string): string[] =>
  readOrEmpty(journalPath(host, volume)).split('\n').slice(0, -1)

/** From the list that the task's shim would mount. */
export const volumesOf = ({ directory }: FakeProcess): string[] =>
  [...readOrEmpty(`${directory}/mounts`).matchAll(/^mount_bind \S+\/volumes\/([^/]+)\/_data /gm)].map(([, name]) =>
    name!
  )

function exitSlowly(task: FakeProcess): void {
  const signal = task.signal.bind(task)
  task.signal = which => {
    if (which !== 'SIGTERM' && which !== 15) return signal(which)
    const timer = setTimeout(() => signal(which), SHUTDOWN_MS)
    void task.ended.then(() => clearTimeout(timer))
  }
}

export function runApplication(host: Host, task: FakeProcess): Start[] {
  if (volumesOf(task).includes(LARGE_VOLUME)) exitSlowly(task)
  return volumesOf(task).map(volume => {
    const isSecond = host.processes.some(other => other !== task && volumesOf(other).includes(volume))
    const start = { host, volume, found: journalOf(host, volume), entry: String(task.pid), wasCurrent: host.isCurrent,
      isSecond }
    appendFileSync(journalPath(host, volume), `${start.entry}\n`)
    return start
  })
}
