// The freezer over plain directories, in which the test plays the kernel.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test, { type ExecutionContext } from 'ava'
import { systemClock } from '../../base/clock.ts'
import { FREEZE_TIMEOUT_MS, freezeCgroups, isFrozen, thawCgroups } from './cgroup-freezer.ts'

const V2 = { 'cgroup.freeze': '0\n', 'cgroup.events': 'populated 1\nfrozen 0\n' }

function groupWith(t: ExecutionContext, files: Record<string, string>): string {
  const group = mkdtempSync(`${tmpdir()}/freezer-`)
  t.teardown(() => rmSync(group, { recursive: true }))
  for (const [name, text] of Object.entries(files)) writeFileSync(`${group}/${name}`, text)
  return group
}

test('version 1 uses the cgroup that has the freezer', async t => {
  const groups = [null, groupWith(t, {}), groupWith(t, { 'freezer.state': 'THAWED\n' })]
  await freezeCgroups(groups, 'web', systemClock)
  t.is(readFileSync(`${groups[2]}/freezer.state`, 'utf8'), 'FROZEN\n')
  thawCgroups(groups)
  t.false(isFrozen(groups))
})

test('version 2 waits for the kernel, unless the cgroup is thawed meanwhile', async t => {
  const groups = [groupWith(t, V2)]
  const interrupted = freezeCgroups(groups, 'web', systemClock)
  thawCgroups(groups)
  await t.throwsAsync(interrupted, { message: /resumed or has exited/ })
  const freezing = freezeCgroups(groups, 'web', systemClock)
  writeFileSync(`${groups[0]}/cgroup.events`, 'populated 1\nfrozen 1\n')
  await freezing
  t.true(isFrozen(groups))
})

test('a cgroup that does not freeze in time runs again', async t => {
  const groups = [groupWith(t, V2)]
  let nowMs = 0
  await t.throwsAsync(freezeCgroups(groups, 'web', { ...systemClock, nowMs: () => nowMs += FREEZE_TIMEOUT_MS / 2 }),
    { message: /did not stop within 10 seconds/ })
  t.false(isFrozen(groups))
})

test('without a freezer, only freezing fails', async t => {
  await t.throwsAsync(freezeCgroups([null], 'web', systemClock), { message: /no cgroup with a freezer/ })
  t.notThrows(() => thawCgroups(['/nonexistent']))
})
