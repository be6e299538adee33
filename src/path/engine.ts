// hot: one breath of the packet worker: wait, then serve each port that has something, one batch.
// The tunnel comes first; what local ports send goes there together, at the end.
import type { Waiter } from '../kernel/io/port.ts'
import { ageFlows, hasFlowTimers, sweepFlows } from './conntrack/ageing.ts'
import { COUNT_BREATHS, GAUGE_LEARNED } from './counters.ts'
import { hear } from './fdb/apply-updates.ts'
import { age } from './fdb/fdb.ts'
import { flushAll } from './flush.ts'
import { fromOnlyPort, fromPort } from './inside.ts'
import { fromUnderlay } from './outside.ts'
import type { Plane } from './plane.ts'
import { isStormSuspected, noteIdle } from './shares/storm.ts'

/** Tokens of the waiter. A port has TOKEN_FIRST_PORT plus its slot. */
export const TOKEN_WAKE = 0
export const TOKEN_UNDERLAY = 1
/** The IPv6 socket of a dual-stack node. */
export const TOKEN_SECOND_UNDERLAY = 2
export const TOKEN_BULK = 3
export const TOKEN_SECOND_BULK = 4
export const TOKEN_FIRST_PORT = 5

/** Entries that may age out in one breath, so that it stays short. */
const AGED_PER_BREATH = 256

/** For fewer frames from the tunnel, a yield costs more than it gains. */
const YIELD_FRAMES_MIN = 8

const AGING_WAIT_MS = 1000
const IDLE_WAIT_MS = 60_000

/** How long the worker may sleep. It needs a tick only while something can expire, or to read other workers' updates. */
export function longestWaitMs(plane: Plane): number {
  const needsTick = hasFlowTimers(plane.flows) || plane.counters[GAUGE_LEARNED] !== 0 || plane.news.others.length > 0
    || (plane.sealing !== null && plane.sealing.reassembly.isWaiting)
  return needsTick ? AGING_WAIT_MS : IDLE_WAIT_MS
}

/**
 * Returns true if the wake token is ready and no frames are left from the last read.
 *
 * A task that shares the worker's CPU would handle all requests that have arrived before the worker sent any reply, and
 * the two hosts would work in turn. So the worker delivers a large batch in parts, yields after each, and sends the
 * replies with the next. The other host works on those meanwhile.
 */
export function breathe(plane: Plane, waiter: Waiter, timeoutMs: number): boolean {
  const { backlog, separateFrames } = plane.ring
  const hadBacklog = backlog[0] !== 0
  // A worker that is behind reads whole batches: after a single frame, a standing queue would look drained.
  const isBehind = hadBacklog || plane.hadFullRead
  const ready = waiter.wait(isBehind || isStormSuspected(plane.storm) ? 0 : timeoutMs)
  if (!hadBacklog) {
    plane.iteration = plane.iteration + 1 & 0x3fff_ffff
    plane.hadFullRead = false
  }
  if (ready === 0 && !hadBacklog) noteIdle(plane.storm)
  tick(plane)
  hear(plane)
  if (plane.flows.sweep[0] !== 0) sweepFlows(plane.flows, plane.tables)
  let woken = false
  let received = 0
  separateFrames[0] = 0
  if (hadBacklog) fromUnderlay(plane, plane.isSecondBacklog)
  for (let i = 0; i < ready && !hadBacklog; i++) {
    const token = waiter.ready[i]!
    if (token === TOKEN_WAKE || token >= TOKEN_FIRST_PORT) continue
    fromSocket(plane, token === TOKEN_SECOND_UNDERLAY || token === TOKEN_SECOND_BULK, token >= TOKEN_BULK)
  }
  for (let i = 0; i < ready; i++) {
    const token = waiter.ready[i]!
    if (token === TOKEN_WAKE) woken = true
    else if (token < TOKEN_FIRST_PORT) continue
    else if (ready === 1 && !isBehind && plane.hasCache) fromOnlyPort(plane, token - TOKEN_FIRST_PORT)
    else received += fromPort(plane, token - TOKEN_FIRST_PORT)
  }
  if (received > 0) flushAll(plane)
  plane.counters[COUNT_BREATHS]! += 1
  if (separateFrames[0]! >= YIELD_FRAMES_MIN) waiter.yield?.()
  return woken && backlog[0] === 0
}

/** All sockets read into the same memory, so the backlog of another one comes first. Only a light one leaves any. */
function fromSocket(plane: Plane, isSecond: boolean, isBulk: boolean): void {
  const { backlog } = plane.ring
  while (backlog[0] !== 0) fromUnderlay(plane, plane.isSecondBacklog)
  plane.isSecondBacklog = isSecond
  fromUnderlay(plane, isSecond, isBulk)
  if (isBulk) while (backlog[0] !== 0) fromUnderlay(plane, isSecond, true)
}

/** The clock is read once a breath. What is too much to age in one breath goes on in the next. */
function tick(plane: Plane): void {
  plane.stamp(plane.nowMs, 0)
  const nowMs = plane.nowMs[0]!
  const nowSeconds = Math.floor(nowMs / 1000)
  plane.nowMicros[0] = nowMs * 1000
  const isSameSecond = nowSeconds === plane.nowSeconds
  if (isSameSecond && !plane.ageing) return
  plane.nowSeconds = nowSeconds
  if (!isSameSecond) plane.icmpLeft = plane.icmpPerSecond
  plane.sealing?.reassembly.age(nowSeconds)
  const hasMoreFlows = ageFlows(plane.flows, nowSeconds, AGED_PER_BREATH)
  plane.ageing = age(plane.learned, nowSeconds, AGED_PER_BREATH) || hasMoreFlows
}
