import test from 'ava'
import { UsageError } from '../base/errors.ts'
import { loggedOutput } from './log-frames.ts'

test('a daemon that does not know frames is asked again without them', async t => {
  const octets = Buffer.from('one\n')
  t.deepEqual(await Array.fromAsync(loggedOutput(async function* (frames) {
    if (frames === true) throw new UsageError('Unrecognized key: "frames"')
    yield octets
  })), [{ from: 'stdout', octets }])
})
