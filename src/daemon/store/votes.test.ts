import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test from 'ava'
import { emptyVotes } from '../../cluster/agreement/messages.ts'
import { removeVoterFile, VoteStore } from './votes.ts'

const votesAt = position => ({ ...emptyVotes('t'), head: { position, voters: [{ node: 'n', token: 't' }], ids: [] } })

function diskOf(t) {
  const disk = { directory: mkdtempSync(`${tmpdir()}/votes-`), stored: null, isCrashing: false }
  t.teardown(() => rmSync(disk.directory, { recursive: true }))
  disk.open = (stored = disk.stored) =>
    new VoteStore(disk.directory, stored, next => {
      if (disk.isCrashing !== 'before') disk.stored = next
      if (disk.isCrashing) throw new Error('crash')
    })
  return disk
}

test('votes survive a crash before or after any write', t => {
  for (const [when, position] of [['before', 1], ['after', 2]]) {
    const disk = diskOf(t)
    disk.open().save(votesAt(1))
    disk.isCrashing = when
    t.throws(() => disk.open().save(votesAt(2)))
    t.deepEqual(disk.open().votes, votesAt(position))
  }
})

test('a copy from an earlier run, or from before a stop, is discarded', t => {
  const disk = diskOf(t)
  disk.open().save(votesAt(1))
  const earlier = disk.stored
  const store = disk.open()
  store.save(votesAt(2))
  const running = disk.stored
  store.endRun()
  for (const copy of [earlier, running, null]) t.like(disk.open(copy), { votes: null, wasVoter: true })
  t.deepEqual(disk.open().votes, votesAt(2))
  removeVoterFile(disk.directory)
  t.like(disk.open(), { votes: null, wasVoter: true })
})
