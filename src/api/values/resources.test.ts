import test from 'ava'
import { memoryOf, nanoCpusOf, ulimitOf } from './resources.ts'

const memory: [text: string, octets: number | null][] = [
  ['512m', 536_870_912], ['512M', 536_870_912], ['512MB', 536_870_912], ['512MiB', 536_870_912], ['1.5g', 1_610_612_736],
  ['4096', 4096], ['4096b', 4096], ['1k', 1024], ['2t', 2_199_023_255_552], ['0', 0],
  ['', null], ['m', null], ['-1', null], ['512x', null], ['1e9', null], ['9999999p', null], ['1 2', null],
]
for (const [text, octets] of memory) {
  test(`memory "${text}"`, t => {
    if (octets === null) t.throws(() => memoryOf('--memory')(text), { message: /^--memory ".*" is not a size/ })
    else t.is(memoryOf('--memory')(text), octets)
  })
}

const cpus: [text: string, nano: number | null][] = [
  ['0.5', 5e8], ['.5', 5e8], ['2', 2e9], ['1.', 1e9], ['0.000000001', 1], ['0', 0], ['', null], ['-1', null], ['1e3', null], ['9000', null],
]
for (const [text, nano] of cpus) {
  test(`CPUs "${text}"`, t => {
    if (nano === null) t.throws(() => nanoCpusOf('--cpus')(text), { message: /not a number of CPUs/ })
    else t.is(nanoCpusOf('--cpus')(text), nano)
  })
}

test('ulimits have one number or two', t => {
  t.deepEqual(ulimitOf('nofile=1024:2048'), { name: 'nofile', soft: 1024, hard: 2048 })
  t.deepEqual(ulimitOf('core=-1'), { name: 'core', soft: -1, hard: -1 })
  for (const word of ['nofile', 'nofile=', 'nofile=a', 'nofile=1:2:3', '=1']) t.throws(() => ulimitOf(word), { message: /expected NAME=SOFT\[:HARD\]/ })
})
