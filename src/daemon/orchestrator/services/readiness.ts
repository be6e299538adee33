// When a task without a health check takes connections: its process has begun long before it listens.
// On what it is to listen say the ports that its service publishes, and what tasks before it did.
import { type Clock, sleep } from '../../../base/clock.ts'
import { givenHealth } from '../../../cluster/services/spec/given-health.ts'
import { plural } from '../../../base/text.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'

/** Without a start period: one that does not listen as it is to is in service after this all the same. */
export const READY_WAIT_MS = 60_000
/** One that lacks published ports alone: a range of them may be opened one by one, when they are needed. */
export const READY_REST_MS = 10_000
/** For so long it is found out on how many ports a task listens that is in service already. */
export const LEARN_MS = 600_000
/** A program opens its ports one after the other. */
const SETTLED_MS = 2000
const LOOK_MIN_MS = 50
const LOOK_MAX_MS = 15_000
/** What took long until now is looked at less often. */
const LOOKS_PER_AGE = 10
/** For each other task whose ports are not known: before the first look, and between two. */
const STAGGER_MS = 10
const CROWD_MS = 200
/** More tasks than this are not checked together, which would block the daemon. */
const BATCH_MAX = 32
const PORTS_NAMED_MAX = 3

export type Awaited = Readonly<{
  /** "80/tcp" */
  published: readonly string[]
  /** On so many ports tasks of the service listened before; null: that is not known. */
  before: number | null
  /** null: nobody has said one */
  startPeriodMs: number | null
}>

/** Ports at which the network reaches a task, "80/tcp"; null: it has ended. */
export type OpenPorts = () => ReadonlySet<string> | null

/** So long after its start a task is in service that listens on `open`; 0: it is at once. */
export function patienceMs(open: ReadonlySet<string>, { published, before, startPeriodMs }: Awaited): number {
  const least = before ?? (published.length > 0 || startPeriodMs !== null ? 1 : 0)
  const isAsBefore = open.size >= least
  if (isAsBefore && published.every(port => open.has(port) || !isSure(port))) return 0
  return startPeriodMs ?? (isAsBefore ? READY_REST_MS : READY_WAIT_MS)
}

/** Many publish a port for QUIC, too, or for what is seldom used: of UDP one is enough. */
const isSure = (port: string): boolean => port.endsWith('/tcp')

/** What a task lacks that is waited for, for people. */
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
 * Settles when a task is in service.
 * @returns on how many ports it listens, -1 when that is not known: it was not waited for; null: it has ended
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
 * For tasks that come after this one.
 * @param others how many tasks are looked at so besides: among many each waits longer, up to its age
 * @returns on how many ports it listens; null: on none, or it has ended
 */
export async function listeningPorts(openPorts: OpenPorts, clock: Clock, signal?: AbortSignal, others = () => 0,
): Promise<number | null> {
  const beganMs = clock.nowMs()
  // After a restart all come at once.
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
