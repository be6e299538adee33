// Encrypted networks across restarts: traffic continues, no key meets a nonce twice, and no record is accepted twice.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import test, { type ExecutionContext } from 'ava'
import fc from '../../../base/fast-check.test-kit.ts'
import { RETIRE_MS } from '../../../cluster/sealing/key-holder.ts'
import { viewShared } from '../../../kernel/io/shared-file.ts'
import { counterAt, FIRST_MARK, LEDGER_DOUBLES, LEDGER_FACTOR, LEDGER_OFFSET } from '../../../path/sealing/ledger.ts'
import { RestartingNode } from './restart.test-kit.ts'
import { KEYS_FILE, LEDGER_FILE } from '../../../overlay/workers/sealing-store.ts'

function started(t: ExecutionContext): RestartingNode {
  const node = new RestartingNode(t)
  node.restart()
  node.publish()
  t.is(node.exchange(), 2)
  return node
}

function checkSafety(t: ExecutionContext, node: RestartingNode): void {
  node.replay()
  t.is(new Set(node.nonces).size, node.nonces.length, 'nonces are unique')
  t.is(new Set(node.delivered).size, node.delivered.length, 'frames are delivered once')
}

/** Runs `action` while `wrap` replaces these functions of node:fs. */
function withFs(names: string[], wrap: (call: () => unknown, path: unknown) => unknown, action: () => void): void {
  const real = Object.fromEntries(names.map(name => [name, fs[name]]))
  for (const name of names) fs[name] = (...given) => wrap(() => real[name](...given), given[0])
  syncBuiltinESMExports()
  try {
    action()
  } finally {
    Object.assign(fs, real)
    syncBuiltinESMExports()
  }
}

/** Overwrites in place. File times may be as coarse as a timer tick. */
function overwrite(path: string, content: Uint8Array): void {
  const { ctimeMs } = fs.statSync(path)
  do fs.writeFileSync(path, content, { flag: 'r+' })
  while (fs.statSync(path).ctimeMs === ctimeMs)
}

const ledgerOf = (node: RestartingNode) => new Float64Array(viewShared(node.store.ledger!))

test.serial('traffic continues with the same salt, before and after the control plane takes over', t => {
  const node = started(t)
  const { salt } = node.row!
  for (let round = 0; round < 40; round++) {
    node.restart({}, round % 2)
    t.is(node.replay(), node.delivered.length)
    t.is(node.exchange(), 2)
    // The standby has no control plane.
    if (round % 3 > 0) node.publish()
    t.is(node.exchange(), 2)
  }
  t.deepEqual([node.row!.salt, node.warnings], [salt, []])
  checkSafety(t, node)
})

test.serial('while tasks are adopted the salt stays, and a key from a rotation meanwhile is not announced yet', t => {
  const node = started(t)
  const before = node.row
  node.restart()
  node.rotate()
  node.publisher.isHeld = true
  node.served = new Set()
  node.publish()
  t.deepEqual([node.row, node.exchange()], [before, 2])
  node.publisher.isHeld = false
  node.served = new Set(['net'])
  node.publish()
  t.is(node.exchange(), 2)
  for (const ms of [1000, RETIRE_MS]) node.clock.advance(ms)
  t.deepEqual([node.row!.salt, node.row!.keys.length, node.exchange()], [before!.salt, 1, 2])
  t.not(node.row!.keys[0], before!.keys[0])
  checkSafety(t, node)
})

test.serial('a kill before or after any file operation, encryption or delivery is safe', t => {
  for (let killAt = 0, isDone = false; !isDone; killAt++) {
    const node = new RestartingNode(t)
    let steps = 0
    const isDead = (): boolean => steps > killAt
    const step = (): void => { if (steps++ === killAt) node.kill() }
    const story = [
      () => node.publish(), () => node.exchange(), () => node.rotate(), () => node.publish(), () => node.exchange(),
      () => node.changePeerSalt(), () => node.publish(), () => node.exchange(), () => node.restart(),
      () => node.exchange(), () => node.served.clear(), () => node.publish(),
    ]
    node.restart()
    node.onUse = step
    withFs(['writeFileSync', 'renameSync', 'rmSync', 'ftruncateSync'], (call, path) => {
      if (!String(path).startsWith(node.run)) return call()
      step()
      if (isDead()) throw new Error('killed')
      call()
      step()
      if (isDead()) throw new Error('killed')
    }, () => story.forEach(event => isDead() || event()))
    isDone = !isDead()
    node.onUse = () => {}
    node.served.add('net')
    node.restart()
    checkSafety(t, node)
    node.exchange()
    node.publish()
    t.is(node.exchange(), 2, `killed at step ${killAt}`)
    checkSafety(t, node)
    node.remove()
    if (isDone) t.true(killAt > 30)
  }
})

