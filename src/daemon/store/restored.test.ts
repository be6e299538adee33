// The files of a restore, which the next process installs or discards.
import { mkdirSync, readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import test from 'ava'
import { temporaryDirectory } from './directory.test-kit.ts'
import { commitRestore, finishRestore, FROM_BACKUP, isRestored, stagingDirectory } from './restored.ts'

const VOTER = '{"runs":["a"],"isVoter":true,"count":3}'

function prepared(t) {
  const directory = temporaryDirectory(t)
  const staging = stagingDirectory(directory)
  for (const [place, text] of [[directory, 'old'], [staging, 'new']]) {
    for (const name of ['identity', 'secrets']) mkdirSync(`${place}/${name}/${text}`, { recursive: true })
    writeFileSync(`${place}/cluster.db`, text)
  }
  writeFileSync(`${directory}/cluster.db-wal`, 'old')
  writeFileSync(`${directory}/voter`, VOTER)
  writeFileSync(`${staging}/restored`, FROM_BACKUP)
  return { directory, staging, read: (name: string): string => readFileSync(`${directory}/${name}`, 'utf8') }
}

test('a restore that was not committed is discarded', t => {
  const { directory, read } = prepared(t)
  finishRestore(directory)
  t.deepEqual(readdirSync(directory).sort(), ['cluster.db', 'cluster.db-wal', 'identity', 'secrets', 'voter'])
  t.deepEqual([read('cluster.db'), read('voter'), isRestored(directory)], ['old', VOTER, false])
})

for (const isInterrupted of [false, true]) {
  test(`a committed restore replaces the files, and discards the votes once (interrupted: ${isInterrupted})`, t => {
    const { directory, read, staging } = prepared(t)
    commitRestore(directory, staging)
    if (isInterrupted) renameSync(`${directory}/restore.ready/restored`, `${directory}/restored`)
    finishRestore(directory)
    t.deepEqual(readdirSync(directory).sort(), ['cluster.db', 'identity', 'restored', 'secrets', 'voter'])
    t.deepEqual([read('cluster.db'), readdirSync(`${directory}/identity`)], ['new', ['new']])
    t.deepEqual(JSON.parse(read('voter')), { runs: [], isVoter: true, count: 3 })
    writeFileSync(`${directory}/voter`, VOTER)
    finishRestore(directory)
    t.deepEqual([read('voter'), isRestored(directory)], [VOTER, true])
  })
}

test('a committed restore that cannot be read is an error', t => {
  const { directory } = prepared(t)
  symlinkSync('restore.ready', `${directory}/restore.ready`)
  t.throws(() => finishRestore(directory), { code: 'TM_STORE' })
})
