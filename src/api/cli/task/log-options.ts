// What `logs` and `service logs` share: the options for times, and writing to the task's own stream.
import { once } from 'node:events'
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { momentMs } from '../../values/words.ts'

export type TimeOptions = { timestamps?: boolean; since?: string; until?: string }

export function addTimeOptions(command: Command): void {
  command
    .option('-t, --timestamps', 'show timestamps, in UTC')
    .option('--since <time>', 'show logs since a time: 10m (relative), 2026-01-02T03:04:05Z or Unix seconds; applied '
      + 'after --tail',
      text => timeOf('--since', text, Date.now()))
    .option('--until <time>', 'show logs up to a time, in the same '
      + 'formats', text => timeOf('--until', text, Date.now()))
}

/** RFC 3339 in UTC. Decimals are kept, so that a time shown by --timestamps selects exactly that line. */
export function timeOf(option: string, text: string, nowMs: number): string {
  // In Docker, the logs have no upper limit then.
  if (option === '--until' && text === '0') return new Date(nowMs).toISOString()
  const [, whole = text, decimals, zone = ''] = /^(\d{1,11}|.*:\d\d:\d\d)\.(\d{1,9})(Z|[+-].*)?$/.exec(text) ?? []
  try {
    const time = new Date(momentMs(whole + zone, nowMs)).toISOString()
    return decimals === undefined ? time : `${time.slice(0, 19)}.${decimals}Z`
  } catch {
    throw new UsageError(`${option} "${text}" is not a time; use 10m, 2026-01-02, 2026-01-02T03:04:05Z or Unix seconds`)
  }
}

/** Waits while the reader is behind. */
export async function writeOutput(from: 'stdout' | 'stderr', bytes: Uint8Array | string): Promise<void> {
  if (!process[from].write(bytes)) await once(process[from], 'drain')
}
