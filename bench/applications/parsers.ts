// Reads the output of the load generators. Any failed request fails the sample.
import { BenchError, lastWords } from '../common/hosts.ts'

export type Load = Readonly<{ requests: number; perSecond: number; p99Ms: number }>

const UNITS_MS: Readonly<Record<string, number>> = { us: 0.001, ms: 1, s: 1000 }

/**
 * Parses `wrk --latency`. wrk reports only statuses from 400 up, so redirects and empty responses are detected by size.
 * @param bodyBytes the size of the requested file
 */
export function parseWrk(output: string, bodyBytes: number): Load {
  const errors = /(?:Socket errors|Non-2xx or 3xx responses):.*/.exec(output)
  if (errors !== null) throw new BenchError(`wrk: ${errors[0]}`)
  const [, p99, unit = ''] = /^ +99% +([\d.]+)(\w+)/m.exec(output) ?? []
  const [, requests, read, prefix = ''] = /(\d+) requests in \S+, ([\d.]+)([KMGT]?)B read/.exec(output) ?? []
  const load = checked('wrk', output, {
    requests: Number(requests),
    perSecond: Number(/^Requests\/sec: +([\d.]+)/m.exec(output)?.[1]),
    p99Ms: Number(p99) * (UNITS_MS[unit] ?? NaN),
  })
  // The total is rounded to two decimals.
  const responseBytes = (Number(read) + 0.005) * 1024 ** ['', 'K', 'M', 'G', 'T'].indexOf(prefix) / load.requests
  if (responseBytes >= bodyBytes) return load
  throw new BenchError(`wrk: responses have ${Math.round(responseBytes)} bytes, but the file has ${bodyBytes}`)
}

/** Parses `redis-benchmark --csv -t get`, which exits with an error on the first failed request. */
export function parseRedis(output: string, requests: number): Load {
  const lines = output.split('\n').map(line => line.replaceAll('"', '').split(','))
  const [heading = [], values = []] = ['test', 'GET'].map(name => lines.find(([first]) => first === name))
  const column = (name: string): number => Number(values[heading.indexOf(name)])
  return checked('redis-benchmark', output, { requests, perSecond: column('rps'), p99Ms: column('p99_latency_ms') })
}

/** @param log from `pgbench --log`: the third field of each line is a transaction's latency in microseconds */
export function parsePgbench(output: string, log: string): Load {
  const failed = /number of failed transactions: [1-9].*/.exec(output)
  if (failed !== null) throw new BenchError(`pgbench: ${failed[0]}`)
  const latenciesUs = Float64Array.from(log.trim().split('\n'), line => Number(line.split(' ', 3)[2])).sort()
  return checked('pgbench', output, {
    requests: Number(/actually processed: (\d+)/.exec(output)?.[1]),
    perSecond: Number(/^tps = ([\d.]+) \((?:without|excluding)/m.exec(output)?.[1]),
    p99Ms: latenciesUs[Math.ceil(latenciesUs.length * 0.99) - 1]! / 1000,
  })
}

function checked(program: string, output: string, load: Load): Load {
  if (Object.values(load).every(value => Number.isFinite(value) && value > 0)) return load
  throw new BenchError(`${program} reported no rate or no latency: ${lastWords(output)}`)
}
