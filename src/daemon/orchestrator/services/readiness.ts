// Decides when a task without a health check gets connections, because its process may start long before it listens.
// The expected ports come from those that its service publishes, and from what earlier tasks listened on.
import { type Clock, sleep } from '../../../base/clock.ts'
import { givenHealth } from '../../../cluster/services/spec/given-health.ts'
import { plural } from '../../../base/text.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'

/** Without a start period, a task that does not listen as expected is put into service after this time anyway. */
export const READY_WAIT_MS = 60_000
/**
 * The shorter wait, for a task that lacks only published ports: a range of them may be opened one by one, on demand.
 */
export const READY_REST_MS = 10_000
/** For how long the listening ports of a task that is already in service are observed. */
export const LEARN_MS = 600_000
/** A program opens its ports one after the other. */
const SETTLED_MS = 2000
const LOOK_MIN_MS = 50
const LOOK_MAX_MS = 15_000
/** The poll interval grows with the time waited so far. */
const LOOKS_PER_AGE = 10
/** The extra delay for each other task whose ports are unknown: before the first poll, and between polls. */
const STAGGER_MS = 10
const CROWD_MS = 200
/** More tasks than this are not checked together, which would block the daemon. */
const BATCH_MAX = 32
const PORTS_NAMED_MAX = 3

export type Awaited = Readonly<{
  /** "80/tcp" */
  published: readonly string[]
  /** On how many ports earlier tasks of the service listened; null if unknown. */
  before: number | null
  /** null if none is configured. */
  startPeriodMs: number | null
}>

/** The ports at which the network reaches a task, such as "80/tcp"; null if it has exited. */
export type OpenPorts = () => ReadonlySet<string> | null

/** How long after its start a task that listens on `open` is put into service; 0 for at once. */
export function patienceMs(open: ReadonlySet<string>, { published, before, startPeriodMs }: Awaited): number {
  const least = before ?? (published.length > 0 || startPeriodMs !== null ? 1 : 0)
  const isAsBefore = open.size >= least
  if (isAsBefore && published.every(port => open.has(port) || !isSure(port))) return 0
  return startPeriodMs ?? (isAsBefore ? READY_REST_MS : READY_WAIT_MS)
}

/** Many services also publish a UDP port for QUIC or for rare uses, so one open UDP port is enough. */
const isSure = (port: string): boolean => port.endsWith('/tcp')

/** Describes which ports a task is still expected to open. */
export function lackText(open: ReadonlySet<string>, { published, before }: Awaited): string {
  const missing = published.filter(port => !open.has(port) && (open.size === 0 || isSure(port)))
  if (missing.length === 0 && open.size > 0) {
    return `listening on only ${plural(open.size, 'port')} so far; previous tasks listened on ${before ?? 1}`
  }
  const ports = missing.slice(0, PORTS_NAMED_MAX).join(', ')
  return `not listening${ports === '' ? '' : ` on ${ports}${missing.length > PORTS_NAMED_MAX ? ', …' : ''}`} yet`
}

export function awaitedOf({ ports = [], task }: Partial<ServiceSpec>, before: number | null): Awaited {
  return { published: ports.map(({ protocol, target }) => `${target}/${protocol}`), before,
    startPeriodMs: (task?.health && givenHealth(task.health).startPeriodMs) ?? null }
}

/**
 * Resolves when a task is ready.
 * @returns the number of ports that it listens on; -1 if that is unknown because it was not waited for; null if it has
 * exited
 */
export async function untilReady(openPorts: OpenPorts, awaited: Awaited, clock: Clock, signal?: AbortSignal,
): Promise<number | null> {
  const beganMs = clock.nowMs()
  const isAwaited = awaited.before !== null || patienceMs(new Set(), awaited) > 0
  for (;;) {
    const open = openPorts()
    const ageMs = clock.nowMs() - beganMs
    if (open === null || signal?.aborted) return null
    const leftMs = patienceMs(open, awaited) - ageMs
    if (leftMs <= 0) return open.size === 0 && !isAwaited ? -1 : open.size
    await sleep(clock, Math.min(leftMs, lookMs(ageMs)), signal)
  }
}

/**
 * Learns how many ports a task listens on, for its successors.
 * @param others how many other tasks are polled like this; among many, each waits longer, up to its age
 * @returns the number of ports; null if there are none, or the task has exited
 */
export async function listeningPorts(openPorts: OpenPorts, clock: Clock, signal?: AbortSignal, others = () => 0,
): Promise<number | null> {
  const beganMs = clock.nowMs()
  // Stagger the polls, because after a restart all tasks arrive at once.
  if (others() > 0) await sleep(clock, others() * STAGGER_MS, signal)
  for (let ageMs = 0; ageMs < LEARN_MS; ageMs = clock.nowMs() - beganMs) {
    const open = openPorts()
    if (open === null || signal?.aborted) return null
    if (open.size > 0) {
      await sleep(clock, SETTLED_MS, signal)
      return openPorts()?.size ?? null
    }
    const waitMs = Math.max(lookMs(ageMs), Math.min(ageMs, others() * CROWD_MS))
    await sleep(clock, others() < BATCH_MAX ? alignedMs(clock.nowMs(), waitMs) : waitMs, signal)
  }
  return null
}

/** Rounds the end of a wait to a grid that its length determines, so that tasks of similar age share a wake-up. */
function alignedMs(nowMs: number, waitMs: number): number {
  const gridMs = 2 ** Math.floor(Math.log2(waitMs))
  return Math.round((nowMs + waitMs) / gridMs) * gridMs - nowMs
}

function lookMs(ageMs: number): number {
  return Math.min(LOOK_MAX_MS, Math.max(LOOK_MIN_MS, ageMs / LOOKS_PER_AGE))
}
