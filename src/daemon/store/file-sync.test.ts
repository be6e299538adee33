import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { systemClock } from '../../base/clock.ts'
import { holdSyncs } from '../../base/syncs.test-kit.ts'
import { FileSync } from './file-sync.ts'

test.serial('writes during a sync share the next one, and a failed sync is repeated', async t => {
  const directory = mkdtempSync(`${tmpdir()}/sync-`)
  t.teardown(() => rmSync(directory, { recursive: true }))
  const file = new FileSync(`${directory}/log`, systemClock)
  const write = () => (file.noteWrite(), file.sync())
  await t.throwsAsync(write(), { message: /log/ })
  writeFileSync(`${directory}/log`, '')
  await file.sync()
  await file.sync()
  t.is(file.latency.count, 1)
  const first = write()
  for (let turn = 0; turn < 10; turn += 1) await Promise.resolve()
  await Promise.all([first, write(), write(), write()])
  t.is(file.latency.count, 3)
})

test.serial('a caller whose write is already being synced waits for that sync', async t => {
  const directory = mkdtempSync(`${tmpdir()}/sync-`)
  t.teardown(() => rmSync(directory, { recursive: true }))
  writeFileSync(`${directory}/log`, '')
  const file = new FileSync(`${directory}/log`, systemClock)
  const { reached, release } = holdSyncs(t, /^log$/)
  file.noteWrite()
  const first = file.sync()
  await reached
  const second = file.sync()
  t.is(await Promise.race([second.then(() => 'resolved'), nextTurn('waits')]), 'waits')
  release()
  await Promise.all([first, second])
  t.is(file.latency.count, 1)
})
