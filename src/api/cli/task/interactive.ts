// tapmesh run -i and -t in the foreground: attaches to the task before its first byte of output.
import type { Client, TaskRun } from '../../client.ts'
import { stayAttached } from './attached.ts'
import { exitCodeOf, leftRunning, SignalProxy, startTask } from './foreground.ts'
import { checkOwnTerminal, ownWindow } from './own-terminal.ts'

/** @returns the exit code for this process */
export async function runInteractive(client: Client, body: TaskRun, detachKeys: Uint8Array): Promise<number> {
  const tty = body.tty === true
  const isInteractive = body.stdin !== undefined
  if (tty && isInteractive) checkOwnTerminal()
  const signals = new SignalProxy(client)
  try {
    const window = tty ? await ownWindow() ?? undefined : undefined
    const task = await startTask(client, { ...body, window, awaitsClient: true })
    const connection = await client.attachTask(task.id)
    signals.sendTo(task.id)
    const how = await stayAttached(connection, { tty, isInteractive, detachKeys, left: signals.left })
    if (how !== null) return exitCodeOf(how)
    return signals.left.aborted ? leftRunning(task) : 0
  } finally {
    signals.close()
  }
}
