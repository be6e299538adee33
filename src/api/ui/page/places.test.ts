// Geometry: nested cables, distinguishable steps, and round numbers on the axis.
import test from 'ava'
import { cablesHeight, cablesOf, stepPlaces, ticksOf } from './places.ts'

/** The start and end of a path such as "M195 0C…". */
const endsOf = (path: string): [number, number] => {
  const numbers = path.match(/-?[\d.]+/g)!.map(Number)
  return [numbers[0]!, numbers.at(-2)!]
}

for (const count of [2, 3, 6]) {
  test(`${count} nodes: each pair has a cable, in its picture, below its cards`, t => {
    const cables = cablesOf(count, 900, cablesHeight(count))
    t.is(cables.length, count * (count - 1) / 2)
    for (const { below, from, there, to } of cables) {
      const [x1, x2] = endsOf(there)
      t.true(x1 > from * 900 / count && x1 < (from + 1) * 900 / count, `${from}`)
      t.true(x2 > to * 900 / count && x2 < (to + 1) * 900 / count, `${to}`)
      t.true(below <= cablesHeight(count))
    }
  })
}

test('a cable that goes farther encloses those that end earlier', t => {
  const ends = new Map(cablesOf(4, 800, 500).map(({ from, there, to }) => [`${from}${to}`, endsOf(there)]))
  t.true(ends.get('03')![0] < ends.get('02')![0] && ends.get('02')![0] < ends.get('01')![0])
  t.true(ends.get('03')![1] > ends.get('13')![1] && ends.get('13')![1] > ends.get('23')![1])
})

test('steps are placed by their times, and never too close to read', t => {
  t.deepEqual(stepPlaces([0, 1, 2, 1000], 400, 30), [0, 30.31, 60.62, 400])
  t.deepEqual(stepPlaces([0, 0, 0], 10, 30), [0, 5, 10])
  t.deepEqual(stepPlaces([0], 400, 30), [0])
})

const axes: [most: number, ticks: number[]][] = [
  [1, [0, 0.5, 1]], [999, [0, 500, 1000]], [1000, [0, 500, 1000]], [1001, [0, 1000, 2000]], [5.2e8, [0, 5e8, 1e9]],
]
for (const [most, ticks] of axes) test(`axis up to ${most}`, t => t.deepEqual(ticksOf(most), ticks))
