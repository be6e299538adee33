import test from 'ava'
import { LimitError, NoMajorityError } from '../../../../base/errors.ts'
import { FakeClock } from '../../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../../base/loop.test-kit.ts'
import { LONG_STUCK_MS, STUCK_MS } from '../../../../base/loop.ts'
import { nextTurn } from '../../../../base/next-turn.ts'
import { StorageError } from '../../../../base/storage-error.ts'
import { Exclusive } from '../../../common/exclusive.ts'
import { loopProblem } from './background.ts'

test('the next step depends on the cause', t => {
  for (const [error, advice] of [
    [new StorageError('no space', '/var/lib/tapmesh/cluster.db', 'ENOSPC'), /^df \/var\/lib\/tapmesh\/cluster.db /],
    [new LimitError('the cluster tables are full'), /^remove objects/],
    [new NoMajorityError('no majority', 'unchanged'), /^tapmesh node ls /],
    [new TypeError('a bug'), /^journalctl /],
  ] as const) {
    const { mend, text } = loopProblem({ kind: 'failed', what: 'work', severity: 'error', forMs: 2500, error })
    t.is(text, `the daemon has failed to work for 3 s: ${error.message}`)
    t.regex(mend, advice)
  }
})

test('a pass that waits behind a long command is not stuck, but one whose own change hangs is', async t => {
  const { clock, loops } = withLoops({ clock: new FakeClock() })
  const [changes, command] = [new Exclusive(), Promise.withResolvers<void>()]
  void changes.run(() => command.promise)
  const loop = loops.add({ what: 'work' }, () => changes.runInPass(loop, () => new Promise(() => {})))
  loop.run()
  clock.advance(LONG_STUCK_MS - 1)
  t.deepEqual(loops.faults(), [])
  command.resolve()
  await nextTurn()
  t.deepEqual(loops.faults(), [])
  clock.advance(STUCK_MS)
  t.like(loops.faults().map(loopProblem), [{ text: "the daemon's attempt to work has made no progress for 90 s" }])
})
