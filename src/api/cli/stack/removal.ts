// Waits for what a removal needs: the end of tasks, and of the networks that they hold.
import { setTimeout as delay } from 'node:timers/promises'
import { ENDED_STATES, type ServiceTaskRow, TABLE_TASK } from '../../../cluster/services/rows.ts'
import type { Client, ServiceView } from '../../client.ts'
import { complain } from '../failure.ts'

/** Well above the default grace period of a task. */
const DROP_WAIT_MS = 30_000
/** In addition to the grace period: tasks are drained before it, and their nodes report their end after it. */
const MARGIN_MS = 30_000
const POLL_MS = 200
const TABLE_POLL_MS = 500

/**
 * A node keeps a removed network until its last task in it has ended. A deploy before that would take the network for
 * an existing one.
 */
export async function untilDropped(client: Client, ids: readonly string[]): Promise<void> {
  if (ids.length === 0) return
  const left = async () => (await client.networks()).filter(({ id }) => ids.includes(id))
  for (const { name } of await leftAfter(DROP_WAIT_MS, POLL_MS, left)) {
    complain(`network ${name} stays on this node until its tasks have stopped`)
  }
}

/** On all reachable nodes. A removed service has no task list, so this reads the replicated table. */
export async function untilTasksEnded(client: Client, services: readonly ServiceView[]): Promise<void> {
  if (services.length === 0) return
  const timeoutMs = MARGIN_MS + Math.max(...services.map(({ spec }) => spec.task.stopGraceMs))
  const left = async () => {
    const live = new Set((await client.table(TABLE_TASK)).filter(({ deleted, hidden }) => !deleted && !hidden)
      .map(({ value }) => value as ServiceTaskRow)
      .filter(({ state }) => !ENDED_STATES.includes(state)).map(({ service }) => service))
    return services.filter(({ id }) => live.has(id))
  }
  for (const { name } of await leftAfter(timeoutMs, TABLE_POLL_MS, left)) {
    complain(`tasks of service ${name} are still running after their grace period`)
  }
}

/** Repeats `remove` while it fails with a `refusal`: a network is in use until the last task in it has ended. */
export async function untilRemoved(remove: () => Promise<unknown>, refusal: new(...args: never[]) => Error,
  timeoutMs: number) {
  const errors = await leftAfter(timeoutMs, POLL_MS,
    () => remove().then(() => [], (error: unknown) => error instanceof refusal ? [error] : Promise.reject(error)))
  if (errors.length > 0) throw errors[0]
}

/** Polls until the list is empty or the time has passed. */
async function leftAfter<T>(timeoutMs: number, pollMs: number, list: () => Promise<T[]>): Promise<T[]> {
  const deadlineMs = performance.now() + timeoutMs
  for (;;) {
    const left = await list()
    if (left.length === 0 || performance.now() > deadlineMs) return left
    await delay(pollMs)
  }
}
