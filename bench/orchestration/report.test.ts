import test from 'ava'
import { swarmTextOf } from './report.ts'

const report = {
  when: '2027-01-03T10:00:00Z',
  rounds: 3,
  disturbed: 0,
  machine: { cores: 2 },
  versions: { 'Docker Engine': '26.1.5' },
  samples: {
    tapmesh: { startSeconds: [3, 2.04, 1], updateSeconds: [9, 12, 15], failoverSeconds: [30, 31, 29] },
    swarm: { startSeconds: [4, 3.96, 3.5], updateSeconds: [10, 16, 20], failoverSeconds: [20, 21, 19] },
  },
}

test('a ratio has a label only if the ranges do not overlap', t => {
  const text = swarmTextOf(report).replaceAll(/ +/g, ' ')
  t.true(text.includes('| 2.0 (1.0–3.0) | 4.0 (3.5–4.0) | 0.50× (better) |'))
  t.true(text.includes('| 12.0 (9.0–15.0) | 16.0 (10.0–20.0) | 0.75× |'))
  t.true(text.includes('| 1.50× (worse) |'))
})

test("an image's first use has its own row, in a run that measured it", t => {
  t.notRegex(swarmTextOf(report), /first use/)
  const samples = { tapmesh: { firstStartSeconds: [2] }, swarm: { firstStartSeconds: [4] } }
  t.regex(swarmTextOf({ ...report, rounds: 1, samples }), /first use of the image +\| s +\| 2\.0 +\| 4\.0 +\| 0\.50×/)
})
