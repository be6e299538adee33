import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test from 'ava'
import { Disk } from '../disk.ts'
import { History, writeMarker } from './history.ts'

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
