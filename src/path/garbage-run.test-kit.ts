// Runs garbage.test-kit.ts in a process of its own, and declares the test that it allocated nothing.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import test from 'ava'
import type { GarbageReport, Traffic } from './garbage.test-kit.ts'

const PROGRAM = fileURLToPath(new URL('garbage.test-kit.ts', import.meta.url))
const FRAMES = 3_000_000
/** A run of the many kinds of traffic ends here if the heap has hardly grown, unless GARBAGE_WHOLE_RUNS=1. */
const SHORT_FRAMES = process.env['GARBAGE_WHOLE_RUNS'] === '1' ? FRAMES : 500_000
/** What the engine itself may need meanwhile for its code: a third of an octet a frame. */
const HEAP_OCTETS_MAX = 1 << 20
/**
 * Keeps the machine's load out of the result: V8 compiles on the main thread, and collects only when a space of fixed
 * size is full. By default it also starts collections from elapsed time, and finishes them seconds later.
 */
const ENGINE = ['--expose-gc', '--no-concurrent-recompilation', '--no-incremental-marking', '--predictable-gc-schedule',
  '--initial-old-space-size=256']

/** The kinds of traffic of the long test files. */
export const ROWS: [name: string, traffic: Traffic, batch: number][] = [
  ['TAP to tunnel, one frame a breath', 'out', 1],
  ['TAP to tunnel, every other frame goes with the next', 'out-folded', 64],
  ['TAP to tunnel, super-frames cut into segments', 'out-super', 8],
  ['TAP to tunnel, fragments that are reordered', 'out-fragments', 64],
  ['TAP to tunnel, broadcasts', 'out-broadcast', 64],
  ['TAP to tunnel, where faults hold frames back', 'out-late', 64],
  ['tunnel to TAP, one frame a breath', 'in', 1],
  ['tunnel to TAP, segments put together', 'in-train', 64],
  ['TAP to tunnel, where all is given', 'out-given', 64],
  ['tunnel to TAP, where all is given', 'in-given', 64],
  ['tunnel to TAP, segments put together where all is given', 'in-train-given', 64],
  ['to a virtual address', 'out-vip', 64],
  ['to a virtual address, each frame a new flow in a full table', 'out-vip-begin', 64],
  ['to a virtual address, each frame a new flow with another source port', 'out-remapped-vip-begin', 64],
  ['directly to a backend, each frame a new connection', 'out-direct-begin', 64],
  ['directly to a backend, by the flow cache', 'out-direct-cached', 1],
  ['to a published port', 'out-host-vip', 64],
  ['to a published port, each frame a new flow in a full table', 'out-host-vip-begin', 64],
  ['from a task of a published port', 'in-host-vip', 64],
  ['from a backend', 'in-vip', 64],
  ['TAP to tunnel, with the flight recorder', 'out-recorded', 64],
  ['tunnel to TAP, with the flight recorder', 'in-recorded', 64],
  ['from a backend, segments put together', 'in-train-vip', 64],
  ['tunnel to TAP, from a private address', 'in-private', 64],
  ['TAP to tunnel, by the flow cache', 'out-cached', 1],
  ['tunnel to TAP, by the flow cache', 'in-cached', 1],
  ['to a VIP, by the flow cache', 'out-vip-cached', 1],
  ['from a backend, by the flow cache', 'in-vip-cached', 1],
  ['to a task with a network policy', 'in-guarded', 64],
  ['from a task with a network policy, each frame a new connection', 'out-guarded-begin', 64],
]

export async function measure(traffic: Traffic, batch: number, frames = FRAMES,
  engine: readonly string[] = [], family = 'IPv4', mode = '', framesMin = frames): Promise<GarbageReport> {
  const { stdout } = await promisify(execFile)(process.execPath,
    [...ENGINE, ...engine, PROGRAM, traffic, String(batch), String(frames), family, mode, String(framesMin)])
  return JSON.parse(stdout) as GarbageReport
}

export function testNoGarbage(name: string, traffic: Traffic, batch: number, family: 'IPv4' | 'IPv6' = 'IPv4',
  mode?: 'watched' | 'congested'): void {
  const isPlain = (traffic === 'in' || traffic === 'out') && batch === 64
  const framesMin = isPlain ? FRAMES : SHORT_FRAMES
  test.serial(`no collection over ${framesMin} ${family} frames: ${name}`, async t => {
    const report = await measure(traffic, batch, FRAMES, [], family, mode, framesMin)
    t.true(report.forwarded >= framesMin)
    t.is(report.drops > 0, mode === 'congested')
    t.is(report.cacheHits >= framesMin, traffic.endsWith('-cached'))
    t.is(report.collections, 0)
    t.true(report.heapOctets < HEAP_OCTETS_MAX, `${report.heapOctets} octets`)
  })
}
