// Full-screen mode: lines that are redrawn in place, and key presses.
import { constants } from 'node:os'
import { EXIT_SIGNAL_BASE } from '../failure.ts'
import { giveTerminal } from '../task/own-terminal.ts'

/** Switches to the alternate screen and hides the cursor; and the reverse, which restores the previous content. */
const TAKE = '\u001b[?1049h\u001b[?25l'
const GIVE_BACK = '\u001b[?25h\u001b[?1049l'
const HOME = '\u001b[H'
const REST_OF_LINE = '\u001b[K'
const REST_OF_SCREEN = '\u001b[J'
const CTRL_C = '\u0003'
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
/** Defaults for a terminal that does not report its size. */
const COLUMNS = 80
const ROWS = 24

export type Size = Readonly<{ columns: number; rows: number }>

export class Screen {
  /** Aborts when a key or a signal ends the program; the reason is the exit code. */
  readonly left: AbortSignal
  readonly #undo: (() => void)[] = []

  private constructor(left: AbortSignal) {
    this.left = left
  }

  /** @param onChange called with the key that was typed, or with "" after a resize */
  static async take(onChange: (key: string) => void): Promise<Screen> {
    const leaving = new AbortController()
    const screen = new Screen(leaving.signal)
    const { stdin, stdout } = process
    const undo = screen.#undo
    for (const signal of SIGNALS) {
      const onSignal = (): void =>
        leaving.abort(signal === 'SIGINT' ? 0 : EXIT_SIGNAL_BASE + constants.signals[signal])
      process.on(signal, onSignal)
      undo.push(() => process.off(signal, onSignal))
    }
    const giveBack = (): void => void stdout.write(GIVE_BACK)
    process.once('exit', giveBack)
    undo.push(giveBack, () => process.off('exit', giveBack))
    stdout.write(TAKE)
    const onResize = (): void => onChange('')
    stdout.on('resize', onResize)
    undo.push(() => stdout.off('resize', onResize))
    if (stdin.isTTY) {
      undo.push(await giveTerminal())
      stdin.setEncoding('utf8').on('data', (keys: string) => {
        if (keys.includes(CTRL_C) || keys.includes('q')) leaving.abort(0)
        else onChange(keys)
      }).on('end', () => leaving.abort(0)).on('error', () => leaving.abort(0))
      undo.push(() => void stdin.removeAllListeners().destroy())
    }
    return screen
  }

  /**
   * The usable size. It excludes the last column, where the cursor would stay on the last character, and erasing the
   * remainder of the line would erase it too.
   */
  get size(): Size {
    const { columns, rows } = process.stdout
    return { columns: (columns > 0 ? columns : COLUMNS) - 1, rows: rows > 0 ? rows : ROWS }
  }

  /** @param lines without control characters; what does not fit is cut */
  show(lines: readonly string[]): void {
    const { columns, rows } = this.size
    const shown = lines.slice(0, rows).map(line => line.slice(0, columns) + REST_OF_LINE)
    process.stdout.write(HOME + shown.join('\r\n') + REST_OF_SCREEN)
  }

  /** Restores the terminal. */
  giveBack(): void {
    for (const step of this.#undo.splice(0).reverse()) step()
  }
}
