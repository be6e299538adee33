// Shows this node's image pulls on one line of the terminal while a command waits for them.
import { setTimeout as delay } from 'node:timers/promises'
import { plural, printableLine } from '../../../base/text.ts'
import type { Client, PullView } from '../../client.ts'

const LOOK_MS = 500
const CLEAR = '\r\u001b[2K'

/** @param work an operation that may wait for images. Nothing is shown unless stderr is a terminal. */
export async function showingPulls<T>(client: Client, work: Promise<T>): Promise<T> {
  if (!process.stderr.isTTY) return work
  const over = new AbortController()
  const shown = show(client, over.signal).catch(() => {})
  try {
    return await work
  } finally {
    over.abort()
    await shown
  }
}

async function show(client: Client, signal: AbortSignal): Promise<void> {
  let isShown = false
  try {
    for (;;) {
      await delay(LOOK_MS, undefined, { signal })
      const pulls = await client.pulls()
      if (pulls.length === 0 && !isShown) continue
      isShown = pulls.length > 0
      const line = printableLine(pulls.map(pull => pullText(pull, Date.now())).join('; '))
      process.stderr.write(`${CLEAR}${line.slice(0, process.stderr.columns - 1)}`)
    }
  } finally {
    if (isShown) process.stderr.write(CLEAR)
  }
}

/** "nginx:latest: Pulling, 3 layers, 12 s" */
export function pullText({ layers, name, since }: PullView, nowMs: number): string {
  const seconds = Math.max(0, Math.round((nowMs - Date.parse(since)) / 1000))
  return `${name}: Pulling, ${plural(layers, 'layer')}, ${seconds} s`
}
