import test from 'ava'
import { Readable } from 'node:stream'
import { readAtMost } from './read-stream.ts'

const tooLong = () => new Error('too long')

test('reads a stream of exactly the limit', async t => {
  t.is(String(await readAtMost(Readable.from([Buffer.from('ab'), Buffer.from('c')]), 3, tooLong)), 'abc')
})

test('stops reading an endless stream at the limit', async t => {
  const endless = new Readable({ read: () => endless.push('x') })
  await t.throwsAsync(readAtMost(endless, 3, tooLong), { message: 'too long' })
  t.true(endless.destroyed)
})
