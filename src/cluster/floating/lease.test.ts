// One node of an election, whose peers the test plays.
import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { makeFloatingCounters } from './counters.ts'
import { Election } from './election.ts'
import { decodeFloating, encodeFloating } from './message.ts'
import { goneAfterMs, leaseMs } from './timings.ts'
import { precedes } from './turns.ts'

const address = '192.0.2.10'
const [AHEAD, SELF, BEHIND] = ['a', 'b', 'c'].sort((one, other) => precedes(one, other, address) ? -1 : 1)

class Host {
  self = SELF
  clock = new FakeClock(10_000)
  seconds = 3
  saved = []
  counters = makeFloatingCounters()
  events = []
  /** To one of the peers. */
  sent = []
  save = () => true
  addresses = () => [address]
  peers = () => [AHEAD, BEHIND]
  rivals = () => []
  hasMajorityRule = () => true
  isCurrent = () => true
  standing = () => 'active'
  fitness = () => ({ penalty: 0, offer: 0, impediments: [] })
  send = (to, bytes) => to === AHEAD && this.sent.push(decodeFloating(bytes))
  put = (_, seconds) => this.events.push(`put ${seconds}`) > 0
  remove = () => this.events.push('removed') > 0
  announcements = 0
  announce = () => this.announcements += 1
  setClosed = (_, isClosed, onApplied) => (this.events.push(isClosed ? 'closed' : 'opened'), onApplied?.())
  onChange = (_, reason) => this.events.push(reason ?? 'taken')
  election = new Election(this)

  get claim() {
    return this.sent.findLast(({ kind }) => kind === 'request').claims[0]
  }

  hear(message) {
    this.election.hear(message.from, encodeFloating(message))
    this.clock.advance(0)
  }

  /** To the last request. */
  reply(
    { from = AHEAD, round = this.sent.findLast(({ kind }) => kind === 'request').round, voters = 3, restartSeconds,
      ...result } = {},
  ) {
    this.hear({ kind: 'reply', from, round, voters, restartSeconds,
      results: [{ address, verdict: 'granted', canHold: false, ...result }] })
  }

  request(from, round, claim = {}) {
    this.hear({ kind: 'request', from, round, claims: [{ address, seconds: 3, heldSinceMs: 0, ...claim }] })
  }

  /** @returns how long it took */
  untilRequest() {
    const [startMs, count] = [this.clock.nowMs(), this.sent.length]
    return this.clock.runUntil(() => this.sent.length > count, 30_000) ? this.clock.nowMs() - startMs : Infinity
  }

  set(standing) {
    this.standing = () => standing
    this.election.step()
  }
}

function asking(changes = {}) {
  const host = Object.assign(new Host(), changes)
  host.election.step()
  host.untilRequest()
  return host
}

function holding(changes = {}) {
  const host = asking(changes)
  for (let n = 0; n < 2; n += 1) host.reply()
  host.events = []
  return host
}

test('a lease counts from the request, so a late reply shortens the lifetime', t => {
  for (const [delayMs, lifetime] of [[250, 3], [251, 2]]) {
    const host = asking()
    host.clock.advance(delayMs)
    host.reply({ round: host.sent[0].round })
    t.deepEqual(host.events, ['taken', `put ${lifetime}`])
  }
})

test('a pause before the kernel sets the lifetime shortens it, or removes the address', t => {
  for (const [pauseMs, events] of [[1500, ['put 1']], [2500, ['removed', 'its lease was not renewed in time']]]) {
    const host = asking()
    const { put } = host
    host.put = () => {
      host.clock.leap(pauseMs)
      host.put = put
      return true
    }
    host.reply()
    t.deepEqual(host.events, ['taken', ...events])
  }
})

test('a grant counts for a second after its request', t => {
  for (const [delayMs, events] of [[1000, ['put 2']], [1001, []]]) {
    const host = holding()
    t.is(host.untilRequest(), 1000)
    host.clock.leap(delayMs)
    host.reply()
    t.deepEqual(host.events, events)
  }
})