const FAULTS: Record<string, [spoil: (node: RestartingNode) => object | void, reason: RegExp]> = {
  'the ledger is missing': [node => fs.rmSync(`${node.run}/${LEDGER_FILE}`), /ledger is missing/],
  'the keys are missing': [node => fs.rmSync(`${node.run}/${KEYS_FILE}`), /ENOENT/],
  'the keys are damaged': [node => fs.appendFileSync(`${node.run}/${KEYS_FILE}`, ' '), /does not match/],
  'a counter is damaged': [node => { ledgerOf(node)[counterAt(0)] -= 1 }, /damaged/],
  'a mark is zeroed': [node => { ledgerOf(node)[FIRST_MARK] = 0 }, /damaged/],
  'the counter is nearly used up': [node => {
    ledgerOf(node)[counterAt(1)] = (2 ** 48 - 9) * LEDGER_FACTOR + LEDGER_OFFSET
  }, /few sequence numbers/],
  'the version is unknown': [node => overwrite(`${node.run}/${LEDGER_FILE}`, Buffer.from('tapmesh 9')), /version 9/],
  'there are more workers': [() => ({ workers: 3 }), /other settings/],
  'there are fewer source ports': [() => ({ sourcePorts: 1 }), /other settings/],
  'an old copy replaces the directory': [node => {
    fs.cpSync(node.run, `${node.root}/copy`, { recursive: true, preserveTimestamps: true })
    node.exchange()
    fs.rmSync(node.run, { recursive: true })
    fs.renameSync(`${node.root}/copy`, node.run)
  }, /copied or modified/],
  'an old copy overwrites the ledger': [node => {
    const copy = fs.readFileSync(`${node.run}/${LEDGER_FILE}`)
    node.exchange()
    overwrite(`${node.run}/${LEDGER_FILE}`, copy)
  }, /copied or modified/],
  'an old copy overwrites the keys': [node => {
    const copy = fs.readFileSync(`${node.run}/${KEYS_FILE}`)
    node.changePeerSalt()
    node.publish()
    node.exchange()
    fs.writeFileSync(`${node.run}/${KEYS_FILE}`, copy)
  }, /does not match/],
}

function checkNewSalt(t: ExecutionContext, node: RestartingNode, salt: string): void {
  checkSafety(t, node)
  node.publish()
  t.not(node.row!.salt, salt)
  t.is(node.exchange(), 2)
  checkSafety(t, node)
}

for (const [name, [spoil, reason]] of Object.entries(FAULTS)) {
  test.serial(`everything is discarded with one warning if ${name}`, t => {
    const node = started(t)
    node.restart(spoil(node) ?? {})
    t.deepEqual([node.store.tunnels, fs.readdirSync(node.run)], [[], []])
    checkNewSalt(t, node, node.row!.salt)
    t.is(node.warnings.length, 1)
    t.regex(node.warnings[0]!, reason)
  })
}

test.serial('the files of another boot are discarded', t => {
  const node = started(t)
  withFs(['readFileSync'], (call, path) => String(path).endsWith('boot_id') ? 'other' : call(), () => node.restart())
  t.regex(node.warnings.join(), /other settings/)
  checkNewSalt(t, node, node.row!.salt)
})

test.serial('nothing is written outside tmpfs', t => {
  const node = new RestartingNode(t)
  node.restart()
  withFs(['statfsSync'], () => ({ type: 0xef53 }), () => node.publish())
  t.deepEqual([node.exchange(), fs.readdirSync(node.run), node.warnings], [2, [], [`${node.run} is not on tmpfs`]])
})

