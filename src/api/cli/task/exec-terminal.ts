// Running a command beside a task at a terminal of its own, which is copied to ours. It is loaded only then,
// for it brings libc with it.
import { chownSync, closeSync, openSync, statSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { ReadStream } from 'node:tty'
import { closeDescriptor, copyDescriptor } from '../../../kernel/descriptor.ts'
import { CrunOutput } from '../../../kernel/process/crun-output.ts'
import { spawnProgram } from '../../../kernel/process/spawn.ts'
import {
  openTerminal, resizeBelow, setBlocking, setWindow, writeWhatFits,
} from '../../../kernel/process/terminal.ts'
import type { TaskOutput } from '../../client.ts'
import { type AttachedTo, type AttachHow, stayAttached } from './attached.ts'
import type { ExecWords } from '../../../daemon/runtime/tasks/exec-words.ts'
import { ownWindow } from './own-terminal.ts'

/**
 * It stays the parent, so that nobody who may live longer holds descriptor 3, by which its end is seen.
 * Keys reach the command by themselves. When we are killed the kernel hangs up on this one, and with its end
 * on all others there.
 */
const AT_TERMINAL = 'trap : INT TERM QUIT; ("$@") 3>&-; exit $?'
/** Nothing else of a program that writes nothing keeps this process. */
const ALIVE_MS = 1000
/** A terminal does not say when there is room for more input. */
const FULL_LOOK_MS = 5

type How = Omit<AttachHow, 'tty'> & {
  /** crun makes one more terminal, and does not tell it of each change of ours. */
  isInside: boolean
  /** Whose terminal it is: programs open it by its name, too. */
  uid: number
}

/** @returns its exit code; null: the detach keys were typed, and it runs on */
export async function runAtTerminal({ argv, env }: ExecWords, { isInside, uid, ...how }: How): Promise<number | null> {
  const { master, path } = openTerminal(await ownWindow())
  chownSync(path, uid, statSync(path).gid)
  const { ended, pid } = spawnProgram({ argv: ['/bin/sh', '-c', AT_TERMINAL, 'sh', ...argv], env, cwd: '/',
    terminal: path })
  const alive = setInterval(() => {}, ALIVE_MS)
  try {
    const connection = new OwnTerminal(master, ended, window => {
      if (isInside) resizeBelow(pid, window)
    })
    return (await stayAttached(connection, { ...how, tty: true }))?.exitCode ?? null
  } finally {
    clearInterval(alive)
  }
}

/** The terminal that we have made, as if it were that of a task. */
class OwnTerminal implements AttachedTo {
  readonly #master: number
  readonly #source: ReadStream
  readonly #ended: Promise<number | null>
  readonly #onResize: (window: Parameters<AttachedTo['resize']>[0]) => void
  #isOpen = true

  constructor(master: number, ended: Promise<number | null>, onResize: OwnTerminal['resize']) {
    this.#master = master
    this.#source = new ReadStream(copyDescriptor(master))
    this.#ended = ended
    this.#onResize = onResize
  }

  async write(octets: Uint8Array): Promise<void> {
    for (let rest = octets; rest.length > 0 && this.#isOpen;) {
      const taken = writeWhatFits(this.#master, rest)
      rest = rest.subarray(taken)
      if (taken === 0) await pause(FULL_LOOK_MS)
    }
  }

  endInput(): void {
    // The end of a terminal's input is a key.
  }

  resize(window: Parameters<AttachedTo['resize']>[0]): void {
    if (!this.#isOpen) return
    setWindow(this.#master, window)
    this.#onResize(window)
  }

  /** The command runs on, and somebody must read what it writes, or it would wait. */
  close(): void {
    if (!this.#isOpen) return
    setBlocking(this.#master)
    const nowhere = openSync('/dev/null', 'w')
    spawnProgram({ argv: ['/bin/cat'], env: {}, cwd: '/', input: this.#master, output: nowhere })
    closeSync(nowhere)
    this.#letGo()
  }

  async* output(): AsyncGenerator<TaskOutput, void> {
    const crun = new CrunOutput()
    try {
      for await (const octets of this.#source as AsyncIterable<Buffer>) yield { from: 'stdout', octets: crun.take(octets) }
    } catch {
      // EIO: nobody has the other end any more.
    }
    if (!this.#isOpen) return
    if (crun.rest.length > 0) yield { from: 'stdout', octets: crun.rest }
    const exitCode = await this.#ended
    this.#letGo()
    yield { from: 'end', exitCode, state: 'exited', error: null }
  }

  #letGo(): void {
    this.#isOpen = false
    this.#source.destroy()
    closeDescriptor(this.#master)
  }
}
