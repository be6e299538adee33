// The snapshot, written through the journal as the publisher does it.
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import fc from '../../base/fast-check.test-kit.ts'
import { applyPatch, wholePatch, WordHeap } from '../../path/fib/heap.ts'
import { vtepNumber } from '../../path/vtep-numbers.ts'
import { Journal } from './journal.ts'
import { LOG_SLACK_BYTES, parseSnapshot, readSnapshot, snapshotPath } from './snapshot.ts'

const HEADER_BYTES = 16
const portIn = (slot: number, netns = 'tm-web') => ({ slot, portId: slot + 1, netns, device: 'eth0' })

function journalOf(t: ExecutionContext, words = 64) {
  const directory = mkdtempSync(`${tmpdir()}/tapmesh-snapshot-`)
  const [heap, clock, warnings] = [new WordHeap(), new FakeClock(), []]
  const journal = new Journal({ directory, clock, origin: { stateDirectory: directory, seed: 7 },
    onWarning: (_, message) => warnings.push(message) }, [])
  t.teardown(() => {
    journal.close()
    rmSync(directory, { recursive: true, force: true })
  })
  const save = ({ attached = [], detached = [], isWhole = false, node = null } = {}, peers?) => journal.save({
    update: heap.takePatch(isWhole), node, copy: () => heap.copy(),
    taps: { detached, closed: [], attached: attached.map(port => ({ ...port, tap: { isMultiQueue: true } })) },
  }, peers)
  heap.allocate(words)
  save({ isWhole: true, attached: [portIn(0)] })
  const path = snapshotPath(directory)
  return { directory, path, heap, clock, warnings, save, file: () => readFileSync(path) }
}

test('it holds the tables, ports and node of the last update, and only root may read it', t => {
  const { directory, heap, path, save } = journalOf(t)
  heap.set(3, -5)
  heap.set(heap.allocate(5000) + 4999, 6)
  save({ attached: [portIn(1), portIn(2)] })
  save({ detached: [0, 1], attached: [portIn(1, null)], node: 'me' })
  const { node, origin, ports, words } = readSnapshot(directory)
  t.deepEqual(words.subarray(0, heap.copy().length), heap.copy())
  t.deepEqual(ports, [portIn(2), portIn(1, null)].map(port => ({ ...port, isMultiQueue: true })))
  t.deepEqual([node, origin.seed, statSync(path).mode & 0o777], ['me', 7, 0o600])
})

test('its version is that of 0.1.0, so that forwarding continues during an upgrade', t => {
  t.is(journalOf(t).file().readUInt32LE(4), 1_137_983_981)
})

test('it holds the handles of IPv6 VTEPs, which are written only when they change', t => {
  const { directory, file, save } = journalOf(t)
  const handle = vtepNumber('fd00::1')
  save()
  save()
  t.deepEqual(readSnapshot(directory).handles, { next: handle + 1, addresses: [[handle, 'fd00::1']] })
  t.is(file().toString('latin1').split('fd00::1').length, 2)
  save({ isWhole: true })
  t.is(readSnapshot(directory).handles.addresses.length, 1)
})

test('an update costs the same in small and large tables, and the file stays bounded', t => {
  const [small, large] = [64, 1 << 18].map(words => {
    const { file, heap, save } = journalOf(t, words)
    const before = file().length
    heap.set(1, 1)
    save()
    return file().length - before
  })
  t.true(Math.abs(large - small) < 8 && small < 200)
  const { directory, heap, path, save } = journalOf(t)
  let most = 0
  for (let n = 1; n <= 2000; n++) {
    heap.set(n % 64, n)
    save()
    most = Math.max(most, statSync(path).size)
  }
  t.true(most > LOG_SLACK_BYTES && most < LOG_SLACK_BYTES + 2000)
  t.deepEqual(readSnapshot(directory).words.subarray(0, 64), heap.copy())
})

test('a kill at any byte of an update leaves the state before it', t => {
  const { file, heap, save } = journalOf(t)
  const before = file()
  heap.set(1, 1)
  save({ detached: [0] })
  const after = file()
  for (let length = before.length; length <= after.length; length++) {
    const torn = Buffer.concat([before.subarray(0, HEADER_BYTES), after.subarray(HEADER_BYTES, length)])
    t.deepEqual(parseSnapshot(torn), parseSnapshot(before))
  }
  t.notDeepEqual(parseSnapshot(after), parseSnapshot(before))
})

test('fuzz: every truncation and every change is refused', async t => {
  const { file, heap, save } = journalOf(t)
  for (let n = 1; n < 4; n++) {
    heap.set(16 * n, n)
    save({ attached: [portIn(n)] })
  }
  const whole = file()
  const refusal = { message: /^the snapshot (is damaged|has an unknown version)$/ }
  for (const length of whole.keys()) t.throws(() => parseSnapshot(whole.subarray(0, length)), refusal)
  const splice = fc.tuple(fc.nat(whole.length - 1), fc.nat(200), fc.uint8Array({ maxLength: 200 }), fc.boolean())
  await fc.assert(fc.property(splice, ([at, removed, bytes, isInPlace]) => {
    const rest = whole.subarray(at + (isInPlace ? bytes.length : removed))
    const changed = Buffer.concat([whole.subarray(0, at), bytes, rest])
    fc.pre(!changed.subarray(0, whole.length).equals(whole))
    t.throws(() => parseSnapshot(changed), refusal)
  }), { numRuns: 2000 })
})

test('a missing snapshot is no error, and bytes after the last update are ignored', t => {
  const { directory, path } = journalOf(t)
  const before = readSnapshot(directory)
  appendFileSync(path, 'half a record')
  t.deepEqual(readSnapshot(directory), before)
  rmSync(path)
  t.is(readSnapshot(directory), null)
})

test('after a failed write there is one warning and no snapshot, until a later update can be saved whole', t => {
  const { clock, directory, heap, save, warnings } = journalOf(t)
  rmSync(directory, { recursive: true })
  for (let n = 1; n < 3; n++) {
    clock.advance(10_000)
    heap.set(n, n)
    save({ attached: [portIn(n)] })
  }
  t.is(warnings.length, 1)
  mkdirSync(directory)
  clock.advance(10_000)
  save()
  t.deepEqual(readSnapshot(directory).words, heap.copy())
  t.is(readSnapshot(directory).ports.length, 3)
})

test('a whole patch leaves nothing of the words that it replaces', t => {
  const words = Int32Array.from({ length: 48 }, (_, n) => n)
  t.deepEqual(applyPatch(new Int32Array(100).fill(-1), wholePatch(words)), words)
})

test('private peers are written when they change, and survive later updates and a rewrite', t => {
  const { directory, save } = journalOf(t)
  const peers = [{ advertised: 1, local: 2, isUsed: true }]
  save({}, peers)
  save({}, peers)
  t.deepEqual(readSnapshot(directory).privatePeers, peers)
  save({ isWhole: true }, peers)
  t.deepEqual(readSnapshot(directory).privatePeers, peers)
  save({}, [])
  t.deepEqual(readSnapshot(directory).privatePeers, [])
})
