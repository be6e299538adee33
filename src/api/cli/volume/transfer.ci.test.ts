// volume export and volume import, through the API of a daemon.
import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { emptyLab, start } from '../cli.test-kit.ts'

const CONTENT = randomBytes(4 << 20)

/** A daemon with the volume "db", which is larger than the buffers of a connection. */
async function volumeLab(t: ExecutionContext) {
  const daemon = await emptyLab(t)
  const { mountpoint } = await daemon.client.createVolume({ name: 'db', labels: { a: 'b' } })
  writeFileSync(`${mountpoint}/table`, CONTENT)
  const hasContent = async (name: string) =>
    readFileSync(`${(await daemon.client.volume(name)).mountpoint}/table`).equals(CONTENT)
  return { ...daemon, hasContent }
}

test('a volume goes to a private file and back, and a failed export keeps that file', async t => {
  const { folder, hasContent, run } = await volumeLab(t)
  const file = `${folder}/db.tar`
  writeFileSync(file, 'old', { mode: 0o644 })
  t.deepEqual(await run('volume', 'export', '-o', file, 'db'), { code: 0, stdout: '', stderr: '' })
  t.is(statSync(file).mode & 0o777, 0o600)
  t.like(await run('volume', 'export', '-o', file, 'none'), { code: 1 })
  t.deepEqual(readdirSync(folder).filter(name => name.startsWith('.tapmesh-export')), [])
  t.like(await run('volume', 'import', 'one', file), { code: 0, stdout: 'one\n' })
  t.like(await run('volume', 'import', '-i', file, 'two'), { code: 0, stdout: 'two\n' })
  t.true(await hasContent('one') && await hasContent('two'))
  t.like(await run('volume', 'import', '-i', file, 'three', file), { code: 2 })
  t.like(await run('volume', 'import', 'three'), { code: 1 }, 'stdin is empty')
})

test('an export has no padding beyond the record in which GNU tar stops reading', async t => {
  const { client, folder, run } = await emptyLab(t)
  await client.createVolume({ name: 'db' })
  await run('volume', 'export', '-o', `${folder}/db.tar`, 'db')
  t.true(readFileSync(`${folder}/db.tar`).length <= 1024 + 10_240)
})

test('a refusal reaches a client that is still sending', async t => {
  const { client } = await volumeLab(t)
  function* endless(): Generator<Buffer> {
    for (;;) yield CONTENT
  }
  await t.throwsAsync(client.importVolume('db', Readable.from(endless())), { message: /already has data/ })
  await t.throwsAsync(client.importVolume('new', Readable.from(endless())), { message: /cannot import volume "new"/ })
})

test('an export is piped into an import, and a failure of the source fails the import', async t => {
  const { client, hasContent } = await volumeLab(t)
  t.like(await client.importVolume('copy', client.exportVolume('db')), { labels: { a: 'b' } })
  t.true(await hasContent('copy'))
  await t.throwsAsync(client.importVolume('other', client.exportVolume('none')), { code: 'TM_NOT_FOUND' })
  await until(() => client.createVolume({ name: 'other' }).then(() => true, () => false), 'the end of the import')
})

test('an export fails when its reader stops, and releases the volume', async t => {
  const { client, socketPath } = await volumeLab(t)
  const { child, ended } = start(t, ['--socket', socketPath, 'volume', 'export', 'db'])
  child.stdout.once('data', () => child.stdout.destroy())
  t.like(await ended, { code: 1, stderr: 'tapmesh: the archive is incomplete: its reader closed the pipe\n' })
  await until(() => client.removeVolume('db').then(() => true, () => false), 'the end of the export')
})
