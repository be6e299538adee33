import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test from 'ava'
import { systemClock } from '../../base/clock.ts'
import { FileSync } from './file-sync.ts'

test('writes during a sync share the next one, and a failed sync is repeated', async t => {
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
