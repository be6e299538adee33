// The order in which a changed identity reaches the disk, and what waits for it.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { createIdentity, loadIdentity } from '../../../cluster/identity/files.ts'
import { makeGossipKeys } from '../../../cluster/identity/identity.ts'
import { replaceKeys } from '../../../cluster/identity/keyring.ts'
import { temporaryDirectory } from '../../store/directory.test-kit.ts'
import { Disk } from '../../store/disk.ts'
import { SAVE_AGAIN_MS } from '../../store/saver.ts'
import { hasManagerFiles } from './manager-files.ts'
import { listingLog } from './members.test-kit.ts'
import { OwnIdentity } from './own-identity.ts'
import { manager, worker } from './trust-parts.test-kit.ts'

const ring = replaceKeys(manager.ring, makeGossipKeys(), 1, 0)

async function setUp(t, identity = manager) {
  const [state, clock, disk] = [temporaryDirectory(t), new FakeClock(), new Disk()]
  await createIdentity(state, identity)
  const host = { clock, log: listingLog().log, config: { paths: { state } }, state: { disk, unsaved: new Map() } }
  return { clock, disk, state, open: (syncRows = async () => {}) => new OwnIdentity(host, identity, syncRows) }
}

test('keys of a new epoch are saved after the rows, and other changes do not wait for rows', async t => {
  const { open, state } = await setUp(t)
  const seen = []
  const own = open(() => nextTurn().then(() => seen.push(`synced in epoch ${loadIdentity(state).ring.epoch}`)))
  own.update({ ring }, () => seen.push(`stored in epoch ${own.current.ring.epoch}`))
  await own.saved()
  own.update({ ring: { ...ring, rotatedAtMs: 5 } })
  t.is(own.savingKeys, null)
  await own.saved()
  t.deepEqual(seen, ['stored in epoch 2', 'synced in epoch 1'])
  t.like(loadIdentity(state).ring, { epoch: 2, rotatedAtMs: 5 })
})

test('an earlier save that still waits for the disk does not take fetched keys past their rows', async t => {
  const { disk, open, state } = await setUp(t)
  const own = open()
  const seen = []
  own.update({ ring: { ...manager.ring, rotatedAtMs: 5 } })
  own.update({ ring }, () => void disk.run(() => seen.push(`stored in epoch ${loadIdentity(state).ring.epoch}`)))
  await own.saved()
  t.deepEqual(seen, ['stored in epoch 1'])
  t.is(loadIdentity(state).ring.epoch, 2)
})

test('new keys are saved before the rows that announce them, and without later keys', async t => {
  const { disk, open, state } = await setUp(t)
  const own = open()
  const seen = []
  const storeRows = () => void disk.run(() => seen.push(loadIdentity(state).ring.epoch))
  own.saveNewKeys('keyring')
  own.update({ ring }, storeRows)
  own.update({ ring: replaceKeys(ring, makeGossipKeys(), 2, 0) }, storeRows)
  await own.saved()
  t.deepEqual([...seen, loadIdentity(state).ring.epoch], [2, 2, 3])
})

for (const isNew of [true, false]) {
  test(`keys that the disk refuses are retried, and ${isNew ? 'new ones hold' : 'fetched ones hold no'} rows back`, async t => {
    const { clock, disk, open, state } = await setUp(t)
    let isFull = true
    const own = open(() => isFull ? Promise.reject(new Error('disk full')) : Promise.resolve())
    const request = disk.durably(() => {
      if (isNew) own.saveNewKeys('keyring')
      own.update({ ring })
    })
    await (isNew ? t.throwsAsync(request, { code: 'TM_STORE', message: /identity\/keyring/ }) : request)
    await t.throwsAsync(own.saved())
    t.deepEqual([disk.keysFailure !== null, own.savingKeys !== null], [isNew, isNew])
    await nextTurn()
    isFull = false
    clock.advance(SAVE_AGAIN_MS)
    await own.saved()
    t.deepEqual([disk.keysFailure, own.savingKeys, loadIdentity(state).ring.epoch], [null, null, 2])
  })
}

test('no keys are created while the directory cannot be written', async t => {
  const { open, state } = await setUp(t)
  const own = open()
  rmSync(`${state}/identity`, { recursive: true })
  t.throws(() => own.saveNewKeys('keyring'), { message: /nothing was changed/ })
  t.is(own.savingKeys, null)
})

test('what only a manager may store is erased after a demotion, and after an interrupted promotion', async t => {
  const demoted = await setUp(t)
  for (const name of ['identity/sealing.key', 'secrets/a']) {
    mkdirSync(`${demoted.state}/secrets`, { recursive: true })
    writeFileSync(`${demoted.state}/${name}`, '')
  }
  const own = demoted.open()
  await demoted.disk.settled()
  t.true(hasManagerFiles(demoted.state))
  own.update(worker)
  await own.saved()
  t.deepEqual(readdirSync(`${demoted.state}/identity`).sort(), ['ca.crt', 'cluster.json', 'keyring', 'node.crt',
    'node.key'])
  t.is(JSON.parse(readFileSync(`${demoted.state}/identity/cluster.json`, 'utf8')).secrets, null)
  t.false(existsSync(`${demoted.state}/secrets/a`))
  const { open, state } = await setUp(t, worker)
  writeFileSync(`${state}/identity/ca.key.new`, '')
  await open().saved()
  t.false(hasManagerFiles(state))
})

test('after a failed save, saved() covers an update that follows new keys', async t => {
  const { open, state } = await setUp(t)
  let isFull = true
  const own = open(() => isFull ? Promise.reject(new Error('disk full')) : Promise.resolve())
  own.update({ ring })
  await t.throwsAsync(own.saved())
  await nextTurn()
  isFull = false
  const later = replaceKeys(ring, makeGossipKeys(), 2, 0)
  own.saveNewKeys('keyring')
  own.update({ ring: later })
  own.update({ ring: { ...later, rotatedAtMs: 5 } })
  await own.saved()
  t.like(loadIdentity(state).ring, { epoch: 3, rotatedAtMs: 5 })
})
