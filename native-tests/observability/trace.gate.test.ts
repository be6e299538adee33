// Traces of real packets across three nodes, requested as a user would: where a packet went, and why.
// job: balancing 4
import { useLab } from '../harness/lab.ts'
import { checkWays, setUpTasks, trace, vipOf, way } from './trace-lab.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true,
  needs: { tools: ['ping', 'curl', 'ip', 'ss', 'nft'], rawSocket: true } })

lab.test('a ping, a request to a service, and one to a published port are reported hop by hop', async t => {
  await setUpTasks(lab)
  await checkWays(t, lab)
})

lab.test('a drop is reported with its reason, and what to check', async t => {
  const vip = await vipOf(lab, 'db')
  const { views: [view] } = await trace(lab, 'node1', ['--from', 'a', '--to', 'db', '--proto', 'tcp'],
    () => lab.run('node1/a', 'curl', '--max-time', '60', `http://${vip}:5432/`))
  t.equal(view!.verdict, 'dropped')
  t.same(way(view!), ['node1 a sends to service db:5432',
    'node1 DROPPED: the service has no available backend (vip_no_backend)', 'node1 a is notified: host unreachable'])
  t.equal(view!.lookAt, 'tapmesh service ps db')
  const dropped = await trace(lab, 'node1', ['--dropped', '--from', 'b'],
    () => lab.run('node3/b', 'ping', '-c1', '-W1', '10.0.1.250'))
  t.match(dropped.views[0]!.steps.at(-1), { node: 'node3', reason: 'unknown_address',
    text: 'DROPPED: no task in the network has the requested address (unknown_address)' })
})
