// Runs garbage.test-kit.ts in a process of its own, and declares the test that it allocated nothing.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import test from 'ava'
import type { GarbageReport, Traffic } from './garbage.test-kit.ts'

const PROGRAM = fileURLToPath(new URL('garbage.test-kit.ts', import.meta.url))
const FRAMES = 3_000_000
/** What the engine itself may need meanwhile for its code: a third of an octet a frame. */
const HEAP_OCTETS_MAX = 1 << 20
/**
 * Keeps the machine's load out of the result: V8 compiles on the main thread, and collects only when a space of fixed
 * size is full. By default it also starts collections from elapsed time, and finishes them seconds later.
 */
const ENGINE = ['--expose-gc', '--no-concurrent-recompilation', '--no-incremental-marking', '--predictable-gc-schedule',
  '--initial-old-space-size=256']

export async function measure(traffic: Traffic, batch: number, frames = FRAMES,
  engine: readonly string[] = [], family = 'IPv4', mode = ''): Promise<GarbageReport> {
  const { stdout } = await promisify(execFile)(process.execPath,
    [...ENGINE, ...engine, PROGRAM, traffic, String(batch), String(frames), family, mode])
  return JSON.parse(stdout) as GarbageReport
}

export function testNoGarbage(name: string, traffic: Traffic, batch: number, family: 'IPv4' | 'IPv6' = 'IPv4',
  mode?: 'watched'): void {
  test.serial(`no collection over 3 million ${family} frames: ${name}`, async t => {
    const report = await measure(traffic, batch, FRAMES, [], family, mode)
    t.true(report.forwarded >= FRAMES)
    t.is(report.drops, 0)
    t.is(report.cacheHits >= FRAMES, traffic.endsWith('-cached'))
    t.is(report.collections, 0)
    t.true(report.heapOctets < HEAP_OCTETS_MAX, `${report.heapOctets} octets`)
  })
}
