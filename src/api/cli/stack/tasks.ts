// Waits for the tasks of removed services to end, on all reachable nodes.
import { setTimeout as delay } from 'node:timers/promises'
import { ENDED_STATES, type ServiceTaskRow, TABLE_TASK } from '../../../cluster/services/rows.ts'
import type { Client, ServiceView } from '../../client.ts'
import { complain } from '../failure.ts'

/** In addition to the grace period: tasks are drained before it, and their nodes report their end after it. */
const MARGIN_MS = 30_000
const POLL_MS = 500

/** A removed service has no task list, so this reads the replicated table. */
export async function untilTasksEnded(client: Client, services: readonly ServiceView[]): Promise<void> {
  if (services.length === 0) return
  const deadlineMs = performance.now() + MARGIN_MS + Math.max(...services.map(({ spec }) => spec.task.stopGraceMs))
  for (;;) {
    const live = new Set((await client.table(TABLE_TASK)).filter(({ deleted, hidden }) => !deleted && !hidden)
      .map(({ value }) => value as ServiceTaskRow)
      .filter(({ state }) => !ENDED_STATES.includes(state)).map(({ service }) => service))
    const left = services.filter(({ id }) => live.has(id))
    if (left.length === 0) return
    if (performance.now() > deadlineMs) {
      for (const { name } of left) complain(`tasks of service ${name} are still running after their grace period`)
      return
    }
    await delay(POLL_MS)
  }
}
