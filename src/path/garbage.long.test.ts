// The kinds of traffic that garbage.test.ts leaves out: none of them makes garbage.
import test from 'ava'
import { measure, testNoGarbage } from './garbage-run.test-kit.ts'
import type { Traffic } from './garbage.test-kit.ts'

/** No function is drawn into its caller: what may need the heap on the way, is put there. */
const APART = ['--no-turbo-inlining', '--no-maglev-inlining']
const APART_FRAMES = 1_000_000

const ROWS: [name: string, traffic: Traffic, batch: number][] = [
  ['TAP to tunnel, one frame a breath', 'out', 1],
  ['TAP to tunnel, every other frame goes with the next', 'out-folded', 64],
  ['TAP to tunnel, super-frames cut into segments', 'out-super', 8],
  ['TAP to tunnel, fragments that are reordered', 'out-fragments', 64],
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
for (const row of ROWS) testNoGarbage(...row)

const ALSO_IPV6: Traffic[] = ['out-folded', 'out-super', 'out-fragments', 'in-given', 'in-train-given', 'out-vip-begin',
  'in-train-vip', 'out-cached', 'in-cached', 'out-vip-cached', 'in-vip-cached', 'out-host-vip', 'in-host-vip',
  'in-guarded', 'out-direct-begin']
for (const row of ROWS) if (ALSO_IPV6.includes(row[1])) testNoGarbage(...row, 'IPv6')
testNoGarbage('translated bundles', 'in-train-host-vip', 64, 'IPv6')
testNoGarbage('neighbor solicitations', 'out-solicitations-given', 64, 'IPv6')

const ALSO_WATCHED: Traffic[] = ['in-cached', 'out-host-vip-begin', 'in-host-vip', 'out-guarded-begin']
for (const [name, traffic, batch] of ROWS.filter(row => ALSO_WATCHED.includes(row[1]))) {
  testNoGarbage(`${name}, while flows are watched`, traffic, batch, 'IPv4', 'watched')
}
testNoGarbage('new connections, while flows are watched', 'out-vip-begin', 64, 'IPv6', 'watched')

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
