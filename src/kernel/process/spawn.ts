// Starting a program without a copy of this process. What node:child_process does, fork(2), copies
// the page tables of a daemon with all its memory: some milliseconds in which no thread of it may
// touch new memory, the packet worker neither. posix_spawn(3) shares the memory until exec.
import { Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import {
  O_RDONLY, O_RDWR, POSIX_SPAWN_SETSID, POSIX_SPAWN_SETSIGDEF, POSIX_SPAWN_SETSIGMASK, WNOHANG,
} from '../constants.ts'
import { settlesWithin } from '../../base/promises.ts'
import { openPipe } from '../descriptor.ts'
import { checkResult } from '../node-error.ts'
import * as sys from '../syscalls.ts'

/** Room for posix_spawn_file_actions_t (80 octets) and posix_spawnattr_t (336) of glibc. */
const RECORD_OCTETS = 512
/** sigset_t of glibc. */
const SIGNAL_SET_OCTETS = 128
/** The descriptor that tells of the program's end: it is the last thing that it holds. */
const LIFE_DESCRIPTOR = 3
/** By which it may be handed something to read. */
const HANDED_DESCRIPTOR = 5
/** A listening socket that it keeps open for others. */
export const LISTENER_DESCRIPTOR = 8
/** Between its last descriptor and its end a process has little left to do. */
const REAP_PAUSE_MS = 1
const REAP_TRIES_MAX = 5000
/** What was killed is gone by then, unless the kernel has something left to do for it. */
const KILL_WAIT_MS = 1000

export type Program = Readonly<{
  /** The program's path, absolute, and its words. */
  argv: readonly string[]
  env: Readonly<Record<string, string>>
  cwd: string
  /** It has this one as HANDED_DESCRIPTOR. */
  handed?: number | undefined
  /** It has this one as LISTENER_DESCRIPTOR. */
  listener?: number | undefined
  /** It has these under the same numbers, which must be above LISTENER_DESCRIPTOR. glibc before 2.29 closes them. */
  inherited?: readonly number[]
}>

/** Descriptors that a program is given. */
type PlainStreams = Readonly<{
  /** Absent: nothing comes in. */
  input?: number
  output: number
  /** Takes its stderr; absent: `output` does. */
  errors?: number
}>
/** Path of the terminal that it controls, and that is all three. */
type OnTerminal = Readonly<{ terminal: string }>
export type Streams = PlainStreams | OnTerminal
export type SpawnSpec = Program & Streams

export type Child = Readonly<{
  pid: number
  /** Whether it wrote to LIFE_DESCRIPTOR before it ended. */
  notified: Promise<boolean>
  /** Its exit code, 128 + N when signal N ended it; null: nobody knows. */
  ended: Promise<number | null>
}>

/**
 * Start a program as leader of a session, in the namespaces of the calling thread.
 * It holds LIFE_DESCRIPTOR open while it lives, and must give it to nobody who may live longer.
 * @throws KernelError ENOENT, EACCES, EAGAIN (no more processes), …
 */
export function spawnProgram(spec: SpawnSpec): Child {
  const { from: life, to: held } = openPipe()
  try {
    const pid = spawnHolding(spec, held)
    const socket = new Socket({ fd: life, readable: true, writable: false }).unref().on('error', () => {})
    const notified = new Promise<boolean>(resolve => {
      socket.on('data', () => resolve(true)).once('close', () => resolve(false))
    })
    return { pid, notified, ended: endOf(pid, socket) }
  } catch (error) {
    sys.close(life)
    throw error
  } finally {
    sys.close(held)
  }
}

function spawnHolding(spec: SpawnSpec, held: number): number {
  const { argv, env, cwd, handed, inherited = [], listener } = spec
  const [path = ''] = argv
  const actions = new Uint8Array(RECORD_OCTETS)
  const attributes = makeAttributes()
  checkResult('posix_spawn_file_actions_init', sys.spawnActionsInit(actions), {})
  try {
    const steps = [
      ...'terminal' in spec ? terminalSteps(actions, spec) : streamSteps(actions, spec),
      ...handed === undefined ? [] : [sys.spawnActionsDup2(actions, handed, HANDED_DESCRIPTOR)],
      ...listener === undefined ? [] : [sys.spawnActionsDup2(actions, listener, LISTENER_DESCRIPTOR)],
      ...inherited.map(fd => sys.spawnActionsDup2(actions, fd, fd)),
      sys.spawnActionsDup2(actions, held, LIFE_DESCRIPTOR),
      sys.spawnActionsChdir(actions, cwd),
    ]
    for (const result of steps) checkResult('posix_spawn_file_actions_add', result, {})
    const pid = new Int32Array(1)
    const entries = Object.entries(env).map(([name, value]) => `${name}=${value}`)
    const result = sys.posixSpawn(pid, path, actions, attributes, [...argv, null],
      [...entries, null])
    checkResult('posix_spawn', result, { path, cwd })
    return pid[0]!
  } finally {
    sys.spawnActionsDestroy(actions)
  }
}

/** The leader of a session gets the first terminal that it opens as the one that it controls: tty(4). */
function terminalSteps(actions: Uint8Array, { terminal }: OnTerminal): number[] {
  return [sys.spawnActionsOpen(actions, 0, terminal, O_RDWR, 0), sys.spawnActionsDup2(actions, 0, 1),
    sys.spawnActionsDup2(actions, 0, 2)]
}

function streamSteps(actions: Uint8Array, { input, output, errors = output }: PlainStreams): number[] {
  return [
    input === undefined ? sys.spawnActionsOpen(actions, 0, '/dev/null', O_RDONLY, 0)
      : sys.spawnActionsDup2(actions, input, 0),
    sys.spawnActionsDup2(actions, output, 1),
    sys.spawnActionsDup2(actions, errors, 2),
  ]
}

/** A session of its own; signals that Node ignores or holds back are as usual again. */
function makeAttributes(): Uint8Array {
  const attributes = new Uint8Array(RECORD_OCTETS)
  const flags = POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK
  const steps = [
    sys.spawnAttributesInit(attributes),
    sys.spawnAttributesFlags(attributes, flags),
    sys.spawnAttributesDefault(attributes, new Uint8Array(SIGNAL_SET_OCTETS).fill(0xff)),
    sys.spawnAttributesMask(attributes, new Uint8Array(SIGNAL_SET_OCTETS)),
  ]
  for (const result of steps) checkResult('posix_spawnattr', result, {})
  return attributes
}

/** Settles when nobody holds the other end of `life` any more and the process is reaped. */
async function endOf(pid: number, life: Socket): Promise<number | null> {
  await new Promise(resolve => life.once('close', resolve))
  const status = new Int32Array(1)
  for (let tries = 0; tries < REAP_TRIES_MAX; tries += 1) {
    const result = sys.waitpid(pid, status, WNOHANG)
    if (result !== 0) return result < 0 ? null : exitCodeIn(status[0]!)
    await pause(REAP_PAUSE_MS, undefined, { ref: false })
  }
  return null
}

/** As shells have it. @source wait(2), bits/waitstatus.h of glibc */
function exitCodeIn(status: number): number {
  const signal = status & 0x7f
  return signal === 0 ? status >>> 8 & 0xff : 128 + signal
}

/** What somebody hears of a program while it runs. */
export type Listener = Readonly<{
  started?(pid: number): void
  /** What it has just written. */
  wrote?(octets: Buffer): void
}>

export type Ran = Readonly<{
  /** null: it did not end in time, and was killed. */
  exitCode: number | null
  /** The beginning of what it wrote. */
  output: string
}>

/**
 * Run a program to its end, as spawnProgram() starts it.
 * @param spec `input`: what it reads; absent: nothing
 * @param kill ends all that it has started
 * @throws KernelError it could not be started
 */
export async function runProgram(spec: Program & { input?: number | undefined }, timeoutMs: number,
  outputOctetsMax: number, kill: (pid: number) => void, listener: Listener = {}): Promise<Ran> {
  const { from, to } = openPipe()
  // It reads to the end whatever is kept, so that nobody waits for room in the pipe.
  const reader = new Socket({ fd: from, readable: true, writable: false })
  const kept: Buffer[] = []
  let octets = 0
  reader.on('error', () => {}).on('data', (part: Buffer) => {
    if (octets < outputOctetsMax) kept.push(part.subarray(0, outputOctetsMax - octets))
    octets += part.length
    listener.wrote?.(part)
  })
  try {
    const { input, ...program } = spec
    const { pid, ended } = spawnProgram({ ...program, output: to, ...input === undefined ? {} : { input } })
    listener.started?.(pid)
    const isOver = await settlesWithin(ended, timeoutMs)
    if (!isOver) {
      kill(pid)
      await settlesWithin(ended, KILL_WAIT_MS)
    }
    const exitCode = isOver ? await ended : null
    // What it wrote last may still be on its way.
    await new Promise(resolve => setImmediate(resolve))
    return { exitCode, output: Buffer.concat(kept).toString() }
  } finally {
    sys.close(to)
    reader.destroy()
  }
}
