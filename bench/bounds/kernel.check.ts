// The round trip that the ICMP echo socket reports across one router.
import t from 'tap'
import { lacking } from '../../native-tests/harness/needs.ts'
import { Asker, makeHosts, removeHosts, ROUTER_MTU } from '../../native-tests/kernel/echo.gate.test-kit.ts'
import { checkBound } from './bound.ts'

t.test('ICMP echo across a router', { skip: lacking({ tools: ['ip'], rawSocket: true }) }, async t => {
  t.teardown(removeHosts)
  await makeHosts()
  const asker = new Asker()
  t.teardown(() => asker.echo.close())
  for (const [sequence, bytes] of [44, 84, 1000, ROUTER_MTU].entries()) {
    const answer = await asker.ask(sequence, bytes)
    const rttMs = answer.type === 'reply' ? answer.rttMs : Infinity
    checkBound(t, `echo of ${bytes} bytes`, rttMs, { unit: 'ms', max: 1000 })
  }
})
