// The tables of `tapmesh top`: links, services or tasks, in the requested order.
import type { TrafficView } from '../../client.ts'
import { type Listing, listText } from '../listing.ts'
import { dropRates, linkRates, type LinkRate, type Rates, serviceRates, type ServiceRate, taskRates, type TaskRate } from './rates.ts'

export const SUBJECTS = ['links', 'services', 'tasks'] as const
export type Subject = typeof SUBJECTS[number]
export const ORDERS = ['rate', 'in', 'out', 'name'] as const
export type Order = typeof ORDERS[number]

/** node2 sorts before node10. */
const NAMES = new Intl.Collator('en', { numeric: true })
const BITS = 8
const UNITS = ['bit/s', 'kbit/s', 'Mbit/s', 'Gbit/s', 'Tbit/s']

/** 1_250_000 -> "10.0 Mbit/s" */
export function bitRateText(octetsPerSecond: number): string {
  let value = octetsPerSecond * BITS
  let unit = 0
  while (value >= 999.95 && unit < UNITS.length - 1) {
    value /= 1000
    unit += 1
  }
  return value === 0 ? '0' : `${unit === 0 ? Math.ceil(value) : value.toFixed(1)} ${UNITS[unit]}`
}

const RATES = {
  Out: { heading: 'OUT', of: ({ outOctets }: Rates) => bitRateText(outOctets) },
  In: { heading: 'IN', of: ({ inOctets }: Rates) => bitRateText(inOctets) },
  FramesOut: { heading: 'FRAMES/S OUT', of: ({ outFrames }: Rates) => frameText(outFrames) },
  FramesIn: { heading: 'FRAMES/S IN', of: ({ inFrames }: Rates) => frameText(inFrames) },
}
const RATE_NAMES = Object.keys(RATES)
/** The columns that a narrow terminal loses first. */
const SPARE = ['FramesIn', 'FramesOut', 'Network']

function listing<T extends Rates>(columns: Listing<T>['columns'], elastic: string, ...spare: string[]): Listing<T> {
  const table = [...Object.keys(columns), ...RATE_NAMES]
  return { columns: { ...columns, ...RATES }, table, terminal: { columns: table, spare: [...SPARE, ...spare], elastic } }
}

const LINKS = listing<LinkRate>({
  Node: { heading: 'NODE', of: ({ node }) => node },
  Peer: { heading: 'PEER', of: ({ peer }) => peer },
  Network: { heading: 'NETWORK', of: ({ network }) => network },
}, 'Peer')
const SERVICES = listing<ServiceRate>({
  Service: { heading: 'SERVICE', of: ({ service }) => service },
  Tasks: { heading: 'TASKS', of: ({ tasks }) => String(tasks) },
}, 'Service')
const TASKS = listing<TaskRate>({
  // If the width is limited, a service task is shown without its ID, as in `service ps`.
  Task: { heading: 'TASK', of: ({ service, task }, { room }) =>
    service === null || room === Infinity ? task : task.replace(/\.[0-9a-z]{25}$/, '') },
  Node: { heading: 'NODE', of: ({ node }) => node },
  Network: { heading: 'NETWORK', of: ({ network }) => network },
}, 'Task', 'Node')

export type Shown = Readonly<{ subject: Subject; order: Order }>
/** The available columns, and lines including the heading. Infinity means unlimited. */
export type Room = Readonly<{ columns: number; lines: number }>

/** The heading and a line for each row. */
export function tableOf(before: TrafficView, after: TrafficView, { order, subject }: Shown, room: Room): string[] {
  switch (subject) {
    case 'links': return lines(LINKS, linkRates(before, after), ({ node, peer }) => `${node} ${peer}`, order, room)
    case 'services': return lines(SERVICES, serviceRates(before, after), ({ service }) => service, order, room)
    case 'tasks': return lines(TASKS, taskRates(before, after), ({ task }) => task, order, room)
  }
}

function lines<T extends Rates>(of: Listing<T>, rows: readonly T[], nameOf: (row: T) => string, order: Order,
  room: Room): string[] {
  const byName = (a: T, b: T): number => NAMES.compare(nameOf(a), nameOf(b))
  const rate = ({ inOctets, outOctets }: T): number =>
    (order === 'out' ? 0 : inOctets) + (order === 'in' ? 0 : outOctets)
  const sorted = rows.toSorted((a, b) => order === 'name' ? byName(a, b) : rate(b) - rate(a) || byName(a, b))
  const shown = sorted.slice(0, Math.max(0, room.lines - 1))
  return listText(of, shown, {}, { isWhole: false, isCell: true, nowMs: 0, room: room.columns }).split('\n')
}

/** "dropped: 12/s no_vtep, 3/s tap_full", or nothing. */
export function dropsText(before: TrafficView, after: TrafficView): string {
  const drops = [...dropRates(before, after)].sort(([, a], [, b]) => b - a)
  return drops.length === 0 ? '' : `dropped: ${drops.map(([reason, rate]) => `${frameText(rate)}/s ${reason}`).join(', ')}`
}

/** Small rates keep a decimal, so that they are not rounded to zero. */
function frameText(rate: number): string {
  return rate > 0 && rate < 9.95 ? rate.toFixed(1) : String(Math.round(rate))
}
