// Logs by pino: JSON for machines, lines for people on a terminal. Facts first, then a constant
// sentence; each component has a child of its own. Nothing is logged for a frame: those are counted.
import { pino, type Logger } from 'pino'
import { LogSink } from './log-sink.ts'
import { LogTail } from './log-tail.ts'

/** Of this process: it has one stdout. */
const sink = new LogSink()
export const TAIL_OCTETS_MAX = 131_072
const tail = new LogTail(TAIL_OCTETS_MAX)

export type Log = Logger
export const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const
export const LOG_FORMATS = ['auto', 'json', 'pretty'] as const

/** Released names of `component`, `output`, `bytes` and `feature`. JSON lines keep them for log filters. */
const FORMER_FIELDS = 'room,said,octets,hinders'

type LogSpec = Readonly<{
  level: (typeof LOG_LEVELS)[number]
  /** auto: pretty on a terminal, else json */
  format: (typeof LOG_FORMATS)[number]
}>

export async function makeLog(spec: LogSpec, node: string): Promise<Log> {
  const isPretty = spec.format === 'pretty' || (spec.format === 'auto' && process.stdout.isTTY)
  const options = { level: spec.level, base: { node } }
  if (!isPretty) {
    // One short line at a time, written before the call returns: a crash loses nothing.
    return pino({ ...options, timestamp: pino.stdTimeFunctions.isoTime }, { write: line => {
      tail.add(line)
      sink.write(line)
    } })
  }
  // Only here: what makes the lines is large, and a service has no terminal.
  const { prettyFactory } = await import('pino-pretty')
  const pretty = prettyFactory({ ignore: `pid,hostname,node,${FORMER_FIELDS}`, translateTime: 'HH:MM:ss.l' })
  return pino(options, { write: line => {
    tail.add(line)
    sink.write(pretty(line) as string)
  } })
}

export function componentLog(log: Log, component: string): Log {
  return log.child({ component, room: component })
}

/** What this process has logged last, a JSON object a line, oldest first. */
export function lastLogLines(): string {
  return tail.text()
}

/** Lines that stdout did not take since this process began. */
export function logLinesLost(): number {
  return sink.lost
}
