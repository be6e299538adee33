import test from 'ava'
import { UsageError } from '../../../base/errors.ts'
import { changeResources, outOfMemoryText, type ResourcesChange } from './resources.ts'

const MEMORY = 2 ** 29
const files = (soft: number, hard = soft) => ({ name: 'nofile' as const, soft, hard })

const changes: [name: string, change: ResourcesChange, after: object | undefined][] = [
  ['nothing said', {}, { limitMemoryOctets: MEMORY, ulimits: [files(10)] }],
  ['one more', { limitPids: 5 }, { limitMemoryOctets: MEMORY, limitPids: 5, ulimits: [files(10)] }],
  ['0 takes it back', { limitMemoryOctets: 0 }, { ulimits: [files(10)] }],
  ['a ulimit takes the place of its name', { ulimits: [files(1, 2)] }, { limitMemoryOctets: MEMORY, ulimits: [files(1, 2)] }],
  ['nothing left', { limitMemoryOctets: 0, ulimitsRemove: ['nofile'] }, undefined],
]
for (const [name, change, after] of changes) {
  test(`a change of limits: ${name}`, t =>
    t.deepEqual(changeResources({ limitMemoryOctets: MEMORY, ulimits: [files(10)] }, change), after))
}

const refused: [change: ResourcesChange, line: RegExp][] = [
  [{ limitMemoryOctets: 2 ** 20 }, /invalid memory limit 1 MiB: the minimum allowed is 6 MiB/],
  [{ limitNanoCpus: 1e6 }, /invalid CPU limit 0\.001: the minimum allowed is 0\.01/],
  [{ limitMemoryOctets: MEMORY, reserveMemoryOctets: MEMORY + 1 }, /reservation cannot exceed its limit/],
  [{ limitNanoCpus: 1e9, reserveNanoCpus: 2e9 }, /reservation cannot exceed/],
  [{ ulimits: [files(3, 2)] }, /soft limit 3 must be less than or equal to hard limit 2/],
  [{ ulimits: [files(-1, 2)] }, /less than or equal to hard limit/],
]
for (const [change, line] of refused) {
  test(`invalid limits: ${JSON.stringify(change)}`, t => {
    t.throws(() => changeResources(undefined, change), { instanceOf: UsageError, message: line })
  })
}

test('an out-of-memory kill is reported with the limit', t => {
  t.is(outOfMemoryText({ limitMemoryOctets: MEMORY }), 'out of memory (limit 512 MiB)')
  t.is(outOfMemoryText({ limitMemoryOctets: 1.5 * 2 ** 30 }), 'out of memory (limit 1.5 GiB)')
})