test.serial('if new keys cannot be saved, traffic continues and the older file is not used again', t => {
  const node = started(t)
  node.changePeerSalt()
  withFs(['writeFileSync', 'rmSync'], () => { throw new Error('EROFS') }, () => node.publish())
  t.deepEqual([node.exchange(), node.warnings], [2, ['EROFS']])
  node.restart()
  checkNewSalt(t, node, node.row!.salt)
})

test.serial('a network that does not fit into the ledger works, but is not saved', t => {
  const node = started(t)
  node.store.makeWindows(LEDGER_DOUBLES - FIRST_MARK - 2)
  node.store.reclaim = () => {}
  node.changePeerSalt()
  node.publish()
  t.deepEqual([node.exchange(), node.warnings], [2, ['too many peers and encrypted networks']])
  node.restart()
  checkNewSalt(t, node, node.row!.salt)
})

test.serial('marks are reused, but not while the workers may still write them', t => {
  const node = started(t)
  const places = Array.from({ length: 4 }, () => {
    node.changePeerSalt()
    node.publish()
    return node.store.tunnels[0]!.inbound[0]!.windows.markAt - FIRST_MARK
  })
  t.deepEqual(places, [2, 0, 2, 0])
})

test.serial('a salt is not resumed after the node has announced another', t => {
  const node = started(t)
  const { salt } = node.row!
  node.restart({ directory: null })
  node.publish()
  node.restart()
  checkNewSalt(t, node, salt)
})

test.serial('only root can read the files, and the keys are removed with the last network or the cluster', t => {
  for (const end of ['network', 'cluster']) {
    const node = started(t)
    t.deepEqual(fs.readdirSync(node.run).map(name => fs.statSync(`${node.run}/${name}`).mode & 0o777), [0o600, 0o600])
    node.served.clear()
    if (end === 'network') node.publish()
    else node.store.clear()
    t.deepEqual(fs.readdirSync(node.run), [LEDGER_FILE])
    node.restart()
    t.deepEqual([node.store.tunnels, node.warnings], [[], []])
  }
})

test.serial('any change to the ledger is either harmless or discards it', async t => {
  const place = fc.constantFrom(0, 1, 2, 3, counterAt(0), counterAt(1), FIRST_MARK, FIRST_MARK + 1)
  await fc.assert(fc.property(place, fc.nat(63), (at, bit) => {
    const node = started(t)
    new Uint8Array(ledgerOf(node).buffer)[8 * at + (bit >> 3)] ^= 1 << (bit & 7)
    node.restart()
    checkSafety(t, node)
    node.publish()
    t.is(node.exchange(), 2)
    checkSafety(t, node)
    node.remove()
  }), { numRuns: 60 })
})

test.serial('any history is safe, also with a state directory that goes back in time', async t => {
  const events = fc.array(fc.constantFrom('restart', 'rotate', 'retire', 'peer', 'back up', 'restore keys',
    'restore rows', 'catch up', 'toggle'), { maxLength: 20, size: 'max' })
  const examples = [[['peer', 'restore rows', 'catch up']], [['rotate', 'retire', 'restore keys']]]
  await fc.assert(fc.property(events, history => {
    const node = started(t)
    const path = `${node.state}/identity/network-keys`
    const backUp = () => ({ keys: fs.readFileSync(path), rows: new Map(node.sealings) })
    let backup = backUp()
    for (const event of history) {
      if (event.startsWith('rest')) node.restart()
      if (event === 'restore keys') fs.writeFileSync(path, backup.keys)
      if (event === 'restore rows') node.sealings = new Map(backup.rows)
      if (event === 'back up') backup = backUp()
      if (event === 'rotate') node.rotate()
      if (event === 'retire') for (const ms of [1000, RETIRE_MS]) node.clock.advance(ms)
      if (event === 'peer') node.changePeerSalt()
      if (event === 'catch up') node.catchUp()
      if (event === 'toggle' && !node.served.delete('net')) node.served.add('net')
      node.publish()
      node.exchange()
      checkSafety(t, node)
    }
    node.remove()
  }), { numRuns: 40, examples })
})
