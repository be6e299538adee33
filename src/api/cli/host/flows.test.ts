import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { endView } from '../../../daemon/diagnostics/flows/ends.ts'
import type { ClusterFlowView } from '../../client.ts'
import { addWorker, startTestDaemon } from '../../server/daemon.test-kit.ts'
import { StoppingError } from '../../http/http.ts'
import { cli, start, stubLab } from '../cli.test-kit.ts'

const WEB = endView('service', 'web', { service: 'web', stack: 'shop', task: 'web.2', node: 'node2' })
const REFUSED = {
  source: endView('outside', '192.0.2.7', { address: '192.0.2.7' }),
  destination: WEB,
  network: 'ingress',
  protocol: 'tcp',
  port: 80,
  publishedPort: 8080,
  verdict: 'refused',
  direction: null,
  policies: [],
  count: 1,
  ratePerSecond: 0,
  lastSeen: '2026-01-02T03:04:05.000Z',
}
const DENIED = { ...REFUSED, source: WEB, destination: endView('pod', 'shop/db', { pod: 'db', namespace: 'shop' }),
  port: 5432, publishedPort: null, verdict: 'denied', direction: 'ingress', policies: ['db'] }

test('a query on a manager leases all nodes, and a worker reports what it shows', async t => {
  const manager = await startTestDaemon(t)
  await manager.client.initCluster({})
  const worker = await addWorker(t, manager)
  t.false(worker.control.flows.isCollecting)
  t.like(await manager.client.clusterFlows({ leaseSeconds: 1 }), { nodes: [{ node: 'node1' }, { node: 'node2' }] })
  await until(() => !manager.control.flows.isCollecting && !worker.control.flows.isCollecting, 'the leases end')
  t.regex((await cli(['flows', '--wait', '0', '--socket', worker.socketPath])).stderr, /only this worker node is shown/)
  t.true(worker.control.flows.isCollecting)
  worker.control.flows.stop()
  t.regex((await manager.client.clusterFlows()).notes.join(), /^no data from node2: /)
})

test('filters select by either end, port and verdict', async t => {
  const { handlers, socketPath } = await startTestDaemon(t)
  handlers.clusterFlows = () => ({ flows: [REFUSED, DENIED] as ClusterFlowView[], nodes: [], notes: [] })
  const flows = (line: string) =>
    cli(['flows', '--socket', socketPath, '--format', '{{.From}} {{.To}} {{.Port}} {{.Detail}}', ...line.split(' ')])
  const [refused, denied] = ['192.0.2.7 web 8080->80/tcp by web.2 on node2\n',
    'web shop/db 5432/tcp ingress policy db\n']
  for (const [line, expected] of Object.entries({
    web: refused + denied,
    db: denied,
    '-f port=8080/tcp': refused,
    '-f namespace=shop': denied,
    '-f stack=shop -f verdict=refused': refused,
    '-f from=192.0.2.0/24': refused.replace('web', 'web.2'),
    '-f policy=db --tasks': denied.replace('web', 'web.2'),
  })) t.is((await flows(line)).stdout, expected, line)
  t.regex((await flows('wbe')).stderr, /no flows match "wbe"/)
  t.is(JSON.parse((await flows('--json db')).stdout)[0].verdict, 'denied')
  for (const line of ['--follow -f verdict=lost', '--follow --wait 1s']) t.is((await flows(line)).code, 2, line)
  t.is((await cli(['__complete', '--', 'flows', '--filter', 'verdict=d'])).stdout.trim(), 'verdict=denied')
})

test('DNS names match as in a policy, and values that nothing can match are rejected', async t => {
  const destination = endView('outside', 'api.example.com', { dnsName: 'api.example.com' })
  const { run } = await stubLab(t, {
    clusterFlows: () => ({ flows: [REFUSED, { ...DENIED, destination }] as ClusterFlowView[], nodes: [], notes: [] }),
  })
  for (const name of ['*.example.com', 'API.Example.com.'])
    t.is((await run('flows', '--format', '{{.To}}', name)).stdout, 'api.example.com\n', name)
  for (const filter of ['protocol=tpc', 'protocol=TCP', 'port=http', 'port=80,443'])
    t.is((await run('flows', '-f', filter)).code, 2, filter)
  for (const filter of ['protocol=47', 'protocol=dns', 'port=53/udp'])
    t.is((await run('flows', '-f', filter)).code, 0, filter)
})

test('--follow continues after a restart of the daemon, but does not start without one', async t => {
  let requests = 0
  const { run, server, socketPath } = await stubLab(t, {
    clusterFlows(_, { response }) {
      requests += 1
      if (requests === 2) throw new StoppingError()
      if (requests === 3) response.destroy()
      return { flows: [REFUSED] as ClusterFlowView[], nodes: [], notes: [] }
    },
  })
  const { seen } = start(t, ['flows', '--follow', '--socket', socketPath, '--format', '{{.To}}'])
  await until(() => seen.stdout === 'web\nweb\n', 'the flow is printed before and after the outage')
  await until(() => seen.stderr.includes('reconnecting'), 'the outage is reported')
  await server.close()
  t.not((await run('flows', '--follow')).code, 0)
})
