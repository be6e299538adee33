// The logs of containers, services and service tasks in the Docker Engine API.
import { ConflictError, NotFoundError, UsageError } from '../../base/errors.ts'
import type { Control } from '../../daemon/control.ts'
import type { ServiceView } from '../../daemon/orchestrator/services/views.ts'
import { TAIL_LINES_MAX } from '../limits.ts'
import { findContainer } from './containers.ts'
import { isSet } from './query.ts'
import type { Context, Route } from './route.ts'
import { encodeFrames, encodeOutput, streamType, write } from './streams.ts'
import { findTask } from './tasks.ts'
import { logTimeOf, timeParameter } from './times.ts'

/** Clients that asked for timestamps parse one on every line. */
const NO_TIME = '0001-01-01T00:00:00.000000000Z'

function logOptions(query: URLSearchParams) {
  const streams = { stdout: isSet(query, 'stdout'), stderr: isSet(query, 'stderr') }
  if (!streams.stdout && !streams.stderr) {
    throw new UsageError('Bad parameters: you must choose at least one stream; set stdout=1 or stderr=1')
  }
  return {
    streams, follow: isSet(query, 'follow'), timestamps: isSet(query, 'timestamps'), tail: tailOf(query.get('tail') || 'all'),
    since: logTimeOf(timeParameter(query, 'since')), until: logTimeOf(timeParameter(query, 'until')),
  }
}

function tailOf(text: string): number | undefined {
  if (text === 'all' || /^-\d+$/.test(text)) return undefined
  if (/^\d+$/.test(text) && Number(text) <= TAIL_LINES_MAX) return Number(text)
  throw new UsageError(`invalid tail "${text}": must be "all" or a number of lines up to ${TAIL_LINES_MAX}`)
}

async function containerLogs({ apiMinor, control, params, query, signal, stream }: Context): Promise<void> {
  const { id, tty } = findContainer(control, params['id']!)
  // For a container, Docker takes any word for "all".
  if (!/^\d+$/.test(query.get('tail') ?? '')) query.delete('tail')
  const { streams, tail, ...options } = logOptions(query)
  const path = control.tasks.streams.logPathOf(id)
  const response = stream(streamType(tty, apiMinor))
  const ended = options.follow ? control.waitTask(id, signal) : Promise.resolve()
  for await (const part of control.readTaskLog({ ...options, path, tailLines: tail, ended, signal })) {
    const { bytes, stream: from } = 'note' in part
      ? { stream: 'stderr' as const, bytes: Buffer.from(noteLine(part.note, options.timestamps)) } : part
    // Some clients expect one line in each frame.
    if (streams[from]) await write(response, tty ? bytes : encodeFrames(from, linesOf(bytes)), signal)
  }
}

function noteLine(note: string, timestamps: boolean, details = ''): string {
  const time = timestamps ? `${logTimeOf(BigInt(Date.now()) * 1_000_000n)} ` : ''
  return `${time}${details}tapmesh: ${note}\n`
}

function linesOf(bytes: Buffer): Buffer[] {
  const lines: Buffer[] = []
  for (let at = 0; at < bytes.length;) {
    const end = bytes.indexOf('\n', at) + 1 || bytes.length
    lines.push(bytes.subarray(at, end))
    at = end
  }
  return lines
}

function serviceLogs(context: Context): Promise<void> {
  const service = context.control.services.get(context.params['id']!)
  return sendServiceLogs(context, service, service.name)
}

function taskLogs(context: Context): Promise<void> {
  const { id, service } = findTask(context.control, context.params['id']!)
  if (id === '') throw new ConflictError(`task ${context.params['id']} is pending, and has no log yet`)
  return sendServiceLogs(context, context.control.services.get(service), id)
}

/** @param which the name of the service, or the ID of one of its tasks */
async function sendServiceLogs(context: Context, service: ServiceView, which: string): Promise<void> {
  const { apiMinor, control, query, signal } = context
  const { streams, timestamps, ...spec } = logOptions(query)
  const tty = service.spec.tty === true
  const hasDetails = isSet(query, 'details')
  const details = new TaskDetails(control, service.id)
  const lines = control.services.logs(which, spec, signal)
  const response = context.stream(streamType(tty, apiMinor))
  const notes: string[] = []
  for await (const entry of lines) {
    if ('note' in entry) {
      // The docker CLI rejects a line without details, so a note in the stream borrows those of a task.
      const line = noteLine(entry.note, timestamps, hasDetails ? details.ofAny() : '')
      if (!spec.follow) notes.push(entry.note)
      else if (streams.stderr) await write(response, encodeOutput(tty, 'stderr', Buffer.from(line)), signal)
      continue
    }
    const { base64, isPartial = false, line, stream = 'stdout', task, time = NO_TIME } = entry
    if (!streams[stream]) continue
    const prefix = (timestamps ? `${time} ` : '') + (hasDetails ? details.of(task) : '')
    const end = isPartial && prefix === '' ? '' : '\n'
    const bytes = base64 === undefined ? Buffer.from(prefix + line + end)
      : Buffer.concat([Buffer.from(prefix), Buffer.from(base64, 'base64'), Buffer.from(end)])
    await write(response, encodeOutput(tty, stream, bytes), signal)
  }
  if (notes.length === 0) return
  await write(response, encodeOutput(tty, 'error', Buffer.from(`incomplete log stream: ${notes.join('; ')}\n`)), signal)
}

/** The attributes from which the docker CLI builds the prefix of a line. */
class TaskDetails {
  readonly #services: Control['services']
  readonly #service: string
  /** By task ID. */
  readonly #nodes = new Map<string, string>()
  #last: string | undefined

  constructor({ services }: Control, service: string) {
    this.#services = services
    this.#service = service
    this.#refresh()
  }

  of(task: string): string {
    if (!this.#nodes.has(task)) {
      this.#nodes.set(task, '')
      this.#refresh()
    }
    this.#last = task
    return `com.docker.swarm.node.id=${this.#nodes.get(task)},com.docker.swarm.service.id=${this.#service},`
      + `com.docker.swarm.task.id=${task} `
  }

  ofAny(): string {
    return this.of(this.#refresh() ?? this.#last ?? '')
  }

  /** @returns the ID of one task that exists now */
  #refresh(): string | undefined {
    try {
      const tasks = this.#services.tasks(this.#service).filter(({ id, node }) => id !== '' && node !== null)
      for (const { id, node } of tasks) this.#nodes.set(id, node!.id)
      return tasks[0]?.id
    } catch (error) {
      if (error instanceof NotFoundError) return undefined // the last lines of a removed service
      throw error
    }
  }
}

export const LOG_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/containers/:id/logs', reads: true, summary: 'Read the log of a task of this node',
    handle: containerLogs },
  { method: 'GET', path: '/services/:id/logs', reads: true, manager: 'read service logs',
    summary: 'Read the logs of a service', handle: serviceLogs },
  { method: 'GET', path: '/tasks/:id/logs', reads: true, manager: 'read service logs',
    summary: 'Read the log of a service task', handle: taskLogs },
]
