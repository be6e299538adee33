import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test from 'ava'
import { temporaryDirectory } from '../directory.test-kit.ts'
import { Disk } from '../disk.ts'
import { isRestored } from '../restored.ts'
import { History, readMarker, writeMarker } from './history.ts'

const rowsOf = ids => ({
  rows: ids.map(id => ({ row: { table: 'node', key: `${id}/self`, value: new Uint8Array() } })),
})
const [ALONE, WITH_PEER] = [rowsOf(['a']), rowsOf(['a', 'b'])]

const CASES = [
  ['a new cluster', { marker: 'alone', restored: null }, 'intact'],
  ['a member', { marker: 'synced', restored: WITH_PEER }, 'intact'],
  ['a member without its marker', { restored: WITH_PEER }, 'intact'],
  ['the only node of an earlier release', { restored: ALONE, recordsBirth: false }, 'intact'],
  ['the only node, restored on its disk', { marker: 'alone', restored: ALONE, isBackup: true }, 'intact'],
  ['the only node, moved to another disk', { marker: 'alone', restored: ALONE, isCopy: true }, 'intact'],
  ['the only node of an earlier release, perhaps moved', { restored: ALONE, recordsBirth: false, isCopy: true },
    'intact'],
  ['a node that stopped while it fetched', { marker: 'fetching', restored: WITH_PEER }, 'fetching'],
  ['a node with only its identity', { restored: null }, 'fetching'],
  ['that node after it has written its own rows, and lost the marker again', { restored: ALONE }, 'fetching'],
  ['a member without tables', { marker: 'synced', restored: null }, 'fetching'],
  ['a backup from before the other nodes joined', { restored: ALONE, isBackup: true }, 'restored'],
  ['the same from tar', { restored: ALONE, isCopy: true }, 'restored'],
  ['a whole directory from tar', { marker: 'synced', restored: WITH_PEER, isCopy: true }, 'restored'],
  ['a manager that has lost votes', { marker: 'synced', restored: WITH_PEER, isRolledBack: true }, 'restored'],
]

for (const [title, { isBackup, isRolledBack = false, marker, ...store }, state] of CASES) {
  test(`${title} is ${state}, also after a restart`, async t => {
    const directory = mkdtempSync(`${tmpdir()}/history-`)
    t.teardown(() => rmSync(directory, { recursive: true }))
    if (marker !== undefined) await writeMarker(directory, 'a', marker)
    if (isBackup) writeFileSync(`${directory}/restored`, '')
    const disk = new Disk()
    const open = more =>
      new History({ directory, disk, nodeId: 'a', onError: error => t.fail(error), isRolledBack: false, ...more })
    t.is(open({ isRolledBack, store: { isCopy: false, recordsBirth: true, ...store } }).state, state)
    await disk.settled()
    t.is(open({ store: { isCopy: false, recordsBirth: true, restored: store.restored ?? ALONE } }).state, state)
    await disk.settled()
  })
}

test('the files follow a copy only once it is complete', async t => {
  const [directory, disk] = [temporaryDirectory(t), new Disk()]
  const history = new History({ directory, disk, nodeId: 'a', isRolledBack: true, store: { restored: WITH_PEER } })
  const filesAfter = async hasPeers => {
    history.save(hasPeers)
    await disk.settled()
    return [readMarker(directory, 'a'), isRestored(directory)]
  }
  t.deepEqual(await filesAfter(true), [undefined, true])
  history.complete()
  t.deepEqual([await filesAfter(true), await filesAfter(false)], [['synced', false], ['alone', false]])
  t.is(readMarker(directory, 'b'), undefined, 'the marker of an earlier membership does not count')
})

test('the marker is written at the start, and a failure to write it is reported', async t => {
  const [directory, disk, errors] = [temporaryDirectory(t), new Disk(), []]
  const open = async (restored, at = directory) => {
    void new History({ directory: at, disk, nodeId: 'a', store: { restored }, onError: error => errors.push(error) })
    await disk.settled()
    return readMarker(at, 'a')
  }
  t.deepEqual([await open(ALONE), await open(WITH_PEER), await open(null)], ['alone', 'synced', 'fetching'])
  t.deepEqual([await open(null, `${directory}/missing`), errors.length], [undefined, 1])
})
