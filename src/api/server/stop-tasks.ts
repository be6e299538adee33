// tapmesh daemon --stop-tasks: stops all tasks, and keeps systemd waiting for those with a long grace period.
import { systemClock } from '../../base/clock.ts'
import { LogOnce } from '../../base/log-once.ts'
import { messageOf } from '../../base/errors.ts'
import { stopAllTasks } from '../../daemon/runtime/tasks/stop-all.ts'
import { NotifySocket } from '../../kernel/process/notify-socket.ts'

/** systemd gives up on this process if it is silent for so long. */
const SILENCE_US_MAX = 90_000_000

export async function stopTasks(directory: string): Promise<void> {
  const once = new LogOnce()
  const report = (line: string): void => void process.stderr.write(`${line}\n`)
  const onWait = (): void => {
    try {
      const socket = NotifySocket.find({ ...process.env })
      try {
        socket?.tell(`EXTEND_TIMEOUT_USEC=${SILENCE_US_MAX}`)
      } finally {
        socket?.close()
      }
    } catch (error) {
      if (once.isNew(messageOf(error))) report(`cannot extend the stop timeout: ${messageOf(error)}`)
    }
  }
  await stopAllTasks(directory, { clock: systemClock, report, onWait })
}