test('the majority is that of the largest cluster that a reply reports', t => {
  const host = asking()
  host.reply({ voters: 4 })
  t.deepEqual(host.events, [])
  host.reply({ from: BEHIND })
  t.is(host.election.holderOf(address), SELF)
})

test('the renewal of a restarted node counts only for a holder', t => {
  const [candidate, holder] = [asking(), holding()]
  holder.untilRequest()
  for (const host of [candidate, holder]) host.reply({ verdict: 'renewed' })
  t.deepEqual([candidate.events, holder.events], [[], ['put 3']])
})

test('a node waits for one lease and its turn, asks for a second, and then lets the others ask', t => {
  const host = Object.assign(new Host(), { rivals: () => [AHEAD, BEHIND] })
  host.election.step()
  t.deepEqual(Array.from({ length: 7 }, () => host.untilRequest()), [4620, 200, 200, 200, 200, 200, 2000])
  t.deepEqual(host.sent.map(({ claims }) => claims[0].seconds), [3, 3, 3, 3, 3, 0, 3])
})

test('without a majority rule a node waits 200 ms for refusals, and not at all if it is alone', t => {
  const host = asking({ hasMajorityRule: () => false })
  host.clock.advance(199)
  t.deepEqual(host.events, [])
  host.clock.advance(1)
  t.deepEqual(host.events, ['taken', 'put 3'])
  host.request(AHEAD, 1, { heldSinceMs: 1 })
  t.is(host.election.holderOf(address), SELF)
  host.request(AHEAD, 2, { heldSinceMs: 99_000 })
  t.is(host.events.at(-1), 'another node has taken it meanwhile')
  const alone = Object.assign(new Host(), { peers: () => [], hasMajorityRule: () => false })
  alone.election.step()
  alone.clock.advance(20)
  t.is(alone.election.holderOf(address), SELF)
})

test('a candidate withdraws for a holder or an earlier node, and waits for that lease', t => {
  for (const [from, claim, withdraws] of [[AHEAD, {}, true], [BEHIND, { heldSinceMs: 1 }, true], [BEHIND, {}, false], [
    AHEAD,
    { seconds: 0 },
    false,
  ]]) {
    const host = asking()
    host.request(from, 1, claim)
    t.deepEqual([host.claim.seconds, host.untilRequest()], withdraws ? [0, 4520] : [3, 200])
  }
})

test('a node knows the holder for one lease, and ignores overtaken requests', t => {
  const host = new Host()
  host.request(AHEAD, 1)
  t.like(host.sent, [{ voters: 3, results: [{ verdict: 'refused', canHold: false }] }])
  t.is(host.election.holderOf(address), null)
  host.request(AHEAD, 5, { heldSinceMs: 1 })
  host.request(AHEAD, 4, { seconds: 0 })
  host.request(BEHIND, 9)
  host.clock.advance(4499)
  t.is(host.election.holderOf(address), AHEAD)
  host.clock.advance(1)
  t.is(host.election.holderOf(address), null)
  host.request(AHEAD, 6, { heldSinceMs: 1 })
  host.request(AHEAD, 7, { seconds: 0 })
  t.like(host.sent.at(-1), { round: 6, results: [{ verdict: 'granted', canHold: true }] })
  t.deepEqual([host.election.holderOf(address), host.untilRequest()], [null, 20])
})

test('a holder without replies removes the address when its lifetime ends, and asks again', t => {
  const host = holding()
  host.clock.advance(2999)
  t.deepEqual(host.events, [])
  host.clock.advance(1)
  t.deepEqual(host.events, ['removed', 'its lease was not renewed in time'])
  t.like(host.claim, { seconds: 3, heldSinceMs: 0 })
})

for (const [reason, act] of Object.entries({
  'this node cannot hold it': host => host.set('unable'),
  'the other nodes have granted it to another one': host =>
    [AHEAD, BEHIND].forEach(from => host.reply({ from, verdict: 'refused' })),
  'the kernel has refused it': host => Object.assign(host, { put: () => false }).reply(),
})) {
  test(`a holder removes the address and returns the lease if ${reason}`, t => {
    const host = holding()
    host.untilRequest()
    act(host)
    t.deepEqual([host.events, host.claim.seconds], [['removed', reason], 0])
  })
}

