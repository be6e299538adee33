// An attached session: this process's stdin goes to the task, and the task's output to this process's stdout and
// stderr.
import { ApiError } from '../../../base/errors.ts'
import type { TaskConnection, WaitView } from '../../client.ts'
import { DetachKeys } from '../../values/detach-keys.ts'
import { writeOutput } from './log-options.ts'
import { giveTerminal, onWindowChange } from './own-terminal.ts'

/** The other end of a session: a task through its daemon, or a terminal that this process created. */
export type AttachedTo = Pick<TaskConnection, 'close' | 'endInput' | 'output' | 'resize' | 'write'>

export type AttachHow = Readonly<{
  /** Whether stdin is forwarded to the task. */
  isInteractive: boolean
  /** The task has a terminal. */
  tty: boolean
  detachKeys: Uint8Array
  /** Aborts to detach. */
  left?: AbortSignal | undefined
}>

/**
 * Stays attached until the task exits.
 * @returns how it exited, or null if the detach keys were typed or `left` was aborted
 * @throws ApiError if the daemon goes away
 */
export async function stayAttached(connection: AttachedTo, how: AttachHow): Promise<WaitView | null> {
  const { detachKeys, isInteractive, left, tty } = how
  const leaving = new AbortController()
  const leave = (): void => {
    leaving.abort()
    connection.close()
  }
  const undo: (() => void)[] = [() => left?.removeEventListener('abort', leave)]
  left?.addEventListener('abort', leave, { once: true })
  try {
    if (tty) undo.push(onWindowChange(window => connection.resize(window)))
    if (isInteractive) {
      if (tty) undo.push(await giveTerminal())
      undo.push(passInput(connection, tty ? new DetachKeys(detachKeys) : null, leave))
    }
    for await (const part of connection.output()) {
      if (part.from === 'end') return part
      await writeOutput(part.from, part.octets)
    }
  } finally {
    for (const step of undo) step()
  }
  if (leaving.signal.aborted) return null
  throw new ApiError('the daemon closed the connection; the task is still running')
}

/** @returns a function that stops reading, so that stdin does not keep this process alive */
function passInput(connection: AttachedTo, keys: DetachKeys | null, leave: () => void): () => void {
  const { stdin } = process
  stdin.on('data', (octets: Buffer) => {
    const { isOver, passed } = keys?.read(octets) ?? { isOver: false, passed: octets }
    stdin.pause()
    void connection.write(passed).then(() => {
      if (isOver) leave()
      else if (!stdin.destroyed) stdin.resume()
    })
  }).on('end', () => connection.endInput()).on('error', () => connection.endInput())
  return () => {
    stdin.removeAllListeners('data')
    stdin.destroy()
  }
}
