// The mixes of bench/queueing, and their verdicts.
import test from 'ava'
import { drawMixes, missesBounds, mixLines, type Outcome } from './mixes.ts'
import { HELD_BACK, LOST, RATE } from './traffic.ts'

function outcome(key: string, ratio: number, lost: number, kernelLost = 0,
  control: 'cubic' | 'bbr' = 'cubic'): Outcome {
  return { mix: { ...drawMixes(1, 1)[0]!, key, control }, tapmesh: { [RATE]: 100 * ratio, [LOST]: lost },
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
    'Worst for UDP, where the kernel lost nothing: 0.60%, in c.'])
})
