// Round trips to another node, for `tapmesh ping`.
import { type Clock, sleep } from '../../../base/clock.ts'
import { settlesWithin } from '../../../base/promises.ts'
import type { KeepAliveState } from '../../../cluster/mesh/keepalive.ts'
import { SMALL_PROBE_OCTETS } from '../../../cluster/path-probing/probed-path.ts'
import { openEcho } from '../../../kernel/socket/echo.ts'
import { sourceFor } from '../../network/dataplane/families.ts'
import type { UnderlayAddress } from '../../../overlay/workers/underlay.ts'
import type { PingLine } from './views.ts'

/** Between two samples; a keepalive comes every 300 ms. */
const PING_INTERVAL_MS = 300
/** What has not come back by then is lost. */
const PING_WAIT_MS = 1000

type Run = Readonly<{ clock: Clock; count: number; signal: AbortSignal; notes: string[] }>

export async function pingUnderlay({ clock, count, notes, signal }: Run, underlay: UnderlayAddress, to: string,
): Promise<PingLine | null> {
  const from = sourceFor(underlay, to)
  if (from === undefined) {
    notes.push(`underlay latency not measured: this node has no address in the family of ${to}`)
    return null
  }
  const times: number[] = []
  const all = Promise.withResolvers<void>()
  const echo = openEcho({
    address: from,
    nowMs: () => clock.nowMs(),
    onAnswer: answer => {
      if (answer.type === 'reply') times.push(answer.rttMs)
      else notes.push(`underlay probe failed: ${answer.type}`)
      if (times.length === count) all.resolve()
    },
    onError: error => notes.push(`cannot measure underlay latency: ${error.message}`),
  })
  try {
    for (let sequence = 0; sequence < count && !signal.aborted; sequence++) {
      if (sequence > 0) await sleep(clock, PING_INTERVAL_MS)
      echo.send(to, SMALL_PROBE_OCTETS, sequence)
    }
    await settlesWithin(all.promise, PING_WAIT_MS, clock)
  } finally {
    echo.close()
  }
  return pingLineOf(count, times)
}

/** Samples the keepalives that are sent anyway. */
export async function pingMesh({ clock, count, notes, signal }: Run, keepAlive: () => KeepAliveState | undefined,
): Promise<PingLine | null> {
  if (keepAlive() === undefined) {
    notes.push('no keepalives are sent to that node: it is down, its gossip port is blocked, '
      + 'or the cluster is too large to probe every node')
    return null
  }
  const times: number[] = []
  for (let n = 0; n < count && !signal.aborted; n++) {
    await sleep(clock, PING_INTERVAL_MS)
    const { roundTripMs = null, silentMs = Infinity } = keepAlive() ?? {}
    if (roundTripMs !== null && silentMs <= PING_INTERVAL_MS * 2) times.push(roundTripMs)
  }
  return pingLineOf(count, times)
}

/** @param times round trips of the replies, milliseconds */
export function pingLineOf(sent: number, times: readonly number[]): PingLine {
  const sum = times.reduce((total, ms) => total + ms, 0)
  return {
    sent, received: times.length, avgMs: times.length === 0 ? 0 : sum / times.length,
    minMs: Math.min(...times, Infinity) === Infinity ? 0 : Math.min(...times),
    maxMs: Math.max(0, ...times),
  }
}
