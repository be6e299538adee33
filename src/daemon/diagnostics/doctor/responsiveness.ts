// A daemon that is stopped or starved is as silent as one whose packets are lost. The kernel of a
// host accepts a TCP connection even for a daemon that does not run, but only the daemon completes the TLS handshake.
import { sleep } from '../../../base/clock.ts'
import { until } from '../../../base/until.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { type DoctorParts, MORE_CPU, OVERLOADED_SHARE, type Problem } from './check.ts'

/** A starved daemon may run for long enough to respond once. Two pauses span three keepalives. */
const CALLS = 3
const PAUSE_MS = 500
const CALLS_MS_MAX = 3500
const HEARING = { pollMs: 100, timeoutMs: 1000 }

type Parts = Pick<DoctorParts, 'clock' | 'config' | 'history' | 'state'>
type Node = Readonly<{ id: string; name: string }>

/** `stalled`: the host accepts connections, but its daemon is late. `refused`: nothing listens on the port. */
export type Responsiveness = 'prompt' | 'stalled' | 'refused' | 'unreachable'

/** Calls a node several times, unless `isWanted` becomes false. It takes a second if the daemon is prompt. */
export async function responsivenessOf({ clock, state }: Parts, id: string, signal: AbortSignal,
  isWanted = (): boolean => true): Promise<Responsiveness> {
  const endMs = clock.nowMs() + CALLS_MS_MAX
  for (let call = 0; call < CALLS && isWanted(); call += 1) {
    if (call > 0) await sleep(clock, PAUSE_MS, signal)
    const timeoutMs = endMs - clock.nowMs()
    if (timeoutMs <= 0) return 'stalled'
    try {
      await state.link?.rpc.node(id, async () => {}, { signal, timeoutMs })
    } catch (error) {
      signal.throwIfAborted()
      const found = responsivenessIn(error)
      if (found !== 'prompt') return call > 0 && found === 'unreachable' ? 'stalled' : found
    }
  }
  return 'prompt'
}

/** What a failed call shows. A daemon that rejects the call has responded. */
export function responsivenessIn(error: unknown): Responsiveness {
  if (!(error instanceof RpcError)) return 'prompt'
  if (error.facts['isAccepted'] === true || error.reason === 'not-a-tapmesh') return 'stalled'
  if (error.facts['isRefused'] === true) return 'refused'
  return error.reason === 'unreachable' || error.reason === 'no-answer' ? 'unreachable' : 'prompt'
}

/** Whether the node replies to a ping by gossip. */
export async function isHeard({ clock, state: { link } }: Parts, id: string, signal: AbortSignal): Promise<boolean> {
  const sinceMs = clock.nowMs()
  link?.ping([id])
  return await until(clock, () => (link?.contact(id)?.heardMs ?? -Infinity) >= sinceMs, { ...HEARING, signal }) !== null
}

/** @returns a test of whether this daemon has since been too late to judge the silence of others */
export function watchOwnLag({ clock, history, state: { link } }: Parts): () => boolean {
  const [startMs, laggedMs] = [clock.nowMs(), link?.lag.totalMs ?? 0]
  return () =>
    history.lagShare() >= OVERLOADED_SHARE
    || (link?.lag.totalMs ?? 0) - laggedMs > OVERLOADED_SHARE * (clock.nowMs() - startMs)
}

/** For a node whose host accepts connections while its daemon does not respond in time. */
export function stalledProblem({ config, state }: Parts, { name }: Node, isSelfLate: boolean): Problem {
  if (isSelfLate) {
    const self = config.node.name
    return { node: name, text: `the daemon does not respond in time, but ${self}, which called it, is overloaded`,
      mend: `on ${self}, ${MORE_CPU}` }
  }
  if (state.link?.laggingPeers.includes(name) === true) {
    return { node: name, text: 'the daemon is overloaded, and does not respond in time', mend: MORE_CPU }
  }
  return {
    node: name,
    text:
      'the host accepts connections, but the daemon does not respond: it is stopped, or short of CPU time or memory',
    mend: `ps -o stat,pcpu,wchan -p "$(cat ${config.paths.pidFile})"   # on ${name}; `
      + 'T: stopped, resume it with `kill -CONT`; D: waiting for a disk or swap\n'
      + `otherwise, ${MORE_CPU}`,
  }
}
