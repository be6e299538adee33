// The exec routes of the Docker Engine API: run a command in a task of this node.
import { z } from 'zod'
import { systemClock } from '../../base/clock.ts'
import { ConflictError, UsageError } from '../../base/errors.ts'
import type { Control } from '../../daemon/control.ts'
import type { ExecOutput, ExecSpec, RunningExec } from '../../daemon/runtime/tasks/exec.ts'
import type { TaskRecord } from '../../daemon/store/state.ts'
import { DETACH_KEYS, parseDetachKeys } from '../values/detach-keys.ts'
import { decode } from './body.ts'
import { findContainer } from './containers.ts'
import { type ExecRecord, ExecRecords } from './exec-records.ts'
import { ExecStream } from './exec-stream.ts'
import type { Context, Route } from './route.ts'
import { streamType } from './streams.ts'
import { consoleSize, windowOf } from './terminal-size.ts'

/** For crun they become one environment variable with the task's, which Linux limits to 128 KiB. */
export const EXEC_COMMAND_BYTES_MAX = 65_536

const word = z.string().refine(text => !text.includes('\0'), 'must not contain a NUL character')
const flag = z.boolean().default(false)

const createBody = z.object({
  AttachStdin: flag, AttachStdout: flag, AttachStderr: flag, Tty: flag, Privileged: flag, ConsoleSize: consoleSize,
  DetachKeys: z.string().max(256).default(''),
  Cmd: z.array(word).default([]),
  Env: z.array(word.refine(text => /^[^=]/.test(text), 'must have the form KEY=VALUE')).default([]),
  User: word.max(256).default(''),
  WorkingDir: word.max(4096).refine(path => path === '' || path.startsWith('/'), 'must be an absolute path').default(''),
})
const startBody = z.object({ Detach: flag, Tty: flag, ConsoleSize: consoleSize })

type Exec = {
  readonly task: TaskRecord
  readonly streams: Readonly<{ stdout: boolean; stderr: boolean }>
  readonly detachKeys: Uint8Array
  spec: ExecSpec
  pid: number
  running: RunningExec | null
}

/** All sockets of a daemon share its records. */
const recordsByDaemon = new WeakMap<Control, ExecRecords<Exec>>()

function recordsOf(control: Control): ExecRecords<Exec> {
  if (!recordsByDaemon.has(control)) recordsByDaemon.set(control, new ExecRecords(systemClock))
  return recordsByDaemon.get(control)!
}

/** Docker also names the arguments, which may hold credentials. */
function report({ events }: Control, { id, value }: ExecRecord<Exec>, action: string, more = {}): void {
  events.addContainer(value.task, action, { ...more, execID: id })
}

async function create({ body, control, params }: Context) {
  const runner = await control.exec()
  const task = findContainer(control, params['id']!)
  const given = decode(createBody, body)
  if (!given.Cmd[0]) throw new UsageError('No exec command specified')
  if (Buffer.byteLength(JSON.stringify([given.Cmd, given.Env])) > EXEC_COMMAND_BYTES_MAX) {
    throw new UsageError(`the command and its environment exceed ${EXEC_COMMAND_BYTES_MAX} bytes; pass the data on stdin`)
  }
  const spec: ExecSpec = {
    // The docker CLI sends the bare name of a variable that it does not have.
    command: given.Cmd, env: given.Env.filter(entry => entry.includes('=')), user: given.User || undefined,
    workdir: given.WorkingDir || undefined, privileged: given.Privileged, tty: given.Tty, window: given.ConsoleSize,
    stdin: given.AttachStdin,
  }
  runner.check(task.id, spec)
  const record = recordsOf(control).add({
    task, spec, pid: 0, running: null, streams: { stdout: given.AttachStdout, stderr: given.AttachStderr },
    detachKeys: parseDetachKeys(given.DetachKeys || DETACH_KEYS),
  })
  report(control, record, `exec_create: ${spec.command[0]}`)
  return { Id: record.id }
}

async function start({ apiMinor, body, control, hijack, log, params, signal }: Context): Promise<void> {
  const runner = await control.exec()
  const records = recordsOf(control)
  const record = records.get(params['id']!)
  const exec = record.value
  const { ConsoleSize, Detach, Tty } = decode(startBody, body)
  if (record.state !== 'created') {
    throw new ConflictError(`exec ${record.id} has already been started; create another exec instance`)
  }
  // As in Docker, the client's Tty selects the format of the stream, and that of the instance allocates a terminal.
  const stream = Detach ? null : new ExecStream({ ...exec, isRaw: Tty })
  const output: ExecOutput | null = stream && ((from, bytes) => stream.output(from, bytes))
  const running = runner.start(findContainer(control, exec.task.id).id,
    { ...exec.spec, window: ConsoleSize ?? exec.spec.window, stdin: exec.spec.stdin && !Detach }, output)
  Object.assign(exec, { running, pid: running.pid, spec: { ...exec.spec, env: [] } })
  records.started(record)
  report(control, record, `exec_start: ${exec.spec.command[0]}`)
  const ended = running.ended.catch((error: unknown) => {
    log.warn({ err: error, task: exec.task.name }, 'failed to clean up after exec')
    return null
  }).then(exitCode => {
    exec.running = null
    records.exited(record, exitCode)
    report(control, record, 'exec_die', { exitCode: String(exitCode ?? '') })
  })
  await stream?.serve(hijack(streamType(stream.isRaw, apiMinor)), running, ended, signal)
}

function resize({ control, params, query }: Context): void {
  const { id, state, value: exec } = recordsOf(control).get(params['id']!)
  const window = windowOf(query)
  if (!exec.spec.tty) throw new UsageError(`exec ${id} has no TTY to resize`)
  // A short command may exit before the client's first resize, which is not worth an error.
  if (state === 'created') exec.spec = { ...exec.spec, window }
  else exec.running?.resize(window)
}

function inspect({ control, params }: Context) {
  const { exitCode, id, state, value: { pid, spec, streams, task } } = recordsOf(control).get(params['id']!)
  const [entrypoint, ...args] = spec.command
  return {
    ID: id, Running: state === 'running', ExitCode: exitCode, ContainerID: task.id, Pid: pid, CanRemove: false,
    ProcessConfig: { tty: spec.tty, entrypoint, arguments: args, privileged: spec.privileged, user: spec.user },
    OpenStdin: spec.stdin, OpenStdout: streams.stdout, OpenStderr: streams.stderr,
  }
}

export const EXEC_ROUTES: readonly Route[] = [
  { method: 'POST', path: '/containers/:id/exec', reads: false, status: 201, summary: 'Create an exec instance',
    handle: create },
  { method: 'POST', path: '/exec/:id/start', reads: false, summary: 'Start an exec instance', handle: start },
  { method: 'POST', path: '/exec/:id/resize', reads: false, summary: 'Resize the TTY of an exec instance', handle: resize },
  // Its arguments may hold credentials.
  { method: 'GET', path: '/exec/:id/json', reads: false, summary: 'Inspect an exec instance', handle: inspect },
]
