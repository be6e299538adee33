// Which secrets and configs a service gets for a request.
import test from 'ava'
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { CONTENTS_PER_TASK_MAX } from '../../../cluster/secrets/limits.ts'
import { changedFiles, checkFiles, plannedFiles } from './plan.ts'

const known = { secret: [{ id: 'abc', name: 'old' }, { id: 'def', name: 'new' }], config: [] }

test('files refer to names, even if the request used IDs', t => {
  t.deepEqual(plannedFiles('secret', [{ name: 'ab', mode: 0o400 }], known), [{ name: 'old', mode: 0o400 }])
  t.is(plannedFiles('secret', [], known), undefined)
  t.throws(() => plannedFiles('config', [{ name: 'old' }], known), { instanceOf: NotFoundError })
})

test('one secret replaces another', t => {
  const before = [{ name: 'old' }]
  const add = [{ name: 'new', target: 'old' }]
  t.deepEqual(changedFiles('web', 'secret', { before, add, remove: ['abc'] }, known), add)
  t.deepEqual(changedFiles('web', 'secret', { before, add: undefined, remove: undefined }, known), before)
  t.is(changedFiles('web', 'secret', { before, add: undefined, remove: ['old'] }, known), undefined)
  t.throws(() => changedFiles('web', 'secret', { before, add, remove: ['new'] }, known),
    { instanceOf: ConflictError, message: /"web" does not use the secret "new"/ })
})

test('two files with one target, the root as target, and too many files are refused', t => {
  checkFiles({ secrets: [{ name: 'a' }], configs: [{ name: 'a' }] })
  t.throws(() => checkFiles({ secrets: [{ name: 'a' }], configs: [{ name: 'b', target: '/run/secrets/a' }] }),
    { instanceOf: ConflictError, message: /secret "a" and config "b" have a conflicting target/ })
  t.throws(() => checkFiles({ configs: [{ name: 'a', target: '..' }] }), { instanceOf: UsageError })
  const many = Array.from({ length: CONTENTS_PER_TASK_MAX + 1 }, (_, n) => ({ name: `s${n}` }))
  t.throws(() => checkFiles({ secrets: many }), { instanceOf: LimitError })
})
