// Plain forwarding makes no garbage in the direction that garbage.test.ts leaves out, or without inlining.
import test from 'ava'
import { measure, testNoGarbage } from './garbage-run.test-kit.ts'

/** Disables inlining, so that every value that a call may put on the heap is put there. */
const APART = ['--no-turbo-inlining', '--no-maglev-inlining']
const APART_FRAMES = 1_000_000

testNoGarbage('tunnel to TAP, 64 frames per poll iteration', 'in', 64)

// Which functions the engine draws into others depends on when it compiles them, and so on what
// else the machine does: forwarding must make no garbage either way. Only the clock, once in 64
// frames, gives a number that needs the heap; in a million frames these fill it once at most.
for (const traffic of ['out', 'in'] as const) {
  test.serial(`no number on the heap for a frame, where calls stay calls: ${traffic}`, async t => {
    const report = await measure(traffic, 64, APART_FRAMES, APART)
    t.true(report.forwarded >= APART_FRAMES)
    t.true(report.collections <= 1, `${report.collections} collections`)
  })
}

test.serial('one object for each frame would be seen', async t => {
  const report = await measure('wasteful', 64)
  t.true(report.collections > 0)
})
