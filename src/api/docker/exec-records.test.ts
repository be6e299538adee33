import test from 'ava'
import { systemClock } from '../../base/clock.ts'
import { LimitError, NotFoundError } from '../../base/errors.ts'
import { EXEC_KEEP_MS, ExecRecords, EXECS_MAX } from './exec-records.ts'

test('instances expire unless they run, and only one that has exited makes room for a new one', t => {
  let nowMs = 0
  const records = new ExecRecords<null>({ ...systemClock, nowMs: () => nowMs })
  const [running, exited, created] = Array.from({ length: EXECS_MAX }, () => records.add(null))
  records.started(running!)
  t.throws(() => records.add(null), { instanceOf: LimitError })
  records.exited(exited!, 0)
  records.add(null)
  t.throws(() => records.get(exited!.id), { instanceOf: NotFoundError })
  nowMs += EXEC_KEEP_MS
  t.throws(() => records.get(created!.id), { instanceOf: NotFoundError })
  records.add(null)
  records.exited(running!, 7)
  t.is(records.get(running!.id).exitCode, 7)
  nowMs += EXEC_KEEP_MS
  t.throws(() => records.get(running!.id), { instanceOf: NotFoundError })
})
