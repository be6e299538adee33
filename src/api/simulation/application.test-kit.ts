// The program of every simulated task: when it starts, it reads a journal in each of its volumes and appends an entry.
import { appendFileSync } from 'node:fs'
import { readOrEmpty } from '../../base/read-file.ts'
import type { FakeProcess } from '../../daemon/fake-kernel/processes.test-kit.ts'
import type { Host } from './host.test-kit.ts'

/** A task has found the entries `found` in a volume, and has added `entry`. */
export type Start = Readonly<
  { host: Host; volume: string; found: readonly string[]; entry: string; wasCurrent: boolean }
>

export const journalPath = ({ config }: Host, volume: string): string =>
  `${config.paths.state}/volumes/${volume}/_data/journal`

export const journalOf = (host: Host, volume: string): string[] =>
  readOrEmpty(journalPath(host, volume)).split('\n').slice(0, -1)

/** From the list that the task's shim would mount. */
export const volumesOf = ({ directory }: FakeProcess): string[] =>
  [...readOrEmpty(`${directory}/mounts`).matchAll(/^mount_bind \S+\/volumes\/([^/]+)\/_data /gm)].map(([, name]) =>
    name!
  )

export function runApplication(host: Host, task: FakeProcess): Start[] {
  return volumesOf(task).map(volume => {
    const start = { host, volume, found: journalOf(host, volume), entry: String(task.pid), wasCurrent: host.isCurrent }
    appendFileSync(journalPath(host, volume), `${start.entry}\n`)
    return start
  })
}
