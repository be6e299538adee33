// Volumes on disk: only complete ones have a name, and those that have files keep them.
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { VolumeStore } from './store.ts'

const ABOUT = { createdAt: '2026-01-02T03:04:05.000Z', labels: { a: 'b' }, isOwn: false }
const OWNER = { uid: process.getuid!(), gid: process.getgid!(), mode: 0o40750 }

function storeIn(t: ExecutionContext) {
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-volumes-'))
  t.teardown(() => rmSync(state, { recursive: true, force: true }))
  return { state, store: new VolumeStore(state), work: () => readdirSync(`${state}/volumes/.work`) }
}

test('a prepared directory is not a volume until it has a name', async t => {
  const { state, store, work } = storeIn(t)
  t.deepEqual(store.names(), [])
  const prepared = store.prepare(OWNER)
  writeFileSync(`${prepared}/_data/file`, 'text')
  t.deepEqual([store.names(), store.find('data')], [[], null])
  await store.settle('data', ABOUT, prepared)
  t.deepEqual(store.names(), ['data'])
  t.deepEqual(store.find('data'), ABOUT)
  t.is(statSync(store.dataOf('data')).mode & 0o7777, 0o750)
  t.is(readFileSync(`${state}/volumes/data/_data/file`, 'utf8'), 'text')
  t.deepEqual(work(), [])
  const half = store.prepare(OWNER)
  writeFileSync(`${half}/_data/file`, 'text')
  await new VolumeStore(state).sweep()
  t.deepEqual([work(), store.names()], [[], ['data']])
})

test('an empty volume is populated, and one with files keeps them', async t => {
  const { state, store } = storeIn(t)
  await store.settle('data', ABOUT, store.prepare(OWNER))
  t.true(store.isEmpty('data'))
  const source = `${state}/source`
  mkdirSync(source)
  chmodSync(source, 0o711)
  writeFileSync(`${source}/first`, '1')
  await store.settle('data', ABOUT, await store.copy(source))
  t.deepEqual(readdirSync(store.dataOf('data')), ['first'])
  t.is(statSync(store.dataOf('data')).mode & 0o7777, 0o711)
  const other = store.prepare(OWNER)
  writeFileSync(`${other}/_data/second`, '2')
  await store.settle('data', ABOUT, other)
  t.deepEqual(readdirSync(store.dataOf('data')), ['first'])
  await t.throwsAsync(store.copy(`${state}/none`), { message: /none.*No such file/ })
})

test('a removed volume is gone at once, and its files are deleted', async t => {
  const { store, work } = storeIn(t)
  await store.settle('data', ABOUT, store.prepare(OWNER))
  const [directory] = await store.remove('data')
  t.is(store.find('data'), null)
  await store.drop(directory!)
  t.deepEqual(work(), [])
})

test('several are removed together, and none of them counts as lost', async t => {
  const { store, work } = storeIn(t)
  for (const name of ['a', 'b', 'kept']) {
    await store.settle(name, ABOUT, store.prepare(OWNER))
    await store.setUses(name, {})
  }
  for (const directory of await store.remove('a', 'b')) await store.drop(directory)
  t.deepEqual([store.names(), store.lostNames(), work()], [['kept'], [], []])
})

for (const isNewDisk of [true, false]) {
  test(`an expected volume is lost at once, and across restarts once that is saved; new disk: ${isNewDisk}`, async t => {
    const { state, store } = storeIn(t)
    if (!isNewDisk) await store.saveExpected()
    await store.settle('imported', ABOUT, store.prepare(OWNER))
    for (const name of ['lost', 'imported', 'removed-earlier', 'given-up']) store.expect(name, { 'db/1': 7 })
    store.expect('removed-earlier', undefined)
    await store.forget('given-up')
    t.deepEqual([store.lostNames(), store.isNewDisk], [['lost'], isNewDisk])
    await store.saveExpected()
    const next = new VolumeStore(state)
    t.deepEqual([next.lostNames(), next.usesOf('imported'), next.isNewDisk], [['lost'], { 'db/1': 7 }, false])
  })
}

test('a directory created by hand is a volume, if its name is valid', t => {
  const { state, store } = storeIn(t)
  mkdirSync(`${state}/volumes/by-hand/_data`, { recursive: true })
  t.like(store.find('by-hand'), { labels: {}, isOwn: false })
  for (const name of ['..', '.work', 'a/b', '', 'x'.repeat(129)]) t.is(store.find(name), null)
})
