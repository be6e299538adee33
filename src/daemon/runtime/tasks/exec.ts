// Runs a command in a task for an API client, with the command line that `tapmesh exec` uses. Its pipes or terminal
// belong to the daemon, and close when the daemon exits.
import { chownSync, fchmodSync, openSync, statSync } from 'node:fs'
import type { Cancel } from '../../../base/clock.ts'
import { ConflictError, KernelError, UsageError } from '../../../base/errors.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { closeDescriptor, openPipe } from '../../../kernel/descriptor.ts'
import { spawnProgram, type Streams } from '../../../kernel/process/spawn.ts'
import { openTerminal, resizeBelow, type WindowSize } from '../../../kernel/process/terminal.ts'
import type { Needs } from '../../network/parts.ts'
import { ExecLog } from './exec-log.ts'
import { execPlaceOf } from './exec-place.ts'
import { execWords } from './exec-words.ts'
import type { LogSink } from './log-sink.ts'
import { hostPath } from './rootfs.ts'
import { ordinarySchedule } from '../../../kernel/process/schedule.ts'
import { closeEnds, type StreamEnds } from './stream-ends.ts'
import { TaskStreams } from './task-streams.ts'
import type { Tasks } from './tasks.ts'
import type { OutputName, TaskStdio, TaskView } from './views.ts'

/** After the command has exited, output of the processes that it left behind is read for this long. */
export const EXEC_DRAIN_MS = 2000
/** Backpressure ends when the command exits, so the remaining output has a limit. */
export const EXEC_DRAIN_BYTES_MAX = 4 << 20
const RESIZE_RETRY_MS = 10
const RESIZE_RETRY_MS_MAX = 10_000

/**
 * The shell stays the parent, so that no process that may outlive the command holds descriptor 3, which reports the
 * exit. Its own messages, such as "Killed", are not the command's output.
 */
const SUPERVISE = 'trap : INT TERM QUIT; exec 9>&2 2>/dev/null; (exec "$@" 2>&9 9>&- 3>&-); exit $?'
const DISCARD: LogSink = { write: async () => {}, close: () => {} }

export type ExecSpec = Readonly<{
  command: readonly string[]
  /** "KEY=VALUE", added to the task's. */
  env: readonly string[]
  user?: string | undefined
  workdir?: string | undefined
  /** A host process keeps the capabilities that its task drops. */
  privileged: boolean
  tty: boolean
  window: WindowSize | null
  /** false: stdin is empty, unless it is a terminal. */
  stdin: boolean
}>

/** Resolves when there is room for more; the command waits until then. */
export type ExecOutput = (from: OutputName, bytes: Uint8Array) => Promise<void>

/** After `leave`, the command keeps running and its output is discarded. */
export type RunningExec = TaskStdio & Readonly<{
  pid: number
  /** Resolves after the last output. null: the exit code is unknown. */
  ended: Promise<number | null>
}>

type Parts = Needs<'log' | 'clock'> & Readonly<{ tasks: Pick<Tasks, 'find' | 'view'> }>

export function makeExec(parts: Parts) {
  return {
    /** Throws what `start` would throw for this task, user and options. */
    check: (which: string, spec: ExecSpec): void => void plan(parts, which, spec),
    /** @param output null: nothing reads the output */
    start: (which: string, spec: ExecSpec, output: ExecOutput | null): RunningExec => {
      const crunLog = parts.tasks.find(which).runtime === 'crun' ? ExecLog.open() : null
      try {
        const running = start(parts, which, spec, output, crunLog)
        return { ...running, ended: running.ended.finally(() => crunLog?.close()) }
      } catch (error) {
        crunLog?.close()
        throw error
      }
    },
  }
}

function plan({ tasks }: Parts, which: string, spec: ExecSpec, logPath?: string) {
  const task = tasks.view(which)
  checkRunning(task)
  const isContainer = task.pid !== null && task.runtime === 'crun'
  if (isContainer && spec.privileged) {
    throw new UsageError(`a privileged exec is not supported for task "${task.name}", which runs in a container; `
      + 'omit --privileged', { task: task.name })
  }
  const { capabilities, ...place } = execPlaceOf(tasks.find(task.id), spec.user)
  const words = execWords(task, spec.command, {
    place: { ...place, workdir: spec.workdir ?? place.workdir, capabilities: spec.privileged ? undefined : capabilities },
    env: [...spec.tty ? ['TERM=xterm'] : [], ...spec.env], isTerminal: spec.tty, window: spec.window, logPath,
  }, hostPath())
  // crun creates a second terminal for the command.
  return { ...words, isContainer, terminalUid: isContainer ? 0 : place.user.uid }
}

