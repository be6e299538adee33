// Traefik as a global service in host mode behind one floating address. A client on the LAN opens connections all the
// time, and loses none during planned work.
import { mkdirSync, writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { stringify } from 'yaml'
import { leaseMs, lifetimeSeconds } from '../../src/cluster/floating/timings.ts'
import { untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { untilConverged, untilUpdate } from '../harness/services.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { lanClient, type Outcome, outcomesIn } from '../networking/lan-client.ts'

const ADDRESS = '192.168.56.20'
const MULTIPLIER = 3
const LEASE_MS = leaseMs(lifetimeSeconds(MULTIPLIER))
const GAP_MS = 50
const ROUTES = { http: {
  routers: { web: { rule: 'PathPrefix(`/`)', service: 'web' } },
  services: { web: { loadBalancer: { servers: [{ url: 'http://web' }] } } },
} }

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: MULTIPLIER },
  needs: { dockerClients: true, tools: ['curl', 'python3'], files: ['/bin/busybox'] } })

/** The nodes whose interfaces have the address. */
async function holders(): Promise<string[]> {
  const found = await Promise.all(lab.nodes.map(node => lab.out(node, 'ip', 'address', 'show', 'to', ADDRESS)))
  return lab.nodes.filter((_, n) => found[n] !== '')
}

/** Runs `work` while the client connects. @returns the connections that failed */
async function failedDuring(work: () => Promise<void>, port = 80): Promise<Outcome[]> {
  const client = lab.start('client', ...lanClient('--http', '-', GAP_MS, DEADLINE_MS, port, ADDRESS))
  const untilServed = (sinceMs: number) =>
    until('a new connection succeeds',
      () => outcomesIn(client.stdout).some(({ beganMs, word }) => word === 'ok' && beganMs > sinceMs))
  await untilServed(0)
  await work()
  const endedMs = Date.now()
  await untilServed(endedMs)
  // A connection that still waits has not been reported yet.
  await until('every connection has ended', async () => {
    const waiting = await lab.out('client', 'ss', '-Htn', 'state', 'syn-sent', 'state', 'established', 'dst', ADDRESS)
    return waiting === ''
  })
  await client.stop()
  return outcomesIn(client.stdout).filter(({ word }) => word === 'failed')
}

lab.test('Traefik serves the floating address', async t => {
  for (const node of lab.nodes) {
    mkdirSync(lab.path(node, '/run/www'))
    writeFileSync(lab.path(node, '/run/www/index.html'), 'hello')
    writeFileSync(lab.path(node, '/run/routes.yml'), stringify(ROUTES))
  }
  await lab.tapmesh('node1', 'network', 'create', 'edge')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'web', '--replicas', '2', '--network', 'edge', '--',
    '/bin/busybox', 'httpd', '-f', '-h', '/run/www')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'traefik', '--mode', 'global', '--network', 'edge',
    '-p', 'mode=host,published=80,target=8000', '--update-monitor', '1s',
    '--health-cmd', 'curl -sf http://127.0.0.1:8000/', '--health-interval', '1s', '--health-start-period', '2m', '--',
    DOCKER_CLIENTS.traefik, '--global.checkNewVersion=false', '--entryPoints.web.address=:8000',
    '--providers.file.filename=/run/routes.yml')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'media', '--constraint', 'node.hostname==node3',
    '-p', 'mode=host,published=32400,target=80', '--', '/bin/busybox', 'httpd', '-f', '-h', '/run/www')
  await untilConverged(lab, 'media', 1)
  await untilConverged(lab, 'web', 2)
  await untilConverged(lab, 'traefik', lab.nodes.length)
  await lab.client('node1').createFloatingAddress({ address: ADDRESS })
  await until('a node holds the address', async () => (await holders()).length === 1)
  t.equal(await lab.out('client', 'curl', '-sSf', `http://${ADDRESS}/`), 'hello')
})

lab.test('a rolling update loses no new connection, beside a service that is pinned to one node', async t => {
  const before = await untilConverged(lab, 'traefik', lab.nodes.length)
  // A node that has just started takes no address for the time of a lease.
  await pause(LEASE_MS)
  const failed = await failedDuring(async () => {
    await lab.client('node1').updateService('traefik', { envAdd: ['VERSION=2'] })
    await untilUpdate(lab, 'node1', 'traefik', 'completed')
  })
  const after = await untilConverged(lab, 'traefik', lab.nodes.length)
  t.strictSame(after.filter(({ id }) => before.some(old => old.id === id)), [], 'every task was replaced')
  t.equal(failed.length, 0, 'failed connections', { first: failed[0], last: failed.at(-1) })
})

lab.test('a restart of all daemons at once loses no new connection, and leaves the address where it is', async t => {
  const [holder] = await holders()
  const monitor = lab.start(holder!, 'ip', 'monitor', 'address')
  await until('the monitor shows a renewal', () => monitor.stdout.includes(ADDRESS))
  const failed = await failedDuring(async () => {
    await Promise.all(lab.nodes.map(node => lab.daemon(node, 'hand-over')))
    await pause(1.2 * LEASE_MS) // longer than the usual lease
    await Promise.all(lab.nodes.map(node => lab.daemon(node, 'start')))
    await untilWhole(lab)
    await untilEqual(lab)
    await pause(LEASE_MS) // the new daemons must have renewed the lease
  })
  await monitor.stop()
  t.equal(failed.length, 0, 'failed connections', { first: failed[0], last: failed.at(-1) })
  t.notMatch(monitor.stdout, new RegExp(`^Deleted .* ${ADDRESS}/`, 'm'), 'the holder never released the address')
  t.strictSame(await holders(), [holder])
})

lab.test('with lbswarm, the Swarm provider loses no request while its backends are updated and scaled down', async t => {
  const labels = ['enable=true', 'swarm.lbswarm=true', 'http.routers.app.rule=PathPrefix(`/`)',
    'http.services.app.loadbalancer.server.port=80'].flatMap(label => ['--label', `traefik.${label}`])
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'app', '--replicas', '2', '--network', 'edge',
    ...labels,
    '--update-order', 'start-first', '--update-monitor', '1s', '--', 'tapmesh', 'whoami')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'router', '--network', 'edge', '-p', '8000:80',
    '--constraint', 'node.hostname==node1', '--mount',
    'type=bind,source=/var/run/docker.sock,target=/var/run/docker.sock,ro', '--',
    DOCKER_CLIENTS.traefik, '--global.checkNewVersion=false', '--entryPoints.web.address=:80',
    '--providers.swarm.exposedByDefault=false', '--providers.swarm.network=edge')
  await untilConverged(lab, 'app', 2)
  await until('Traefik routes to the service',
    async () => (await lab.run('client', 'curl', '-sf', '-m', '5', `http://${ADDRESS}:8000/`)).code === 0)
  const failed = await failedDuring(async () => {
    await lab.client('node1').updateService('app', { envAdd: ['VERSION=2'] })
    await untilUpdate(lab, 'node1', 'app', 'completed')
    await lab.client('node1').updateService('app', { replicas: 1 })
    await until('only one task is left',
      async () =>
        (await lab.client('node1').serviceTasks('app')).filter(({ state }) => ['running', 'draining'].includes(state))
          .length === 1)
  }, 8000)
  t.equal(failed.length, 0, 'failed requests', { first: failed[0], last: failed.at(-1) })
})
