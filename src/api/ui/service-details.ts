// The task states and logs of one service, which are read only while a browser shows that service.
import { stripVTControlCharacters } from 'node:util'
import { UsageError } from '../../base/errors.ts'
import { compareText, printable } from '../../base/text.ts'
import type { Client, ServiceTaskView } from '../client.ts'
import type { Place } from './model.ts'

export const TASK_STATES_MAX = 200
export const LOG_LINES_MAX = 200
export const LOG_LINE_LENGTH_MAX = 2000
const LOG_NOTES_MAX = 10
const LOG_TIMEOUT_MS = 15_000

/** Without the command, which may contain a secret. */
export type TaskState = Pick<ServiceTaskView, 'id' | 'name' | 'state' | 'stateAt' | 'error' | 'exitCode' | 'isAway'>
  & Readonly<{ node: string; isOlder: boolean; places: readonly Place[] }>
export type TaskStates = Readonly<{ tasks: readonly TaskState[]; omitted: number }>
export type LogLine = Readonly<{ source: string; time: string; text: string }>
export type Logs = Readonly<{ lines: readonly LogLine[]; notes: readonly string[] }>

type Body = Readonly<Record<string, unknown>>

function serviceOf({ service }: Body): string {
  if (typeof service !== 'string' || service === '') throw new UsageError('service is required')
  return service
}

/** Slots without a running task come first. */
export async function readTaskStates(client: Client, body: Body): Promise<TaskStates> {
  const all = await client.serviceTasks(serviceOf(body))
  const isFine = ([newest]: ServiceTaskView[]): boolean => newest!.state === 'running' || newest!.state === 'complete'
  const slots = [...Map.groupBy(all, ({ slot }) => slot).values()].sort((a, b) => Number(isFine(a)) - Number(isFine(b)))
  const tasks = slots.flatMap(slot => slot.map(taskState)).slice(0, TASK_STATES_MAX)
  return { tasks, omitted: all.length - tasks.length }
}

function taskState(task: ServiceTaskView, index: number): TaskState {
  const { addresses, error, exitCode, id, isAway, name, node, state, stateAt } = task
  const places = addresses.map(({ address, address6, network }) => ({ network, address: address.split('/')[0]!,
    ...address6 !== undefined && { address6: address6.split('/')[0]! } })
  )
  return { id, state, stateAt, error, exitCode, isAway, places, node: node?.name ?? '', isOlder: index > 0,
    name: node === null ? name : name.replace(node.id, () => node.name) }
}

/** The latest lines from all nodes; with `body.task`, only those of the task with that ID. */
export async function readLogs(client: Pick<Client, 'serviceLogs'>, body: Body, gone: AbortSignal): Promise<Logs> {
  const { task = '' } = body
  if (typeof task !== 'string') throw new UsageError('task must be a task ID')
  const late = AbortSignal.timeout(LOG_TIMEOUT_MS)
  const entries = client.serviceLogs(serviceOf(body), { tail: LOG_LINES_MAX, signal: AbortSignal.any([gone, late]) })
  const notes: string[] = []
  let lines: LogLine[] = []
  const latest = (): LogLine[] => lines.sort((a, b) => compareText(a.time, b.time)).slice(-LOG_LINES_MAX)
  try {
    for await (const entry of entries) {
      if ('note' in entry) {
        if (notes.length < LOG_NOTES_MAX) notes.push(entry.note)
      } else if (task === '' || entry.task === task) {
        lines.push({ source: `${entry.name}@${entry.node}`, time: entry.time ?? '', text: plainText(entry.line) })
        if (lines.length >= 2 * LOG_LINES_MAX) lines = latest()
      }
    }
  } catch (error) {
    if (!late.aborted) throw error
  }
  if (late.aborted) notes.push(`not all logs arrived within ${LOG_TIMEOUT_MS / 1000} s; run \`tapmesh service logs\``)
  return { lines: latest(), notes }
}

function plainText(line: string): string {
  return printable(stripVTControlCharacters(line.slice(0, LOG_LINE_LENGTH_MAX)))
    + (line.length > LOG_LINE_LENGTH_MAX ? '…' : '')
}
