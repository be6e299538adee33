// A node:test harness that runs its commands with execSync(), so its event loop is blocked for a minute. It uses the
// default failure detection, which declares a silent host dead within seconds.
import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { after, test } from 'node:test'
import { openAndJoin, PATIENTLY } from './host.ts'

const COMMANDS = 3
/** 20 seconds for each command. */
const PINGS = 101

const overlay = await openAndJoin()
after(() => overlay.close())
await overlay.attach('client')
const { address } = await overlay.waitForEndpoint({ namespace: 'target' }, PATIENTLY)
/** With a deadline, ping continues until it has `count` replies. So a late reply is no loss, and a loss leaves a gap. */
const ping = (count: number): string =>
  execSync(`ip netns exec client ping -n -i 0.2 -c ${count} -w 60 ${address}`, { encoding: 'utf8' })

test('the peer learns of the client', () => assert.match(ping(1), /icmp_seq=/))

test('no ping is lost', context => {
  const startMs = performance.now()
  for (let command = 0; command < COMMANDS; command++) {
    const replies = [...ping(PINGS).matchAll(/icmp_seq=(\d+) ttl/g)].map(([, sequence]) => Number(sequence))
    assert.deepEqual(replies.slice(0, PINGS), Array.from({ length: PINGS }, (_, index) => index + 1))
  }
  context.diagnostic(`${COMMANDS * PINGS} replies in ${Math.floor((performance.now() - startMs) / 1000)} s`)
})
