// Runs traces for the web UI, and simulates the packet while no real one has been seen.
import { useEffect, useRef, useState } from 'preact/hooks'
import type { TraceFollow, TraceView, TraceWhatIf } from '../../client.ts'
import type { TraceLine } from '../trace.ts'
import { withPort } from './format.ts'
import { ask, linesOf } from './stream.ts'

export type Form = Readonly<{
  /** A task or a service; '' for any source. */
  from: string
  /** A task, a service, a node or an address. */
  to: string
  protocol: 'any' | 'icmp' | 'tcp' | 'udp'
  port: string
}>

export type Probe = Readonly<{
  /** With `send`, the server sends such a packet if it can, and then nothing is simulated. */
  trace: (TraceFollow & Readonly<{ send?: true }>) | null
  whatIf: TraceWhatIf | null
}>

type Results = Readonly<{
  isWaiting: boolean
  /** What the trace is waiting for, as the daemon describes it. */
  waiting: string
  /** The newest first. */
  traced: readonly TraceView[]
  /** An index into `traced`; -1 until this trace has seen a packet. */
  shown: number
  /** The user has selected the shown packet or one of its hops. */
  isPinned: boolean
  simulated: TraceView | null
  /** Whether the server has sent a packet; null if not known. */
  isSent: boolean | null
  hints: readonly string[]
  error: string
}>

export type TraceState = Results & Readonly<{ start(probe: Probe): void; stop(): void; show(index: number): void }>

export type PacketState = TraceState & Readonly<{
  form: Form
  change(change: Partial<Form>): void
  /** Handles a click on a task: the first one becomes the source, and the next the destination. */
  pick(name: string): void
  follow(form?: Form): void
}>

const EMPTY: Form = { from: '', to: '', protocol: 'any', port: '' }
const NO_RESULTS: Results = { isWaiting: false, waiting: '', traced: [], shown: -1, isPinned: false, simulated: null,
  isSent: null, hints: [], error: '' }
/** How many recent packets stay available. */
const TRACED_MAX = 6
const WAIT_MS = 60_000

export const hasPort = (protocol: Form['protocol']): boolean => protocol === 'tcp' || protocol === 'udp'

export function useTrace(token: string): TraceState {
  const [results, setResults] = useState(NO_RESULTS)
  const running = useRef<AbortController | null>(null)
  useEffect(() => () => running.current?.abort(), [])
  return {
    ...results,
    start: probe => {
      running.current?.abort()
      const { signal } = running.current = new AbortController()
      setResults(({ traced }) => ({ ...NO_RESULTS, traced, isWaiting: probe.trace !== null }))
      void run(probe, token, signal, change => signal.aborted || setResults(now => ({ ...now, ...change(now) })))
    },
    stop: () => {
      running.current?.abort()
      setResults(now => ({ ...now, isWaiting: false }))
    },
    show: shown => setResults(now => ({ ...now, shown, isPinned: shown >= 0 })),
  }
}

async function run({ trace, whatIf }: Probe, token: string, signal: AbortSignal,
  update: (change: (now: Results) => Partial<Results>) => void): Promise<void> {
  const simulate = async (): Promise<void> => {
    if (whatIf === null) return
    try {
      const simulated = await (await ask('what-if', token, signal, whatIf)).json() as TraceView
      update(() => ({ simulated }))
    } catch (error) {
      update(now => withLine(now, { note: (error as Error).message }))
    }
  }
  if (trace?.send !== true) void simulate()
  if (trace === null) return
  try {
    for await (const text of linesOf(await ask('trace', token, signal, { ...trace, timeoutMs: WAIT_MS }))) {
      if (text === '') continue
      const line = JSON.parse(text) as TraceLine
      update(now => withLine(now, line))
      if ('isSent' in line && !line.isSent) void simulate()
    }
    update(() => ({ isWaiting: false }))
  } catch (error) {
    update(() => ({ isWaiting: false, error: (error as Error).message }))
  }
}

function withLine({ hints, isPinned, shown, traced }: Results, line: TraceLine): Partial<Results> {
  if ('verdict' in line) {
    // A failure, or a packet that the user is reading, stays on the screen when later packets arrive.
    const isKept = (isPinned || ['refused', 'dropped', 'lost'].includes(traced[shown]?.verdict ?? ''))
      && shown + 1 < TRACED_MAX
    return { traced: [line, ...traced].slice(0, TRACED_MAX), shown: isKept ? shown + 1 : 0 }
  }
  if ('isSent' in line) return { isSent: line.isSent }
  if ('watching' in line) return { waiting: line.watching }
  return { hints: [...hints, ...'ended' in line ? line.hints : [line.note]] }
}

export function usePacket(token: string): PacketState {
  const [form, setForm] = useState(EMPTY)
  const trace = useTrace(token)
  const follow = (asked = form): void => {
    setForm(asked)
    trace.start(probeOf(asked))
  }
  return {
    ...trace, form, follow,
    change: change => setForm(now => ({ ...now, ...change })),
    pick: name => {
      if (name === form.from) setForm({ ...form, from: '' })
      else if (form.from !== '' && form.to === '') follow({ ...form, to: name })
      else {
        trace.stop()
        setForm({ ...EMPTY, from: name })
      }
    },
  }
}

/** For any protocol, the test packet is a ping, and the trace goes on to catch the task's own connections. */
export function probeOf({ protocol, ...form }: Form): Probe {
  const [from, to] = [form.from.trim(), form.to.trim()]
  const port = hasPort(protocol) && form.port !== '' ? Number(form.port) : null
  const isComplete = from !== '' && to !== '' && (port !== null || !hasPort(protocol))
  return {
    trace: { ...from !== '' && { from }, ...to !== '' && { to }, ...port !== null && { port }, send: true,
      ...protocol === 'any' ? { count: TRACED_MAX } : { protocol, count: 1 } },
    whatIf: isComplete ? { packet: port === null ? `icmp ${from} > ${to}` : `${protocol} ${from} > ${withPort(to, port)}` } : null,
  }
}

/**
 * A command that sends such a packet, to run on a node.
 * @param sender the task's full name; '' for any source
 * @param address the destination's address; '' if unknown
 */
export function commandOf({ port, protocol, to }: Form, sender: string, address: string): string {
  const beside = sender === '' ? '' : `tapmesh exec ${sender} -- `
  const where = address === '' ? to : address
  if (!hasPort(protocol)) return `${beside}ping -c 1 ${where}`
  const host = where.includes(':') ? `[${where}]` : where
  if (protocol === 'tcp') return `${beside}curl http://${host}${port === '' || port === '80' ? '' : `:${port}`}/`
  return `${beside}dig @${where}${port === '' ? '' : ` -p ${port}`}`
}
