import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { Disk } from '../../store/disk.ts'
import { makeGrantSaver, readGrants, saveGrants } from './saved-grants.ts'

const GRANTS = [{ address: '192.0.2.10', node: 'a', seconds: 60 }, { address: 'fd00::10', node: 'b', seconds: 600 }]

function stateDirectory(t) {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-grants-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  return { directory, file: join(directory, 'floating.json') }
}

test('grants are read back, and the file exists only while there are some', async t => {
  const { directory } = stateDirectory(t)
  t.deepEqual(readGrants(directory), [])
  await saveGrants(directory, GRANTS)
  t.deepEqual(readGrants(directory), GRANTS)
  await saveGrants(directory, [])
  t.deepEqual(readdirSync(directory), [])
})

test('grants count as saved only when the file has them and no others are being written', async t => {
  const { directory } = stateDirectory(t)
  const disk = new Disk()
  const save = makeGrantSaver(directory, disk, error => t.fail(String(error)))
  t.false(save(GRANTS))
  await until(() => save(GRANTS), 'the first save')
  t.deepEqual([save(GRANTS.slice(1)), save(GRANTS)], [false, false])
  await until(() => save(GRANTS), 'the last save')
  t.deepEqual(readGrants(directory), GRANTS)
})

test('a damaged or unreadable file is never taken for one without grants', async t => {
  const { directory, file } = stateDirectory(t)
  await saveGrants(directory, GRANTS)
  const whole = readFileSync(file, 'utf8').trimEnd()
  const truncated = Array.from(whole, (_, length) => whole.slice(0, length))
  for (const text of [...truncated, '\0'.repeat(whole.length), 'null', '{}', '[{}]', whole.replace(':60}', ':0}')]) {
    writeFileSync(file, text)
    t.throws(() => readGrants(directory), { message: `${file} is damaged` }, text)
  }
  rmSync(file)
  mkdirSync(file)
  t.throws(() => readGrants(directory), { code: 'EISDIR' })
})
