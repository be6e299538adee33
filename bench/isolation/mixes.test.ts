// The mixes of bench/queueing, and their verdicts.
import test from 'ava'
import { drawMixes, missesBounds, mixLines, type Outcome } from './mixes.ts'
import { HELD_BACK, LOST, RATE } from './traffic.ts'

function outcome(key: string, ratio: number, lost: number, kernelLost = 0,
  control: 'cubic' | 'bbr' = 'cubic'): Outcome {
  return { mix: { ...drawMixes(1, 1)[0]!, key, control, udpMbits: 20, aboveSharePercent: 0 },
    tapmesh: { [RATE]: 100 * ratio, [LOST]: lost, [HELD_BACK]: 0 },
    kernel: { [RATE]: 100, [LOST]: kernelLost, [HELD_BACK]: 0 } }
}

test('the seed determines the mixes', t => {
  const titles = (seed: number) => drawMixes(40, seed).map(({ title }) => title)
  t.deepEqual(titles(1), titles(1))
  t.notDeepEqual(titles(1), titles(2))
})

test('loss counts only where the kernel has none, and a failed run misses the bounds', t => {
  const outcomes = [outcome('a', 0.9, 0.4), outcome('b', 0.8, 0), outcome('c', 1, 0.6), outcome('d', 1, 9, 1),
    outcome('e', 1, 2, 0, 'bbr'), { ...outcome('f', 1, 0), tapmesh: { failed: 1 } }]
  t.deepEqual(outcomes.filter(missesBounds).map(({ mix }) => mix.key), ['b', 'c', 'f'])
  t.deepEqual(mixLines(outcomes).slice(-3), ['3 of 6 mixes missed the bounds.',
    'Worst for TCP: 0.80 of the kernel, in b.',
    'Worst for UDP: 2.00% fewer datagrams than the kernel, in e.'])
})

test('a flow may lose what exceeds its fair share, and TCP need not take what the kernel withheld from it', t => {
  const losing = outcome('a', 1, 10)
  t.deepEqual([9, 10].map(aboveSharePercent => missesBounds({ ...losing, mix: { ...losing.mix, aboveSharePercent } })),
    [true, false])
  const slow = outcome('b', 0.8, 0)
  t.deepEqual([25, 50].map(percent => missesBounds({ ...slow, kernel: { ...slow.kernel, [HELD_BACK]: percent } })),
    [true, false])
  t.true(drawMixes(200, 1).every(mix => mix.aboveSharePercent === 0 || mix.title.includes('fair queues')))
})