function checkRunning({ name, phase }: TaskView): void {
  if (phase === 'running' || phase === 'stopping') return
  const reason = phase === 'paused' ? 'is paused; run `docker unpause` first'
    : phase === 'restarting' ? 'is restarting; try again when it is running'
    : phase === 'starting' ? 'is still starting; try again when it is running' : 'is not running'
  throw new ConflictError(`task "${name}" ${reason}`, { task: name })
}

function start(parts: Parts, which: string, spec: ExecSpec, output: ExecOutput | null,
  crunLog: ExecLog | null): RunningExec {
  const { clock, log } = parts
  const { argv, env, isContainer, terminalUid } = plan(parts, which, spec, crunLog?.path)
  const ends: StreamEnds = { terminal: null, input: null, output: null, errors: null }
  const given: number[] = []
  let child: ReturnType<typeof spawnProgram>
  try {
    const stdio = spec.tty ? withTerminal(ends, spec.window, terminalUid)
      : output === null ? withoutOutput(given) : withPipes(ends, given)
    child = spawnProgram({ argv: ['/bin/sh', '-c', SUPERVISE, 'sh', ...ordinarySchedule(), ...argv], env, cwd: '/',
      ...stdio })
  } catch (error) {
    closeEnds(ends)
    throw error
  } finally {
    given.forEach(closeDescriptor)
  }
  const streams = new TaskStreams({ clock, log, ends, sink: DISCARD, clientAfter: null })
  let drainBytes = Infinity
  const stdio = streams.attach({
    output: async (from, bytes) => {
      drainBytes -= bytes.length
      if (drainBytes >= 0) await output?.(from, bytes)
    },
    ended: () => {},
  })
  if (!spec.stdin) stdio.endInput()
  const ended = child.ended.then(async exitCode => {
    drainBytes = EXEC_DRAIN_BYTES_MAX
    const drained = streams.end({ exitCode, state: 'exited', error: null })
    // A busy daemon runs timers before it reads, so it gets a second chance.
    if (!await settlesWithin(drained, EXEC_DRAIN_MS / 2, clock)) await settlesWithin(drained, EXEC_DRAIN_MS / 2, clock)
    await streams.close()
    if (crunLog === null || exitCode === null) return exitCode
    const outcome = crunLog.outcome(exitCode)
    if (spec.tty && outcome.unshown.length > 0) await output?.('stdout', outcome.unshown)
    return outcome.exitCode
  })
  const resizeInner = innerResizer(parts, child.pid, () => isContainer && ends.terminal !== null)
  return {
    ...stdio, pid: child.pid, ended,
    resize: window => {
      stdio.resize(window)
      resizeInner(window)
    },
  }
}

/** Clients set the size right after the start, when crun may not have created its terminal yet. */
function innerResizer({ clock }: Parts, pid: number, isOpen: () => boolean): (window: WindowSize) => void {
  let cancel: Cancel = () => {}
  const resize = (window: WindowSize, waitMs = RESIZE_RETRY_MS): void => {
    cancel()
    try {
      if (!isOpen() || resizeBelow(pid, window) || waitMs > RESIZE_RETRY_MS_MAX) return
    } catch (error) {
      if (error instanceof KernelError) return // crun has just exited
      throw error
    }
    cancel = clock.after(waitMs, () => resize(window, waitMs * 2))
  }
  return resize
}

function withTerminal(ends: StreamEnds, window: WindowSize | null, uid: number): Streams {
  const { master, path } = openTerminal(window)
  ends.terminal = master
  chownSync(path, uid, statSync(path).gid) // programs also open their terminal by name
  return { terminal: path }
}

function withoutOutput(given: number[]): Streams {
  const output = openSync('/dev/null', 'w')
  given.push(output)
  return { output }
}

function withPipes(ends: StreamEnds, given: number[]): Streams {
  const open = (name: 'input' | 'output' | 'errors'): number => {
    const { from, to } = openPipe()
    const [ours, theirs] = name === 'input' ? [to, from] : [from, to]
    ends[name] = ours
    given.push(theirs)
    fchmodSync(theirs, 0o666) // so that any user can open /dev/stdout
    return theirs
  }
  return { input: open('input'), output: open('output'), errors: open('errors') }
}
