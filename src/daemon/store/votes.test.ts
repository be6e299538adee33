import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test from 'ava'
import { systemClock } from '../../base/clock.ts'
import { emptyVotes } from '../../cluster/agreement/messages.ts'
import { Disk } from './disk.ts'
import { discardVotes, removeVoterFile, VoteStore } from './votes.ts'

const votesAt = position => ({ ...emptyVotes('t'), head: { position, voters: [{ node: 'n', token: 't' }], ids: [] } })

function diskOf(t) {
  const disk = { directory: mkdtempSync(`${tmpdir()}/votes-`), stored: null }
  t.teardown(() => rmSync(disk.directory, { recursive: true }))
  disk.open = (stored = disk.stored, isCopy = false) =>
    new VoteStore({ directory: disk.directory, clock: systemClock, stored, isCopy, save: next => disk.stored = next,
      disk: new Disk(), sync: async () => {} })
  disk.vote = async (position, store = disk.open()) => {
    store.save(votesAt(position))
    await store.sync()
    return disk.stored
  }
  return disk
}

test('votes survive a power failure before the sync, whether or not cluster.db has the last one', async t => {
  const disk = diskOf(t)
  const synced = await disk.vote(1)
  disk.open().save(votesAt(2))
  t.deepEqual([disk.open(synced).votes, disk.open().votes], [votesAt(1), votesAt(2)])
})

test('votes are discarded if cluster.db lacks one that was synced, also within one run', async t => {
  const disk = diskOf(t)
  const store = disk.open()
  const earlier = await disk.vote(1, store)
  await disk.vote(2, store)
  for (const copy of [earlier, null]) t.like(disk.open(copy), { votes: null, wasVoter: true, isRolledBack: true })
  t.like(disk.open(), { votes: votesAt(2), isRolledBack: false })
  removeVoterFile(disk.directory)
  t.like(disk.open(), { votes: null, wasVoter: true })
})

test('no damaged byte of the voter file lets older votes pass, or hides that the node voted', async t => {
  const disk = diskOf(t)
  const earlier = await disk.vote(1)
  await disk.vote(2)
  const path = `${disk.directory}/voter`
  const text = readFileSync(path, 'utf8')
  for (let at = 0; at < text.length; at += 1) {
    writeFileSync(path, `${text.slice(0, at)}X${text.slice(at + 1)}`)
    t.like(disk.open(earlier), { votes: null, wasVoter: true }, `byte ${at}`)
  }
})

test('a copy of both files is discarded for good', async t => {
  const disk = diskOf(t)
  await disk.vote(1)
  for (const isCopy of [true, false]) t.like(disk.open(disk.stored, isCopy), { votes: null, wasVoter: true })
})

test('the votes of release 0.2.0 stay valid', async t => {
  const disk = diskOf(t)
  writeFileSync(`${disk.directory}/voter`, '{"runs":["a"],"isVoter":true}\n')
  disk.stored = { run: 'a', votes: votesAt(1) }
  t.deepEqual(disk.open().votes, votesAt(1))
  await disk.vote(2)
  t.deepEqual(disk.open().votes, votesAt(2))
})

test('a vote is in the voter file only after cluster.db is synced, and is synced once', async t => {
  const { directory } = diskOf(t)
  const counts = []
  const count = () => JSON.parse(readFileSync(`${directory}/voter`, 'utf8')).count
  const disk = new Disk()
  const store = new VoteStore({ directory, clock: systemClock, stored: null, isCopy: false, save() {}, disk,
    sync: () => disk.settled().then(() => counts.push(count())) })
  t.like(store, { votes: null, wasVoter: false, isRolledBack: false })
  await store.sync()
  for (const position of [1, 2]) {
    store.save(votesAt(position))
    await store.sync()
    await store.sync()
  }
  t.deepEqual([counts, count()], [[0, 1], 2])
})

test('a node counts as a voter by the last votes that have a head', async t => {
  const disk = diskOf(t)
  const wasVoterAfter = async votes => {
    const store = disk.open()
    store.save(votes)
    await store.sync()
    return disk.open().wasVoter
  }
  const withoutVoters = { ...emptyVotes('t'), head: { position: 2, voters: [], ids: [] } }
  const found = []
  for (const votes of [votesAt(0), votesAt(1), emptyVotes('t'), withoutVoters]) found.push(await wasVoterAfter(votes))
  t.deepEqual(found, [false, true, true, false])
})

test('votes that were discarded on purpose, or that have no count, show no rollback', async t => {
  const disk = diskOf(t)
  await disk.vote(1)
  discardVotes(disk.directory)
  t.like(disk.open(), { votes: null, isRolledBack: false })
  writeFileSync(`${disk.directory}/voter`, '{"runs":["a"],"isVoter":true}\n')
  t.like(disk.open(), { votes: null, isRolledBack: false })
})

test('a voter file that cannot be written fails the vote, until it can', async t => {
  const disk = diskOf(t)
  const store = disk.open()
  mkdirSync(`${disk.directory}/voter`)
  await t.throwsAsync(disk.vote(1, store), { code: 'TM_STORE', message: /voter/ })
  rmSync(`${disk.directory}/voter`, { recursive: true })
  await store.sync()
  t.deepEqual(disk.open().votes, votesAt(1))
})
