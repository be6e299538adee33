// ICMP echo with DF on the real kernel: two hosts and a router between them.
// job: kernel 4
import t from 'tap'
import type { Test } from 'tap'
import { exec } from '../../src/base/exec.ts'
import { lacking } from '../harness/needs.ts'
import { quiet, until } from '../harness/wait.ts'
import {
  Asker, FAR, FAR_ADDRESS, makeHosts, NEAR, NEAR_ADDRESS, removeHosts, ROUTER_ADDRESS, ROUTER_MTU, sh,
} from './echo.test-kit.ts'

const skip = lacking({ tools: ['ip', 'ping', 'nft'], rawSocket: true })

function echoTest(name: string, body: (t: Test, asker: Asker) => Promise<void>): void {
  t.test(name, { skip }, async t => {
    const asker = new Asker()
    t.teardown(() => asker.echo.close())
    await body(t, asker)
    t.strictSame(asker.errors, [])
  })
}

if (skip === false) {
  t.before(makeHosts)
  t.teardown(removeHosts)
}

echoTest('what fits comes back, and how long that took', async (t, asker) => {
  for (const [sequence, octets] of [[1, 44], [2, 84], [3, 1000], [65_535, ROUTER_MTU]] as const) {
    const startMs = performance.now()
    const answer = await asker.ask(sequence, octets)
    const elapsedMs = performance.now() - startMs
    t.match(answer, { type: 'reply', sequence })
    if (answer.type === 'reply') t.ok(answer.rttMs > 0 && answer.rttMs <= elapsedMs, `${answer.rttMs}`)
  }
  t.match(asker.echo.counts(), { sent: 4, replies: 4, errors: 0, refused: 0 })
})

echoTest('what does not fit the router is told by it, again and again', async (t, asker) => {
  for (const sequence of [1, 2, 3]) {
    // The kernel has learned of it by the first; that must not keep the next ones at home.
    t.strictSame(await asker.ask(sequence, ROUTER_MTU + 1), {
      type: 'too-large', sequence, from: ROUTER_ADDRESS, mtuOctets: ROUTER_MTU,
    })
  }
})

echoTest('what does not fit the own device does not leave', async (t, asker) => {
  t.strictSame(await asker.ask(1, 1501), { type: 'too-large-here', sequence: 1 })
  t.strictSame(await asker.ask(2, 65_535), { type: 'too-large-here', sequence: 2 })
  t.match(asker.echo.counts(), { sent: 0, refused: 2 })
})

echoTest('a network that nobody knows: the router says so', async (t, asker) => {
  const from = ROUTER_ADDRESS
  t.strictSame(await asker.ask(1, 84, '10.9.9.9'),
    { type: 'unreachable', sequence: 1, from, code: 0 })
})

echoTest('no route at home: the kernel\'s words', async (t, asker) => {
  await sh(NEAR, 'ip route del default')
  const answer = await asker.ask(1, 84)
  await sh(NEAR, `ip route add default via ${ROUTER_ADDRESS}`)
  t.strictSame(answer, { type: 'refused', sequence: 1, reason: 'Network is unreachable' })
})

echoTest('what other programs ask and are answered does not even wake us', async (t, asker) => {
  await sh(NEAR, `ping -q -c 200 -i 0.002 -W 60 ${FAR_ADDRESS}`)
  await sh(FAR, `ping -q -c 200 -i 0.002 -W 60 ${NEAR_ADDRESS}`)
  await exec(['ip', 'netns', 'exec', NEAR, 'ping', '-c', '1', '-W', '20', '10.9.9.9'])
  t.match(await asker.ask(1, 84), { type: 'reply' })
  // The one error about ICMP that is not ours passes the filter, and is not taken for ours.
  t.match(asker.echo.counts(), { sent: 1, replies: 1, errors: 0, unknown: 1, malformed: 0 })
})

echoTest('a burst of more than waits at most: each is answered or refused', async (t, asker) => {
  for (let sequence = 0; sequence < 600; sequence++) {
    asker.echo.send(FAR_ADDRESS, 84, sequence)
  }
  await until('all have their answer', () => asker.answers.size === 600)
  const { sent, replies, refused } = asker.echo.counts()
  t.equal(sent + refused, 600)
  t.equal(sent, replies)
  t.ok(refused > 0)
})

t.test('requests leave from the address that was asked for, and from no other', { skip },
  async t => {
    await sh(NEAR, 'ip address add 10.9.1.2/24 dev v1')
    const asker = new Asker('10.9.1.2')
    t.teardown(() => asker.echo.close())
    await sh(FAR, 'nft add table ip t; nft add chain ip t in "{ type filter hook input priority 0; }"'
      + '; nft add rule ip t in ip saddr 10.9.1.2 counter accept')
    t.match(await asker.ask(1, 84), { type: 'reply' })
    t.match(await sh(FAR, 'nft list table ip t'), /counter packets 1 /)
    t.throws(() => new Asker('10.9.1.3'), { code: 'TM_KERNEL', errnoName: 'EADDRNOTAVAIL' })
  })

t.test('after close nothing is called back', { skip }, async t => {
  const asker = new Asker('0.0.0.0')
  asker.echo.send(FAR_ADDRESS, 84, 1)
  asker.echo.close()
  await quiet('the socket', () => asker.answers.size, 200)
  t.equal(asker.answers.size, 0)
  t.strictSame(asker.errors, [])
})
