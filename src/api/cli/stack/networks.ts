// Waits for the end of a stack's networks.
import { setTimeout as delay } from 'node:timers/promises'
import type { Client } from '../../client.ts'
import { complain } from '../failure.ts'

/** Well above the default grace period of a task. */
const DROP_WAIT_MS = 30_000
const POLL_MS = 200

/**
 * A node keeps a removed network until its last task in it has ended. A deploy before that would take the network for
 * an existing one.
 */
export async function untilDropped(client: Client, ids: readonly string[]): Promise<void> {
  if (ids.length === 0) return
  const deadlineMs = performance.now() + DROP_WAIT_MS
  for (;;) {
    const left = (await client.networks()).filter(({ id }) => ids.includes(id))
    if (left.length === 0) return
    if (performance.now() > deadlineMs) {
      for (const { name } of left) complain(`network ${name} stays on this node until its tasks have stopped`)
      return
    }
    await delay(POLL_MS)
  }
}
