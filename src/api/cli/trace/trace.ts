// tapmesh trace: shows the path and the fate of packets. Exits with 1 if no packet matches.
import { type Command, Option } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { jsonText, plural, printableLine } from '../../../base/text.ts'
import type { TraceFollow, TraceLineView, TraceView } from '../../client.ts'
import { TRACE_MS, TRACE_MS_MAX, TRACED_MAX } from '../../limits.ts'
import { clientOf } from '../connect.ts'
import { complain, EXIT_FAILED, ExitError } from '../failure.ts'
import { addHelpSection } from '../help.ts'
import { duration, wholeNumber } from '../../values/words.ts'
import { addExample } from '../words.ts'
import { columnsOf, wrapAdvice, wrapLine } from '../wrap.ts'
import { grouped, medianOf, traceText } from './text.ts'

type Options = Readonly<{
  network?: string
  from?: string
  to?: string
  proto?: TraceFollow['protocol']
  dport?: number
  dropped?: boolean
  count?: number
  timeout?: number
  whatIf?: string
  verbose?: boolean
  json?: boolean
}>

const PORT_MAX = 65_535
const STOPS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
/** The options that conflict with --what-if. */
const LIVE_OPTIONS = ['from', 'to', 'proto', 'dport', 'dropped', 'count', 'timeout'] as const
const VERDICTS = Object.entries({
  answered: 'a reply came back',
  refused: 'the reply was a TCP reset',
  reached: 'delivered to the task, but no reply within 2 seconds',
  dropped: 'a node dropped it, for the reason shown',
  lost: 'left one node but did not reach the next; check the VXLAN port',
  forwarded: 'sent to a static VTEP, or to a node that is not being traced',
}).map(([verdict, meaning]) => verdict.padEnd(11) + meaning).join('\n')

export function define(command: Command): void {
  command
    .description('Wait for a packet, follow it and its reply across the nodes, and print the verdict and each '
      + 'step. Traces the first packet of a TCP connection, UDP datagrams and pings. A manager traces on all nodes, a '
      + 'worker only on itself. Exits with 1 if no packet matches.')
    .argument('[source]', 'the same as --from')
    .argument('[destination]', 'the same as --to')
    .option('--network <network>', 'match only this network')
    .option('--from <source>', 'match this source task, service, node or address; "client" is any external client')
    .option('--to <destination>', 'match this destination task, service (with its published ports), node or address')
    .addOption(new Option('--proto <protocol>', 'match only this protocol').choices(['icmp', 'tcp', 'udp']))
    .option('--dport <port>', 'match this destination port, published or target',
      wholeNumber('--dport', 1, PORT_MAX))
    .option('--dropped', 'wait for dropped packets and show the reason; ignores multicast and broadcast except ARP '
      + 'and neighbor discovery')
    .option('--count <n>', 'number of packets to trace; identical paths are grouped (default: 1)',
      wholeNumber('--count', 1, TRACED_MAX))
    .option('--timeout <duration>', `maximum time to wait (default: ${TRACE_MS / 1000}s)`,
      duration('--timeout', TRACE_MS_MAX))
    .option('--what-if <packet>', 'simulate a packet without sending it, such as "tcp a:5000 > web:80", '
      + '"udp a > dns:53" (source port 40000), "icmp a > b" or "tcp client > node1:8080" (from 192.0.2.1); '
      + 'for IPv6, use tcp6, udp6, icmp6 or an IPv6 address')
    .option('-v, --verbose', 'show the headers at each step (+ added, - removed, * changed) and the table rows used')
    .option('--json', 'print one JSON object per line')
    .action(async (from: string | undefined, to: string | undefined, flags: Options) => {
      const options = from === undefined ? flags : withEnds(flags, from, to)
      if (options.whatIf === undefined) return follow(command, options)
      const conflicting = LIVE_OPTIONS.find(name => options[name] !== undefined)
      if (conflicting !== undefined)
        throw new UsageError(`conflicting options: --${conflicting} cannot be used with --what-if`)
      show(await clientOf(command).whatIf({ packet: options.whatIf, network: options.network }), options)
    })
  addHelpSection(command, 'Verdicts', VERDICTS)
  addExample(command, 'tapmesh trace a web', 'tapmesh trace --to web --dport 8080 --count 20',
    'tapmesh trace --dropped --timeout 5m', "tapmesh trace --what-if 'tcp a > web:80'")
}

function withEnds(options: Options, from: string, to: string | undefined): Options {
  if (options.whatIf !== undefined) {
    throw new UsageError(`unexpected argument "${from}"; quote the packet, as in --what-if 'tcp a > web:80'`)
  }
  if (to === undefined || (options.from ?? options.to) !== undefined) {
    throw new UsageError(`specify both a source and a destination, or use --from ${from} or --to ${from}`)
  }
  return { ...options, from, to }
}

async function follow(command: Command, options: Options): Promise<void> {
  const { count = 1, dport, dropped, from, network, proto, timeout = TRACE_MS, to } = options
  if (timeout === 0) throw new UsageError('--timeout must be greater than 0')
  const request: TraceFollow = { network, from, to, protocol: proto, port: dport, dropped, count, timeoutMs: timeout }
  const stopped = new AbortController()
  const stop = (): void => stopped.abort()
  for (const signal of STOPS) process.on(signal, stop)
  const views: TraceView[] = []
  try {
    for await (const line of clientOf(command).trace(request, stopped.signal)) {
      if (isPacket(line)) {
        views.push(line)
        if (options.json === true || count === 1) show(line, options)
      } else printStatus(line, timeout)
    }
  } catch (error) {
    if (!stopped.signal.aborted) throw error
  } finally {
    for (const signal of STOPS) process.off(signal, stop)
  }
  if (options.json !== true && count > 1) showGroups(views, options)
  if (views.length === 0) throw new ExitError(EXIT_FAILED)
}

function isPacket(line: TraceLineView): line is TraceView {
  return 'verdict' in line
}

/** Lines that are not packets go to stderr. */
function printStatus(line: Exclude<TraceLineView, TraceView>, timeoutMs: number): void {
  if ('note' in line) return complain(line.note)
  if ('watching' in line) {
    const text = `waiting ${timeoutMs / 1000} s for ${line.watching}, on ${line.nodes.join(', ')}; press Ctrl-C to stop`
    return void process.stderr.write(`${wrapLine(printableLine(text), columnsOf(process.stderr))}\n`)
  }
  if (line.seen > 0) return
  complain(`no matching packets in ${timeoutMs / 1000} s`)
  for (const hint of line.hints) process.stderr.write(`${wrapAdvice(printableLine(hint), columnsOf(process.stderr))}\n`)
}

function show(view: TraceView, options: Options, like?: readonly TraceView[]): void {
  process.stdout.write(`${
    options.json === true ? jsonText(view) : traceText(view, {
      isVerbose: options.verbose === true,
      hasColour: process.stdout.isTTY && process.stdout.hasColors(),
      columns: columnsOf(process.stdout),
    }, like)
  }\n`)
}

function showGroups(views: readonly TraceView[], options: Options): void {
  const groups = grouped(views)
  groups.forEach((group, n) => {
    if (n > 0) process.stdout.write('\n')
    show(medianOf(group), options, group)
  })
  if (groups.length > 1) {
    process.stdout.write(`\n${plural(views.length, 'packet')}, ${plural(groups.length, 'path')}\n`)
  }
}
