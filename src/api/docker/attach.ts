// Attaches a Docker client to the current run of a task, or to the next run of a container. The output of a task
// without a terminal or stdin comes from its log.
import { ConflictError } from '../../base/errors.ts'
import type { TaskStdio } from '../../daemon/runtime/tasks/views.ts'
import { hasEnded } from '../../daemon/store/task-phase.ts'
import type { TaskRecord } from '../../daemon/store/task-record.ts'
import { DETACH_KEYS, parseDetachKeys } from '../values/detach-keys.ts'
import { containerOf } from './containers.ts'
import { ExecStream } from './exec-stream.ts'
import { isSet } from './query.ts'
import type { Context, Route } from './route.ts'
import { streamType } from './streams.ts'
import { windowOf } from './terminal-size.ts'

async function attach(context: Context): Promise<void> {
  const { apiMinor, control, query } = context
  const task = containerOf(context)
  if (task.paused) throw new ConflictError(`container "${task.name}" is paused; unpause it before attaching`)
  const stdin = isSet(query, 'stdin')
  const stream = new ExecStream({ spec: { stdin, tty: task.tty }, isRaw: task.tty,
    endsWithInput: stdin && task.stdin === 'open',
    streams: { stdout: isSet(query, 'stdout'), stderr: isSet(query, 'stderr') },
    detachKeys: parseDetachKeys(query.get('detachKeys') || DETACH_KEYS) })
  const gone = new AbortController()
  const stdio = Promise.withResolvers<TaskStdio | null>()
  const from = isSet(query, 'logs') ? undefined : await control.tasks.streams.logEndOf(task)
  // The client starts the container as soon as it has the response, so nothing may be awaited from here on.
  const connection = context.hijack(streamType(task.tty, apiMinor))
  const sent = sendOutput({ ...context, signal: gone.signal }, task, stream, from, stdio.resolve)
    .catch(error => gone.signal.aborted ? undefined : stream.output('stderr', note(error.message)))
    .finally(() => stdio.resolve(null))
  control.events.addContainer(task, 'attach')
  await stream.serve(connection, {
    input: async bytes => (await stdio.promise)?.input(bytes),
    endInput: () => void stdio.promise.then(one => stdin && one?.endInput()),
    leave() {
      gone.abort()
      void stdio.promise.then(one => one?.leave())
    },
  }, sent, context.signal)
}

const note = (text: string): Buffer => Buffer.from(`tapmesh: ${text}\n`)

/** @param from a position in the log; undefined: its start */
async function sendOutput({ control, query, signal }: Context, task: TaskRecord, stream: ExecStream,
  from: number | undefined, onAttached: (stdio: TaskStdio | null) => void): Promise<void> {
  const { containers, tasks } = control
  const sendLog = async (follow: boolean, ended: Promise<unknown> = Promise.resolve()): Promise<void> => {
    if (task.logDriver === 'none') return void await ended
    const reading = { path: tasks.streams.logPathOf(task.id), tailLines: undefined, hold: true,
      replaced: ended.then(() => containers.untilSpawned(task, signal, task.pid), () => {}) }
    for await (const part of control.readTaskLog({ ...reading, from, follow, ended, signal })) {
      await ('note' in part ? stream.output('stderr', note(part.note)) : stream.output(part.stream, part.bytes))
    }
  }
  if (!isSet(query, 'stream') || (hasEnded(task) && task.container === undefined)) return sendLog(false)
  const spawned = containers.untilSpawned(task, signal)
  if (!tasks.streams.isAttachable(task)) {
    onAttached(null)
    const ended = spawned.then(async isThere => isThere && tasks.ended(task.id, signal))
    return containers.keepDuring(task, sendLog(true, ended))
  }
  const earlier = from === undefined ? sendLog(false).catch(() => {}) : Promise.resolve()
  if (!await spawned) return
  await new Promise(ended => {
    onAttached(tasks.streams.attach(task, { ended, output: (...part) => earlier.then(() => stream.output(...part)) }))
  })
  await earlier
}

function resize(context: Context): void {
  const task = containerOf(context)
  const window = windowOf(context.query)
  if (task.pid === null) throw new ConflictError(`container "${task.name}" is not running`)
  if (task.tty) context.control.tasks.streams.resize(task, window)
}

export const ATTACH_ROUTES: readonly Route[] = [
  { method: 'POST', path: '/containers/:id/attach', reads: false, summary: 'Attach to a task', handle: attach },
  { method: 'POST', path: '/containers/:id/resize', reads: false, summary: 'Resize the TTY of a task', handle: resize },
]
