// The bulk traffic of bench/queueing, and the probes that run beside it.
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { BenchError, waitUntil } from '../common/hosts.ts'
import { median } from '../common/statistics.ts'
import type { End } from '../tunnel/subjects.ts'

export type Pair = readonly [from: End, to: End]
/** Values by their label, which includes the unit. */
export type Readings = Readonly<Record<string, number>>
/** The streams last `seconds`, an integer, of which the first `leadSeconds` are not measured. */
export type Streams = Readonly<{ count: number; leadSeconds: number; seconds: number; control?: Control }>
export type Control = 'cubic' | 'reno' | 'bbr'
/** Without key frames, the datagrams are evenly spaced. */
export type Video = Readonly<{ mbits: number; keyFrameBytes: number }>

export const RATE = 'Mbit/s'
export const LOST = 'datagrams lost, %'
/** Those that the sender could not send in time, because its socket was full. */
export const HELD_BACK = 'datagrams held back, %'

type Interval = Readonly<{ sum: { bytes: number; seconds: number }; streams: { bytes: number }[] }>
type IperfReport = Readonly<{
  error?: string
  end: { sum_sent: { bytes: number; retransmits: number } }
  start: { tcp_mss_default: number }
  server_output_json: { intervals: Interval[] }
}>

const IPERF_PORT = '5201'
const INTERVAL_SECONDS = 0.5
const PINGS_PER_SECOND = 50
const MARGIN_MS = 30_000
/** So many streams connect in a negligible time. */
const STREAMS_AT_ONCE = 8

export async function startReceiver([, to]: Pair): Promise<void> {
  await to.host.start(['iperf3', '--server', '--json', '--interval', String(INTERVAL_SECONDS)], to.netns)
}

/** Sends TCP streams, and runs the probe during their measured part. The rate is the receiver's. */
export async function beside([from, to]: Pair, { control = 'cubic', count, leadSeconds, seconds }: Streams,
  probe: (seconds: number) => Promise<Readings> = async () => ({})): Promise<Readings> {
  // The server reopens its socket after each test.
  const isIdle = async (): Promise<boolean> =>
    /^LISTEN.*\n$/.test(
      await to.host.run(['ss', '-Htn', 'state', 'listening', 'state', 'established', 'sport', IPERF_PORT], to.netns),
    )
  await waitUntil(isIdle, MARGIN_MS, 'the iperf3 server')
  // iperf3 opens its streams one after another, and sends only when it has them all.
  const isConnected = async (): Promise<boolean> => {
    const sockets = await from.host.run(['ss', '-Htn', 'state', 'established', 'dport', IPERF_PORT], from.netns)
    return sockets.trim().split('\n').length > count
  }
  const probeLater = async (): Promise<Readings> => {
    if (count > STREAMS_AT_ONCE) await waitUntil(isConnected, MARGIN_MS, 'the streams')
    await sleep(leadSeconds * 1000)
    return probe(seconds - leadSeconds)
  }
  const [output, readings] = await Promise.all([
    from.host.run(['iperf3', '--json', '--get-server-output', '-i0', '-C', control, '-c', to.address, `-P${count}`,
      `-t${seconds}`],
      from.netns, seconds * 1000 + MARGIN_MS),
    probeLater(),
  ])
  const { end, error, server_output_json: server, start } = JSON.parse(output) as IperfReport
  if (error !== undefined) throw new BenchError(`iperf3: ${error}`)
  const measured = server.intervals.slice(leadSeconds / INTERVAL_SECONDS, seconds / INTERVAL_SECONDS)
  const total = (field: keyof Interval['sum']): number => measured.reduce((sum, one) => sum + one.sum[field], 0)
  const mbitsOf = (bytes: number): number => bytes * 8 / 1e6 / total('seconds')
  const streams = Array.from({ length: count }, (_, n) => measured.reduce((sum, one) => sum + one.streams[n]!.bytes, 0))
  return { ...readings, [RATE]: mbitsOf(total('bytes')),
    ...count > 1 && { 'slowest stream, Mbit/s': mbitsOf(Math.min(...streams)) },
    'retransmitted, %': 100 * end.sum_sent.retransmits * start.tcp_mss_default / end.sum_sent.bytes }
}

/** The median round trip. A lost ping counts as infinitely slow. */
export async function pingMs([from, to]: Pair, seconds: number): Promise<number> {
  // ping rounds its interval up to the kernel's tick, and must end before the streams do.
  const count = Math.floor(seconds * PINGS_PER_SECOND * 0.8)
  const output = await from.host.run(['ping', '-n', `-c${count}`, `-i${1 / PINGS_PER_SECOND}`, '-W3', to.address],
    from.netns)
  const times = [...output.matchAll(/time=([\d.]+)/g)].map(([, ms]) => Number(ms))
  return median(Array.from({ length: count }, (_, n) => times[n] ?? Infinity))
}

export async function sendVideo([from, to]: Pair, { keyFrameBytes, mbits }: Video,
  maxSeconds: number): Promise<Readings> {
  // It must end before the streams do, or a sender that was held back would catch up on the empty link.
  const seconds = maxSeconds - 0.5
  const program = ['python3', join(import.meta.dirname, 'datagrams.py')]
  const receiver = to.host.spawn([...program, 'receive'], to.netns)
  const closed = once(receiver, 'close')
  const lines = createInterface({ input: receiver.stdout })[Symbol.asyncIterator]()
  if ((await lines.next()).done === true) throw new BenchError('the UDP receiver did not start')
  const output = await from.host.run([...program, 'send', to.address, ...[mbits, keyFrameBytes, seconds].map(String)],
    from.netns, seconds * 1000 + MARGIN_MS).catch((error: Error) => {
      receiver.stdin.end()
      throw error
    })
  const [due, sent] = output.split(' ').map(Number) as [number, number]
  receiver.stdin.end(`${sent}\n`)
  const received = Number((await lines.next()).value)
  await closed
  return { [LOST]: 100 * (1 - received / sent), [HELD_BACK]: 100 * (1 - sent / due) }
}

export async function delayedPercent([from, to]: Pair): Promise<number> {
  const firstPort = String(randomInt(10_000, 30_000))
  return Number(
    await from.host.run(['python3', join(import.meta.dirname, 'flows.py'), to.address, firstPort], from.netns),
  )
}

/** Of both daemons, since their start. */
export async function suspicions(pair: Pair): Promise<number> {
  let sum = 0
  for (const { host } of pair) {
    const metrics = await host.run(['curl', '-fsS', '--unix-socket', '/run/tapmesh/tapmesh.sock',
      'http://tapmesh/v1/metrics'])
    sum += Number(/^tapmesh_swim_suspicions_total\S* (\d+)$/m.exec(metrics)?.[1])
  }
  return sum
}