test('the lease of an address that cannot be removed is not returned', t => {
  const host = holding({ remove: () => false })
  host.untilRequest()
  host.reply()
  host.set('unable')
  host.set('active')
  t.deepEqual([host.claim.seconds, host.election.holderOf(address), host.untilRequest()], [3, SELF, 4520])
})

test('a handover closes the address for half a second, and can be canceled', t => {
  const host = holding()
  for (const standing of ['leaving', 'starting', 'leaving']) host.set(standing)
  host.clock.advance(499)
  t.deepEqual(host.events.splice(0), ['closed', 'opened', 'closed'])
  host.clock.advance(1)
  t.deepEqual([host.events, host.untilRequest()], [['removed', 'opened', 'it was handed over'], Infinity])
})

test('an adopted address is covered by each request, until its lifetime is the usual one', t => {
  const host = new Host()
  host.election.adopt(address, 20)
  host.election.step()
  t.is(host.claim.seconds, 20)
  host.reply({ verdict: 'renewed' })
  t.deepEqual([host.events, host.claim.seconds], [['put 20', 'put 3'], 3])
})

test('an address without a remaining lifetime is removed before its lease is requested', t => {
  for (const isRemoved of [true, false]) {
    const host = Object.assign(new Host(), { remove: () => isRemoved })
    host.election.adopt(address, 0)
    host.election.step()
    t.deepEqual([host.events, host.sent.length], [[], Number(isRemoved)])
  }
})

test('before a restart a holder extends its lease, and other nodes take no address', t => {
  const [host, idle] = [holding(), new Host()]
  for (const { election } of [host, idle]) election.extend(30)
  t.false(host.election.isExtended)
  host.reply()
  t.deepEqual([host.events, host.untilRequest(), host.election.isExtended], [['put 30'], 10_000, true])
  host.election.stop()
  host.reply()
  host.set('unable')
  t.deepEqual([host.events, host.clock.run(99_000), idle.untilRequest()], [['put 30'], 0, Infinity])
})

test('announcements follow the first renewals, every sixtieth, and the claim of another holder', t => {
  const host = holding()
  const renew = count => {
    for (let n = 0; n < count; n += 1) {
      host.clock.advance(1000)
      host.reply()
    }
    return host.announcements
  }
  t.deepEqual([renew(58), renew(1)], [4, 5])
  host.request(AHEAD, 1)
  t.is(renew(5), 5)
  host.request(AHEAD, 2, { heldSinceMs: 1 })
  t.is(renew(5), 8)
})

test('a renewal counts only while the lease has more than a second left', t => {
  for (const [ms, events] of [[3499, ['put 2']], [3500, ['removed', 'its lease was not renewed in time']]]) {
    const host = holding()
    host.clock.advance(2999)
    host.clock.leap(ms - 2999)
    host.reply({ verdict: 'renewed' })
    t.deepEqual(host.events, events)
  }
})

test('rounds follow the wall clock, and increase within a millisecond', t => {
  const { clock, sent } = holding()
  t.deepEqual(sent.map(({ round }) => round), [clock.wallMs(), clock.wallMs() + 1])
})

test('a holder is known for its lease even without a row, and then no timer runs', t => {
  const host = Object.assign(new Host(), { addresses: () => [] })
  host.request(AHEAD, 1, { heldSinceMs: 1 })
  t.deepEqual([host.election.holderOf(address), host.clock.run(999_000)], [AHEAD, 0])
})

test('a node that could not ask in its turn waits for a new one', t => {
  for (const interrupt of [host => host.set('starting'),
    host => Object.assign(host, { addresses: () => [] }).set('active'), host => host.request(AHEAD, 1)]) {
    const host = new Host()
    host.election.step()
    host.clock.advance(4510)
    interrupt(host)
    host.clock.advance(4500)
    Object.assign(host, { addresses: () => [address] }).set('active')
    t.is(host.untilRequest(), 20)
  }
})

