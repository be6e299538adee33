// When a node creates, announces, fetches and hands out keys, and which key encrypts meanwhile.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { formatBase36 } from '../../../cluster/identity/base36.ts'
import { makeGossipKey, makeGossipKeys } from '../../../cluster/identity/identity.ts'
import { NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { encodeNotice, encodeRing, EPOCH_GRACE_MS, EPOCH_SWITCH_MS, isPlaceholder, nextLamport, placeholderRing,
  replaceKeys, rotate, ROTATE_EVERY_MS } from '../../../cluster/identity/keyring.ts'
import { makeTrust } from '../../../cluster/identity/signature.ts'
import { digestOfSecrets, makeJoinSecrets } from '../../../cluster/identity/token.ts'
import { REVOCATIONS_SENT_MAX } from '../../../cluster/rpc/calls.ts'
import { MANAGER } from '../../store/records/records.test-kit.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import { announcedRing, verifiedRing } from './announced-ring.ts'
import { announcedOrder, KeyRotation } from './key-rotation.ts'
import { memberOf } from './members.test-kit.ts'
import { manager, signed, trustPartsOf, worker } from './trust-parts.test-kit.ts'

const rotated = ring => rotate(ring, makeGossipKey(), nextLamport(ring), NOW_MS)
const primaryOf = ring => ring.current[1].octets
const [FIRST, NEXT] = [manager.ring, rotated(manager.ring)]
const REPLACED = replaceKeys(FIRST, makeGossipKeys(), 1, NOW_MS)
const LOST = placeholderRing(makeGossipKey())
const notice = (ring, signer = manager) =>
  signed(signer, { table: 'cluster', key: 'keyring', value: encodeNotice(ring) })
const inForce = secrets =>
  signed(manager, { table: 'cluster', key: 'secrets', value: encodeRow({ digest: digestOfSecrets(secrets) }) })

function setUp(identity = manager, change = {}) {
  const parts = trustPartsOf({ ...identity, ...change })
  const keys = new KeyRotation(parts)
  parts.node.keys = keys.meshKeys()
  return { ...parts, keys, ring: () => parts.identity.current.ring,
    isAnnounced: () =>
      parts.written.some(({ key }) => key === 'keyring')
      && announcedOrder(parts.node.tables, parts.identity.current.ring) === 0,
    revoke: (id: string, knows = null, ms = NOW_MS) =>
      parts.store(signed(manager, parts.revocations.write({ id, name: id, role: 'worker' }, ms, knows), ms)),
    async pass(ms: number) {
      await nextTurn()
      parts.clock.advance(ms)
      keys.advance()
      await nextTurn()
    } }
}

/** To the node n2, which responds with this ring. */
function lineWith(ring, { secrets = null, ...more } = {}) {
  const texts = secrets && { worker: formatBase36(secrets.worker), manager: formatBase36(secrets.manager) }
  return { hello: { comparesKeys: true }, peer: { nodeId: 'n2', nodeName: 'node2' },
    call: async () => ({ ring: encodeRing(ring), secrets: texts, ...more }) }
}

test('only a manager of an encrypted cluster announces the first keys, and only once', t => {
  const insecure = setUp(manager, { cluster: { insecure: true } })
  const counts = [setUp(), setUp(worker), insecure].map(({ keys, written }) => {
    keys.begin()
    keys.begin()
    return written.length
  })
  t.deepEqual(counts, [1, 0, 0])
  t.deepEqual(insecure.node.keys, { primary: null, all: [] })
  t.throws(() => insecure.keys.rotate(), { message: /--insecure/ })
})

test('a rotation on request needs a manager and a gap, and is saved, used and announced', t => {
  t.throws(() => setUp(worker).keys.rotate(), { message: 'only managers' })
  const { calls, clock, isAnnounced, keys, node } = setUp()
  t.throws(() => keys.rotate(), { message: /try again in 30 s/ })
  clock.advance(30_000)
  keys.rotate()
  t.deepEqual([calls, node.keys.primary, isAnnounced()], [['save keyring'], FIRST.current[2].octets, true])
})

test('a manager that has lost its keys replaces them above the announced epoch', t => {
  const { keys, ring, store } = setUp(manager, { ring: LOST })
  store(notice(REPLACED))
  keys.rotate()
  t.deepEqual([isPlaceholder(ring()), ring().epoch], [false, REPLACED.epoch + 1])
})

for (const [what, prepare, expected, ring = FIRST] of [
  ['recent keys', ({ clock }) => clock.leap(ROTATE_EVERY_MS - 1), 'kept'],
  ['old keys', ({ clock }) => clock.leap(ROTATE_EVERY_MS), 'rotated'],
  ['old keys of an isolated node',
    ({ clock, cluster }) => (clock.leap(ROTATE_EVERY_MS), cluster.replica.state = 'isolated'),
    'kept'],
  ['old keys that others have rotated', ({ clock, store }) => (clock.leap(ROTATE_EVERY_MS), store(notice(NEXT))),
    'kept'],
  ['keys that a removed node has', ({ revoke }) => revoke('n2'), 'replaced'],
  ['keys that a departed node has', ({ clock, revoke }) => (clock.leap(30_000), revoke('n2', FIRST)), 'rotated'],
  ['keys that a removed node has, within the gap,', ({ revoke }) => revoke('n2', FIRST), 'kept'],
  ['lost keys of the only node', () => {}, 'replaced', LOST],
  ['lost keys that another node may have', ({ addNode }) => addNode('n2', { hidden: true }), 'kept', LOST],
]) {
  test(`${what} are ${expected}`, t => {
    const parts = setUp(manager, { ring })
    prepare(parts)
    parts.keys.rotateIfDue()
    t.is(parts.ring() === ring ? 'kept' : parts.ring().epoch === 1 ? 'rotated' : 'replaced', expected)
  })
}

test('after a replacement the old key encrypts for a while, decrypts for longer, and is then forgotten', async t => {
  const { calls, keys, node, pass, ring } = setUp()
  const useOfOld = (): string =>
    node.keys.primary === primaryOf(FIRST) ? 'encrypts'
      : node.keys.all.includes(primaryOf(FIRST)) ? 'decrypts' : 'gone'
  keys.replace()
  t.deepEqual(calls, ['save keyring', 'flush'])
  const uses = []
  for (const ms of [EPOCH_SWITCH_MS - 1, 1, EPOCH_GRACE_MS - EPOCH_SWITCH_MS - 1, 1])
    uses.push(await pass(ms) ?? useOfOld())
  t.deepEqual(uses, ['encrypts', 'decrypts', 'decrypts', 'gone'])
  const last = ring()
  await pass(1000)
  t.is(ring(), last)
})

test('during a second replacement, the key that all nodes have goes on encrypting', async t => {
  for (const isSwitching of [true, false]) {
    const { keys, node, pass, ring } = setUp()
    keys.replace()
    const second = primaryOf(ring())
    await pass(EPOCH_SWITCH_MS - Number(isSwitching))
    keys.replace()
    t.is(node.keys.primary, isSwitching ? primaryOf(FIRST) : second)
    t.true([primaryOf(FIRST), second].every(key => node.keys.all.includes(key)))
  }
})

test('the switch counts from when the last keys are on disk, and a joining node waits for it', async t => {
  const { clock, identity, keys, node, pass, ring } = setUp()
  const saving = Promise.withResolvers()
  keys.replace()
  identity.savingKeys = saving.promise
  keys.replace()
  let isSwitched = false
  void keys.untilSwitched().then(() => isSwitched = true)
  await pass(EPOCH_GRACE_MS)
  saving.resolve()
  await pass(EPOCH_SWITCH_MS - 1)
  t.deepEqual([isSwitched, node.keys.primary], [false, primaryOf(FIRST)])
  clock.advance(100)
  await nextTurn()
  t.deepEqual([isSwitched, node.keys.primary], [true, primaryOf(ring())])
})

test('a plan that runs again rotates the secrets in force, and a rotation can be undone', t => {
  const { calls, identity, keys, store } = setUp()
  const changed = () => ['worker', 'manager'].filter(role => identity.current.secrets[role] !== manager.secrets[role])
  store(inForce(manager.secrets))
  keys.undoRotation()
  keys.rotateSecrets(['worker'])
  t.deepEqual([changed(), calls], [['worker'], ['save cluster.json']])
  keys.rotateSecrets(['manager'])
  t.deepEqual(changed(), ['manager'])
  keys.undoRotation()
  t.deepEqual(changed(), [])
  store(signed(manager, keys.rotateSecrets(['worker'])))
  keys.undoRotation()
  t.deepEqual(changed(), ['worker'], 'its row was written after all')
  store(inForce(makeJoinSecrets()))
  keys.rotateSecrets([])
  t.deepEqual(changed(), ['worker', 'manager'], 'it lacks those in force')
})

test('keys are fetched at the start and when they are announced, and again after 5 s if the manager lacks them', async t => {
  const { addNode, clock, cluster, keys, ring, store } = setUp(worker)
  addNode('n2', { ...MANAGER, hidden: true })
  let [theirs, fetches] = [FIRST, 0]
  cluster.rpc.anyManager = (use, { includeDown }) => (fetches += Number(includeDown), use(lineWith(theirs)))
  await keys.synchronize()
  keys.follow()
  t.deepEqual([fetches, keys.isPending], [1, false])
  store(notice(NEXT))
  keys.follow()
  await t.throwsAsync(keys.synchronize(), { message: 'node2 has no newer keys yet' })
  theirs = NEXT
  clock.advance(4999)
  await keys.synchronize()
  t.deepEqual([fetches, keys.isPending], [2, true])
  clock.advance(1)
  await keys.synchronize()
  clock.advance(5000)
  await keys.synchronize()
  t.deepEqual([fetches, keys.isPending, ring().current], [3, false, NEXT.current])
})

test('only a manager takes join secrets, only those in force, and nothing is taken after the close', async t => {
  const secrets = makeJoinSecrets()
  const takes = async (identity, announced, isClosed = false) => {
    const parts = setUp(identity)
    parts.store(inForce(announced))
    if (isClosed) parts.closer.abort()
    await parts.keys.fetch(lineWith(NEXT, { secrets }))
    return [parts.ring() !== FIRST, parts.identity.current.secrets !== identity.secrets]
  }
  t.deepEqual(await takes(manager, secrets), [true, true])
  t.deepEqual(await takes(manager, manager.secrets), [true, false])
  t.deepEqual(await takes(worker, secrets), [true, false])
  t.deepEqual(await takes(manager, secrets, true), [false, false])
})

test('the only manager replaces join secrets that it has lost, once it may repair records', async t => {
  const { cluster, keys, store, written } = setUp()
  store(inForce(makeJoinSecrets()))
  const counts = []
  for (const state of ['restored', 'current', 'current']) {
    cluster.replica.state = state
    await keys.synchronize()
    counts.push(written.length)
  }
  t.deepEqual(counts, [0, 1, 1])
})

for (const hasOther of [false, true]) {
  test(`a manager that ${hasOther ? 'reaches no' : 'has no'} other asks the workers in turn for announced keys`, async t => {
    const { addNode, clock, cluster, keys, ring, store } = setUp()
    for (const [id, level] of [['n2', 3], ['n3', 4], ['n4', 9]]) addNode(id, { level })
    if (hasOther) addNode('n5', MANAGER)
    const [asked, errors] = [[], []]
    cluster.rpc.anyManager = () => Promise.reject(new Error('no manager'))
    cluster.rpc.node = async (id, use) => {
      if (asked.push(id) < 3) throw new Error('down')
      return use(lineWith(NEXT, announcedRing(NEXT, notice(NEXT))))
    }
    for (let n = 0; n < 5; n += 1) {
      if (n === 1) store(notice(NEXT))
      await keys.synchronize().catch(error => errors.push(error.message))
      clock.advance(5000)
    }
    t.deepEqual([asked, ring().current], [['n3', 'n4', 'n3'], NEXT.current])
    const fromWorkers = ['node3', 'node4'].map(name => `cannot fetch the newer gossip keys from ${name}: down`)
    t.deepEqual([...new Set(errors)], hasOther ? ['no manager'] : fromWorkers)
  })
}

test("the keys of a worker count only with a manager's announcement of exactly those", async t => {
  const trust = makeTrust(manager.authority, () => null)
  const otherRow = signed(manager, { table: 'cluster', key: 'other', value: encodeNotice(NEXT) })
  const deleted = signed(manager, { table: 'cluster', key: 'keyring', value: null })
  for (const row of [null, notice(NEXT, worker), notice(FIRST), otherRow, deleted]) {
    t.is(verifiedRing(trust, announcedRing(NEXT, row)), null)
  }
  t.is(verifiedRing(trust, { ...announcedRing(NEXT, notice(NEXT)), ring: '{}' }), null)
  t.deepEqual(verifiedRing(trust, announcedRing(NEXT, notice(NEXT))), { ...NEXT, former: [] })
  for (const answer of [announcedRing(NEXT, null), announcedRing(FIRST, notice(FIRST))]) {
    const { keys, ring } = setUp()
    await keys.fetchAnnounced(lineWith(NEXT, answer))
    t.is(ring(), FIRST)
  }
})

for (const method of ['fetch', 'fetchAnnounced']) {
  test(`${method}(): a manager announces newer keys to its side at once, if it has one`, async t => {
    for (const hasPeer of [true, false]) {
      const { addNode, isAnnounced, keys, store } = setUp()
      addNode('n3', { hidden: !hasPeer })
      store(notice(FIRST))
      await keys[method](lineWith(NEXT, announcedRing(NEXT, notice(NEXT))))
      t.is(isAnnounced(), hasPeer)
      await keys.synchronize()
      t.true(isAnnounced())
    }
  })

  test(`${method}(): newer keys from a side that has missed a removal are superseded, once`, async t => {
    const theirs = { ...REPLACED, epoch: 7 }
    const other = setUp()
    other.revoke('n8')
    const line = lineWith(theirs, { ...announcedRing(theirs, notice(theirs)),
      revocations: other.keys.handout.revocations(9) })
    const { keys, revocations, revoke, ring } = setUp()
    revoke('n9')
    await keys[method](line)
    t.deepEqual([ring().epoch, revocations.has('n8')], [8, true])
    t.notDeepEqual(ring().current, theirs.current)
    await keys.fetch(lineWith({ ...theirs, epoch: 9 }, { revocations: other.keys.handout.revocations(9) }))
    t.deepEqual([ring().epoch, ring().current], [9, theirs.current])
  })
}

test('keys are not superseded by a worker, for a node that gossip reaches, or if they are no newer', async t => {
  for (const [identity, theirs, isPresent, revocations] of [[worker, NEXT, false, []], [manager, NEXT, true, []],
    [manager, FIRST, false, []], [manager, NEXT, false, undefined]]) {
    const { addNode, keys, revoke, ring } = setUp(identity)
    addNode('n2', { hidden: !isPresent })
    revoke('n9')
    await keys.fetch(lineWith(theirs, { revocations }))
    t.deepEqual(ring().current, theirs.current)
  }
})

test('after unrelated keys from another side, the own key encrypts until the nodes of this side have those', async t => {
  const theirs = rotated(rotated(rotated(FIRST)))
  for (const hasPeer of [true, false]) {
    const { addNode, keys, node, pass } = setUp(worker)
    addNode('n3', { hidden: !hasPeer })
    await keys.fetch(lineWith(theirs))
    await pass(EPOCH_SWITCH_MS - 1)
    t.deepEqual(node.keys.primary, primaryOf(hasPeer ? FIRST : theirs))
    await pass(1)
    t.deepEqual(node.keys.primary, primaryOf(theirs))
  }
  const { addNode, keys, node } = setUp(worker)
  addNode('n3')
  await keys.fetch(lineWith(NEXT))
  t.deepEqual(node.keys.primary, primaryOf(NEXT), 'all nodes have the next key')
})

test('keys of a new epoch come with their revocations, and the old key goes on encrypting', async t => {
  const source = setUp()
  source.revoke('n9')
  const { calls, keys, node, revocations } = setUp(worker)
  await keys.fetch(lineWith(REPLACED, { revocations: source.keys.handout.revocations(1) }))
  t.deepEqual([revocations.has('n9'), node.keys.primary, calls], [true, primaryOf(FIRST), ['rows', 'flush', 'flush']])
})

test('a node that lacks removals neither announces its keys nor hands them to an unknown node', async t => {
  const { cluster, isAnnounced, keys, members, revoke, store } = setUp(manager, { ring: REPLACED })
  cluster.replica.state = 'restored'
  store(notice(FIRST))
  keys.follow()
  await keys.synchronize()
  members.push(memberOf('n2'), memberOf('n3', { state: 'dead' }))
  keys.handout.confirm('n4')
  const refused = () =>
    ['n2', 'n3', 'n4', 'n5'].filter(nodeId => keys.handout.refusal({ nodeId, address: '192.0.2.9' }))
  t.deepEqual([isAnnounced(), refused()], [false, ['n3', 'n5']])
  revoke('n9')
  await keys.synchronize()
  t.deepEqual([isAnnounced(), refused()], [true, []])
})

test('the newest revocations are sent, few to a node that gossip reaches, and only unknown ones are taken', t => {
  const source = setUp()
  for (const [id, ms] of [['n7', 1], ['n9', 3], ['n8', 2]]) source.revoke(id, null, NOW_MS + ms)
  source.store(signed(manager, { table: 'cluster', key: 'removed/n6', value: null }, NOW_MS + 9))
  source.store(signed(manager, notice(FIRST), NOW_MS + 9))
  const { addNode, calls, keys: { handout }, revocations } = setUp(worker)
  for (let n = 0; n < 2; n += 1) handout.takeRevocations([...source.keys.handout.revocations(2), 'AAAA'])
  t.deepEqual([['n7', 'n8', 'n9'].map(id => revocations.has(id)), calls], [[false, true, true], ['rows', 'flush']])
  t.deepEqual(handout.request({ hello: {} }), {})
  t.deepEqual(handout.request(lineWith(FIRST)), { revocationsMax: REVOCATIONS_SENT_MAX })
  addNode('n2')
  t.deepEqual(handout.request(lineWith(FIRST)), { revocationsMax: 8 })
})
