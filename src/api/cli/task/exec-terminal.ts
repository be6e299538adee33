// Runs an `exec` command on its own pseudo-terminal, which is relayed to the user's. This file is loaded on demand,
// because it loads the libc bindings.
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
 * The shell stays the parent, so that no longer-lived process inherits descriptor 3, whose closing signals the exit.
 * Keys reach the command directly. If this process is killed, the kernel sends SIGHUP to the shell, and on its exit to
 * the other processes on that terminal.
 */
const AT_TERMINAL = 'trap : INT TERM QUIT; ("$@") 3>&-; exit $?'
/** The period of a timer that keeps this process alive while the program writes nothing. */
const ALIVE_MS = 1000
/** A terminal does not signal when it can take more input, so it is polled. */
const FULL_LOOK_MS = 5

type How = Omit<AttachHow, 'tty'> & {
  /** crun creates a second terminal, and does not forward every size change to it. */
  isInside: boolean
  /** The terminal's owner, because programs also open it by name. */
  uid: number
}

/** @returns the exit code, or null if the detach keys were typed and the command keeps running */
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

/** A terminal that this process created, with the interface of a task's connection. */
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
    // On a terminal, the user ends the input with a key.
  }

  resize(window: Parameters<AttachedTo['resize']>[0]): void {
    if (!this.#isOpen) return
    setWindow(this.#master, window)
    this.#onResize(window)
  }

  /** The command keeps running, so `cat` must drain its output, or it would block. */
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
      // EIO: no process has the other end open any more.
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