test('a message of another type, or with trailing bytes or an excessive lifetime, is malformed', t => {
  const { counters, election } = new Host()
  const request = seconds =>
    encodeFloating({ kind: 'request', from: AHEAD, round: 1, claims: [{ address, seconds, heldSinceMs: 0 }] })
  for (const bytes of [request(3600), request(3601), request(3).with(0, 0), Uint8Array.of(...request(3), 0)])
    election.hear(AHEAD, bytes)
  t.is(counters.malformed, 3)
})

/** AHEAD is about to restart, and has been asked for its pledge. */
function pledging() {
  const host = holding()
  host.hear({ kind: 'notice', from: AHEAD, round: 0, restartSeconds: 20, addresses: [address] })
  return host
}

/** @returns how long it takes until the address is removed, or its lifetime ends */
function untilLost(host) {
  const startMs = host.clock.nowMs()
  host.clock.runUntil(() => host.events.includes('removed'), 99_000)
  return host.clock.nowMs() - startMs
}

test('a pledge counts from before its request, so a late reply does not extend it', t => {
  const [prompt, late] = [0, 900].map(delayMs => {
    const host = pledging()
    const { round } = host.sent.at(-1)
    host.clock.advance(delayMs)
    host.reply({ round, restartSeconds: 20 })
    return delayMs + untilLost(host)
  })
  t.true(Math.min(prompt, late) > 20_000)
  t.true(Math.max(prompt, late) + goneAfterMs(3) - 3000 <= leaseMs(20))
})

test('neither an unsaved grant, a refusal nor the reply to an earlier request is a pledge', t => {
  for (const change of [{ isUnsaved: true }, { verdict: 'refused' }, { round: 1 }]) {
    const host = pledging()
    host.reply({ restartSeconds: 20, ...change })
    t.true(untilLost(host) <= 3000)
  }
})

test('each request covers a pledge, until its node is back and the holder no longer counts it', t => {
  const host = pledging()
  host.reply({ restartSeconds: 20 })
  host.clock.advance(5000)
  t.like(host.claim, { seconds: 20, isPledged: true })
  host.reply({ restartSeconds: 0 })
  t.like(host.claim, { seconds: 3, isPledged: false })
  t.true(untilLost(host) <= 3000)
})

test('an unsaved long grant counts only for the usual lease', t => {
  const host = holding()
  host.election.extend(30)
  host.reply({ restartSeconds: 0, isUnsaved: true })
  host.clock.advance(200)
  t.deepEqual([host.events, host.election.isExtended], [['put 3'], false])
})

test('an older node gets the messages that it reads, and a refusal instead of an unsaved grant', t => {
  const host = asking({ isCurrent: () => false })
  t.deepEqual(Object.keys(host.claim), ['address', 'seconds', 'heldSinceMs'])
  const voter = new Host()
  voter.election = new Election(Object.assign(voter, { save: () => false }))
  voter.request(AHEAD, 1, { seconds: 60, heldSinceMs: 1 })
  t.deepEqual(voter.sent.at(-1).results, [{ address, verdict: 'refused', canHold: false }])
})

test('a notice makes a node return a lease, but not while its kernel may have the address', t => {
  const notice = { kind: 'notice', from: AHEAD, round: 0, restartSeconds: 0, addresses: [address] }
  const [idle, stuck] = [new Host(), Object.assign(new Host(), { remove: () => false })]
  stuck.election.adopt(address, 0)
  for (const host of [idle, stuck]) host.hear(notice)
  t.deepEqual([idle.claim.seconds, stuck.sent], [0, []])
})

test('a planned handover counts its half second from when the address is closed, but does not wait indefinitely', t => {
  for (const [appliedMs, handOverMs] of [[300, 800], [5000, 1500]]) {
    const host = holding()
    host.setClosed = (_address, _isClosed, onApplied) => onApplied && host.clock.after(appliedMs, onApplied)
    host.set('leaving')
    t.is(untilLost(host), handOverMs)
  }
})

test('a restart waits for a handover that is in progress', t => {
  const host = holding()
  host.election.extend(30)
  host.reply()
  host.set('leaving')
  t.false(host.election.isExtended)
  host.clock.advance(500)
  t.true(host.election.isExtended)
})
