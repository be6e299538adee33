// Release 77db80c0 served published ports with routing rules. An upgrade removes them, and breaks no connection.
import { Lab, useLab } from '../harness/lab.ts'
import { THIRD_RELEASE, useRelease } from '../harness/release.ts'
import { until } from '../harness/wait.ts'
import { Connections, reach, startEchoServer, withPort } from './echo.ts'
import { type HostState, hostState } from './host-state.ts'
import { addressesOf, HOST_PORT, startWorkload } from './workload.ts'

const NODE = 'node1'
const timers = { reconcileSeconds: 3600, restartSeconds: 600 }
const lab = useLab({ nodes: 1, daemons: false, ipv6: true, timers,
  needs: { tools: ['python3', 'nft', 'git', 'tar', 'sysctl'], commit: THIRD_RELEASE } })
/** The same host, with the daemon of the release. */
const old = new Lab({ nodes: 1, timers, tree: useRelease(lab.lacks === false, 1, THIRD_RELEASE) })

const oldRoutesOf = ({ routes }: HostState): string[] => routes.filter(line => / table 409[56]\b/.test(line))

lab.test('a planned restart keeps every connection, and restores the routing rules of the host', async t => {
  await Promise.all([NODE, 'inet'].map(host => startEchoServer(lab, host, HOST_PORT)))
  const { rules } = await hostState(lab, NODE)
  await old.daemon(NODE, 'start')
  const { egress, ports } = await startWorkload(lab, NODE)
  const paths = [...ports, egress]
  t.same((await reach(lab, paths)).failures, [], 'the release serves the port and egress')
  const during = await hostState(lab, NODE)
  t.notSame(during.rules, rules, 'the release has changed the rules')
  t.notSame(oldRoutesOf(during), [], 'the release has added its routes')
  const own = { from: NODE, to: withPort(HOST_PORT, '127.0.0.1', '::1', ...addressesOf(NODE)) }
  const connections = new Connections(lab, [...paths, own], 'watch')
  t.same(await connections.failures(), [], 'the connections are open')

  await lab.daemon(NODE, 'planned-restart')
  t.match(await lab.log(NODE), /"from":"standby"/)
  let after = during
  await until('the old rules and routes are gone', async () => {
    after = await hostState(lab, NODE)
    return after.rules.length === rules.length && oldRoutesOf(after).length === 0
  }).finally(() => t.same([after.rules, oldRoutesOf(after)], [rules, []]))
  t.equal(after.rules.filter(line => /^0:\s+from all lookup local/.test(line)).length, 2, 'local is first again')
  t.same(await connections.failures(), [], 'no open or new connection has failed')
})
