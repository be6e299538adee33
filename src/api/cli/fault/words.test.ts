// Parsing of fault options, and how `fault ls` prints them.
import test from 'ava'
import { addWorker } from '../../server/daemon.test-kit.ts'
import { clusterLab } from '../cli.test-kit.ts'
import { delayOf, percentOf, rateOf } from './words.ts'

const DELAYS: [words: string[], delayMs: number, jitterMs: number][] = [
  [['20ms'], 20, 0], [['20ms±5ms'], 20, 5], [['20ms+-5ms'], 20, 5], [['20ms', '+/-', '5ms'], 20, 5],
  [['20ms', '5ms'], 20, 5], [['20ms 5ms'], 20, 5], [['1s±500us'], 1000, 0.5], [['1.5ms'], 1.5, 0], [['5s'], 5000, 0],
]
for (const [words, delayMs, jitterMs] of DELAYS) {
  test(`a delay: ${words.join(' | ')}`, t => t.deepEqual(delayOf(words), { delayMs, jitterMs }))
}

const REFUSED: [name: string, parse: () => unknown, says: RegExp][] = [
  ['a delay without a unit', () => delayOf(['20']), /"20" is not a duration/],
  ['a delay with a strange unit', () => delayOf(['2min']), /units are us, ms and s/],
  ['a delay below zero', () => delayOf(['-5ms']), /not a duration/],
  ['no delay', () => delayOf(['']), /not a duration/],
  ['a jitter without a delay', () => delayOf(['±5ms']), /not a duration/],
  ['a correlation', () => delayOf(['20ms', '5ms', '25%']), /not a duration/],
  ['too much jitter', () => delayOf(['5ms±6ms']), /must not exceed the delay/],
  ['too long a delay', () => delayOf(['5.1s']), /exceeds the maximum of 5s/],
  ['a share without a sign', () => percentOf('--loss')('5'), /--loss "5"/],
  ['more than all', () => percentOf('--loss')('100.1%'), /from 0% to 100%/],
  ['a share below zero', () => percentOf('--loss')('-1%'), /--loss "-1%"/],
  ['a rate without a unit', () => rateOf('10'), /not a rate/],
  ['a rate in octets', () => rateOf('10kbps'), /use 10kbit for bits/],
  ['too low a rate', () => rateOf('63kbit'), /from 64kbit to 100gbit/],
  ['too high a rate', () => rateOf('101gbit'), /from 64kbit/],
  ['no rate', () => rateOf('mbit'), /not a rate/],
]
for (const [name, parse, message] of REFUSED) {
  test(`refused: ${name}`, t => { t.throws(parse, { message }) })
}

test('percentages and rates', t => {
  t.deepEqual(['0%', '0.1%', '100%'].map(percentOf('--loss')), [0, 0.1, 100])
  t.deepEqual(['64kbit', '10mbit', '1.5Mbit', '1gbit'].map(rateOf), [64e3, 10e6, 1.5e6, 1e9])
})

test('faults are added, listed in the same syntax, and removed', async t => {
  const manager = await clusterLab(t)
  const { run } = manager
  await addWorker(t, manager)
  t.is((await run('fault', 'add', '--to', 'node2', '--delay', '20ms', '5ms', '--loss', '5%', '--rate', '10mbit'))
    .stdout, '1\n')
  t.is((await run('fault', 'add', '--partition', '--for', '1h')).stdout, '2\n')
  t.regex((await run('fault', 'ls', '--format', '{{.ID}} {{.To}} {{.Fault}} {{.Lost}}')).stdout,
    /^1 node2 loss 5% delay 20ms±5ms rate 10mbit \d+\n2 \* partition \d+\n$/)
  t.is((await run('fault', 'rm', '1')).stdout, '1\n')
  t.is((await run('fault', 'rm', '--all')).stdout, '2\n')
  t.like(await run('fault', 'rm'), { code: 2, stdout: '' })
  const unknown = await run('fault', 'rm', '9')
  t.is(unknown.code, 1)
  t.regex(unknown.stderr, /^tapmesh: fault "9" not found.*\n$/)
})
