// Traefik in up to 100 networks, one for each application. Four services stand for the applications: each joins a
// quarter of the networks, has another name in each, and replies with the address of its client.
import { writeFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { stringify } from 'yaml'
import { sized } from '../../src/base/sizes.test-kit.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { untilConverged, untilUpdate } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { DOCKER_SOCKET, loadBox, useSocketLab } from './box.ts'

const lab = useSocketLab()
/** Even the quick size exceeds FEW_NETWORKS_MAX, and includes an encrypted network. */
const PER_GROUP = sized(3, 25)
const COUNT = 4 * PER_GROUP
const NUMBERS = Array.from({ length: COUNT }, (_, n) => n + 1)
const GROUPS = [0, 1, 2, 3].map(group => NUMBERS.slice(PER_GROUP * group, PER_GROUP * (group + 1)))
const NETWORKS = NUMBERS.map(n => `edge_net${n}`)
const PROXY_URL = 'http://192.168.56.12:8000'
const APP = "mkdir /www/cgi-bin; printf '#!/bin/sh\\necho; echo $REMOTE_ADDR\\n' >/www/cgi-bin/index.cgi; "
  + 'chmod +x /www/cgi-bin/index.cgi; trap exit TERM; httpd -f -p 0.0.0.0:80 -h /www & wait'

const byNumber = <T>(numbers: readonly number[], prefix: string, valueOf: (n: number) => T): Record<string, T> =>
  Object.fromEntries(numbers.map(n => [prefix + n, valueOf(n)]))

const ROUTES = { http: {
  routers: byNumber(NUMBERS, 'app', n => ({ rule: `Query(\`app\`, \`${n}\`)`, service: `app${n}` })),
  services: byNumber(NUMBERS, 'app', n => ({ loadBalancer: { servers: [{ url: `http://app${n}` }] } })),
} }

const STACK = {
  services: {
    proxy: {
      image: 'localhost/box:1',
      command: ['/traefik', '--global.checkNewVersion=false', '--entrypoints.web.address=:80',
        '--providers.file.filename=/routes.yml', '--providers.swarm.exposedByDefault=false',
        '--providers.swarm.refreshSeconds=1', '--serversTransport.forwardingTimeouts.dialTimeout=2s'],
      ports: ['8000:80'],
      networks: NUMBERS.map(n => `net${n}`),
      configs: ['routes.yml'],
      volumes: [`${DOCKER_SOCKET}:${DOCKER_SOCKET}`, `${DOCKER_CLIENTS.traefik}:/traefik:ro`, '/usr:/usr:ro'],
      stop_grace_period: '1s',
      deploy: { placement: { constraints: ['node.hostname==node1'] }, restart_policy: { delay: '100ms' },
        update_config: { order: 'start-first', monitor: '0s' } },
    },
    ...byNumber([0, 1, 2, 3], 'group', group => ({
      image: 'localhost/box:1',
      networks: byNumber(GROUPS[group]!, 'net', n => ({ aliases: [`app${n}`] })),
      deploy: {
        placement: { constraints: [`node.hostname==node${group % 2 + 1}`] },
        labels: { 'traefik.enable': 'true', 'traefik.swarm.network': `edge_net${GROUPS[group]!.at(-1)}`,
          [`traefik.http.routers.group${group}.rule`]: `Query(\`group\`, \`${group}\`)`,
          [`traefik.http.services.group${group}.loadbalancer.server.port`]: '80' },
      },
    })),
  },
  networks: byNumber(NUMBERS, 'net',
    n => ({ attachable: true, ...n % 10 === 0 && { driver_opts: { encrypted: '' } } })),
  configs: { 'routes.yml': { file: '/run/routes.yml' } },
}

const docker = (...words: string[]): Promise<string> =>
  lab.sh('node1', `DOCKER_HOST=unix:///run/tapmesh/docker.sock ${DOCKER_CLIENTS.docker} ${words.join(' ')}`)

async function proxyTask() {
  const { id } = (await untilConverged(lab, 'edge_proxy', 1))[0]!
  return (await lab.client('node1').tasks()).find(({ name }) => name.endsWith(id))!
}

/** The addresses that `docker inspect` reports for a container, in the order of NETWORKS. */
async function inspectedAddresses(container: string): Promise<string[]> {
  const [{ NetworkSettings: { Networks: networks } }] = JSON.parse(await docker('inspect', container))
  return NETWORKS.map(name => networks[name].IPAddress)
}

/** The reply to each URL of a curl range. */
async function replies(query: string): Promise<string[]> {
  const { stdout } = await lab.run('client', 'curl', '-s', '--max-time', '10', '--fail-early', `${PROXY_URL}/?${query}`)
  return stdout.trim().split('\n')
}

/** Waits until every application sees the address that the proxy has in the application's own network. */
async function untilAllReply(): Promise<void> {
  const expected = await inspectedAddresses((await proxyTask()).id)
  let got: string[] = []
  await until('all applications reply',
    async () => isDeepStrictEqual(got = await replies(`app=[1-${COUNT}]`), expected))
    .catch((error: Error) => {
      throw new Error(`${error.message}: got ${got.join(', ')}`)
    })
}

lab.test('Traefik reaches an application by name in each of its networks', async t => {
  for (const node of lab.nodes) await loadBox(lab, node, 'localhost/box:1', { Cmd: ['sh', '/run.sh'] }, APP)
  writeFileSync(lab.path('node1', '/run/routes.yml'), stringify(ROUTES))
  writeFileSync(lab.path('node1', '/run/stack.yml'), stringify(STACK))
  await lab.tapmesh('node1', 'stack', 'deploy', '-c', '/run/stack.yml', 'edge')
  await untilAllReply()
  const { endpoints, id } = await proxyTask()
  t.same(endpoints.map(({ network }) => network).toSorted(), [...NETWORKS, 'ingress'].toSorted())
  const addresses = await inspectedAddresses(id)
  t.equal(new Set(addresses).size, COUNT)
  t.equal(JSON.parse(await docker('service', 'inspect', 'edge_proxy'))[0].Endpoint.VirtualIPs.length, COUNT + 1)
  await until('the Swarm provider uses the network that each label names',
    async () => isDeepStrictEqual(await replies('group=[0-3]'), GROUPS.map(group => addresses[group.at(-1)! - 1])))
})

lab.test('a policy applies on every interface', async t => {
  const allow = (...groups: number[]) =>
    lab.tapmesh('node1', 'policy', 'create', 'out', '--append', '--egress',
      '--from', 'service=edge_proxy', ...groups.flatMap(group => ['--to', `service=edge_group${group}`]), '--port',
      '80')
  const statuses = async (): Promise<string[]> =>
    (await lab.sh('client', 'curl -s --parallel --parallel-immediate '
      + `--parallel-max 100 -o /dev/null -w '%{url} %{http_code}\\n' '${PROXY_URL}/?app=[1-${COUNT}]' | sort -V`))
      .trim().split('\n').map(line => line.split(' ')[1]!)
  await allow(0, 3)
  const expected = NUMBERS.map(n => n <= PER_GROUP || n > 3 * PER_GROUP ? '200' : '504')
  await until('Traefik times out in the other half of the networks',
    async () => isDeepStrictEqual(await statuses(), expected))
  await allow(1, 2)
  await t.resolves(untilAllReply())
})

lab.test('the task keeps its networks when its daemon hands over or is killed', async t => {
  const before = await proxyTask()
  for (const how of ['planned-restart', 'crash-restart'] as const) {
    await lab.daemon('node1', how)
    await untilAllReply()
  }
  t.has(await proxyTask(), { id: before.id, pid: before.pid, endpoints: before.endpoints })
})

lab.test('a task that fails is replaced, and a start-first update adds a network', async t => {
  const { id } = await proxyTask()
  await docker('kill', id)
  await until('another task', async () => (await proxyTask()).id !== id)
  await untilAllReply()
  await lab.tapmesh('node1', 'network', 'create', '--attachable', 'more')
  await lab.tapmesh('node1', 'service', 'update', '-d', '--network-add', 'more', 'edge_proxy')
  await untilUpdate(lab, 'node1', 'edge_proxy', 'completed')
  await untilAllReply()
  t.equal((await proxyTask()).endpoints.length, COUNT + 2)
})

lab.test('a Compose container joins all the networks, is connected to another one, and restarts', async t => {
  const networks = Object.fromEntries(NETWORKS.map(name => [name, { external: true }]))
  writeFileSync(lab.path('node1', '/run/compose.yml'),
    stringify({ services: { box: { image: 'localhost/box:1', container_name: 'box', networks: NETWORKS } }, networks }))
  await lab.sh('node1',
    `DOCKER_HOST=unix:///run/tapmesh/docker.sock ${DOCKER_CLIENTS.compose} -f /run/compose.yml up -d`)
  await docker('network', 'connect', 'more', 'box')
  await docker('restart', 'box')
  const addresses = await inspectedAddresses('box')
  await until('all applications reply to the container', async () => {
    const text = await docker(
      `exec box sh -c 'for n in $(seq ${COUNT}); do timeout 5 wget -qO- http://app$n || break; done'`,
    )
    return isDeepStrictEqual(text.trim().split('\n'), addresses)
  })
  t.equal((await lab.client('node1').task('box')).endpoints.length, COUNT + 1)
})
