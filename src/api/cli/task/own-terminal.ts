// The terminal that this process was started in, while a remote program uses it.
import { ConflictError } from '../../../base/errors.ts'
import type { WindowSize } from '../../../kernel/process/terminal.ts'

/** Loaded on demand, because it loads the libc bindings. */
const loadTerminal = () => import('../../../kernel/process/terminal.ts')

/** @throws ConflictError with Docker's message, if stdin is not a terminal */
export function checkOwnTerminal(): void {
  if (process.stdin.isTTY !== true) throw new ConflictError('the input device is not a TTY')
}

/** Returns null if neither stdout nor stdin is a terminal. */
export async function ownWindow(): Promise<WindowSize | null> {
  if (!process.stdout.isTTY && !process.stdin.isTTY) return null
  const { windowOf } = await loadTerminal()
  return windowOf(process.stdout.isTTY ? 1 : 0)
}

/**
 * Puts the terminal into raw mode, so that keys reach the program unchanged.
 * @returns a function that restores it; so does the exit of this process, except by SIGKILL
 */
export async function giveTerminal(): Promise<() => void> {
  const { makeRaw } = await loadTerminal()
  const restore = makeRaw(0)
  process.once('exit', restore)
  return () => {
    process.off('exit', restore)
    restore()
  }
}

/** @returns a function that stops the notifications */
export function onWindowChange(tell: (window: WindowSize) => void): () => void {
  const look = (): void => void ownWindow().then(window => {
    if (window !== null) tell(window)
  })
  process.on('SIGWINCH', look)
  return () => void process.off('SIGWINCH', look)
}
