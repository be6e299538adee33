// tapmesh attach: attaches to a running task.
import type { Command } from 'commander'
import { ConflictError } from '../../../base/errors.ts'
import type { Client, TaskView } from '../../client.ts'
import { phaseIn } from '../../values/task-status.ts'
import { clientOf } from '../connect.ts'
import { ExitError } from '../failure.ts'
import { addExample } from '../words.ts'
import { stayAttached } from './attached.ts'
import { DETACH_KEYS, parseDetachKeys } from '../../values/detach-keys.ts'
import { exitCodeOf, follow, leftRunning, SignalProxy } from './foreground.ts'
import { checkOwnTerminal, ownWindow } from './own-terminal.ts'

type Options = { stdin?: boolean; detachKeys?: string; sigProxy?: string | boolean }

export function define(command: Command): void {
  command
    .description('Attach to the terminal of a running task, or stream its new output. Several clients can attach at '
      + "once. Exits with the task's exit code.")
    .argument('<name>', 'task name or ID')
    .option('--no-stdin', 'do not attach stdin')
    .option('--detach-keys <keys>', `key sequence for detaching, such as ctrl-a,d (default: ${DETACH_KEYS})`)
    .option('--sig-proxy [boolean]', 'forward signals to a task that has no terminal; disable with --sig-proxy=false '
      + '(default: true)')
    .action(async (name: string, { detachKeys = DETACH_KEYS, sigProxy, stdin }: Options) => {
      const keys = parseDetachKeys(detachKeys)
      const client = clientOf(command)
      const task = await client.task(name)
      if (phaseIn(task) === 'starting' || task.pid === null) {
        throw new ConflictError(`task "${task.name}" is not running; to see its output, run \`tapmesh logs `
          + `${task.name}\``, { name })
      }
      const signals = task.tty || sigProxy === 'false' ? null : new SignalProxy(client)
      signals?.sendTo(task.id)
      try {
        throw new ExitError(await attachTo(client, task, stdin !== false && task.stdin !== 'none', keys, signals))
      } finally {
        signals?.close()
      }
    })
  addExample(command, 'tapmesh attach shell', 'tapmesh attach --no-stdin web')
}

async function attachTo(client: Client, task: TaskView, isInteractive: boolean, detachKeys: Uint8Array,
  signals: SignalProxy | null): Promise<number> {
  const { tty } = task
  if (!tty && task.stdin === 'none') return follow(client, task, { tail: 0, signal: signals?.left })
  if (tty && isInteractive) checkOwnTerminal()
  const window = tty ? await ownWindow() : null
  const connection = await client.attachTask(task.id)
  if (window !== null) {
    // Change the size briefly, so that a full-screen program redraws itself.
    connection.resize({ ...window, rows: window.rows + 1 })
    connection.resize(window)
  }
  const how = await stayAttached(connection, { tty, isInteractive, detachKeys, left: signals?.left })
  if (how !== null) return exitCodeOf(how)
  return signals?.left.aborted === true ? leftRunning(task) : 0
}
