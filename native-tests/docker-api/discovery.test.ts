// Traefik and Prometheus find tasks through the default socket. The stack file is that of docs/how-to/docker-api.md.
// Both programs are mounted into a small image, because loading them as layers would take longer than the tests.
// job: docker-socket 2
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { parse, stringify } from 'yaml'
import { ROOT } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { untilConverged } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { DOCKER_SOCKET, loadBox, useSocketLab } from './box.ts'

const lab = useSocketLab()
const GUIDE = readFileSync(join(ROOT, 'docs', 'how-to', 'docker-api.md'), 'utf8')
const WEB = 'trap exit TERM; echo "$(hostname)$WORD" >/www/index.html; echo "web_ready 1" >/www/metrics; '
  + 'httpd -f -h /www & wait'

async function deploy(name: string, stack: object): Promise<void> {
  writeFileSync(lab.path('node1', '/run/stack.yml'), stringify(stack))
  await lab.tapmesh('node1', 'stack', 'deploy', '-c', '/run/stack.yml', name)
}

async function webTasks(count: number) {
  await untilConverged(lab, 'edge_web', count)
  const all = await Promise.all(lab.nodes.map(node => lab.client(node).tasks()))
  return all.flat().filter(({ name, state }) => name.startsWith('edge_web.') && state === 'running')
}

/** Waits until requests through Traefik reach each of `count` tasks, and nothing else. */
async function untilRouted(count: number, word = ''): Promise<void> {
  let [pages, expected] = [[''], ['']]
  await until(`Traefik routes to ${count} tasks`, async () => {
    expected = (await webTasks(count)).map(({ hostname }) => hostname + word).toSorted()
    const { stdout } = await lab.run('client', 'curl', '-s', '--max-time', '5', '--fail-early', '-H', 'Host: web.test',
      `http://192.168.56.12:8000/?[1-${4 * count}]`)
    pages = [...new Set(stdout.trim().split('\n'))].toSorted()
    return isDeepStrictEqual(pages, expected)
  }).catch((error: Error) => {
    throw new Error(`${error.message}: got ${pages.join(', ')}; expected ${expected.join(', ')}`)
  })
}

lab.test("Traefik routes to the guide's service, and follows scaling and a rolling update", async t => {
  for (const node of lab.nodes) {
    await loadBox(lab, node, 'localhost/web:1', { Cmd: ['sh', '/run.sh'] }, WEB)
    await loadBox(lab, node, 'localhost/proxy:1',
      { Entrypoint: ['/traefik', '--global.checkNewVersion=false', '--providers.swarm.refreshSeconds=1'] })
  }
  const stack = parse(/edge.yml <<'EOF'\n(.*?)^EOF/ms.exec(GUIDE)![1]!)
  // With images instead of host programs.
  stack.services.web = { image: 'localhost/web:1', deploy: stack.services.web.deploy }
  stack.services.traefik.image = 'localhost/proxy:1'
  stack.services.traefik.command.shift()
  stack.services.traefik.volumes.push(`${DOCKER_CLIENTS.traefik}:/traefik:ro`, '/usr:/usr:ro') // with its dynamic loader
  await deploy('edge', stack)
  await untilRouted(2)
  await lab.client('node1').updateService('edge_web', { replicas: 3 })
  await untilRouted(3)
  await lab.client('node1').updateService('edge_web', { envAdd: ['WORD=-new'], update: { monitorMs: 0 } })
  await t.resolves(untilRouted(3, '-new'))
})

lab.test('the same Traefik task follows changes after its daemon is killed', async t => {
  const [before] = await untilConverged(lab, 'edge_traefik', 1)
  await lab.daemon(before!.node!.name, 'crash-restart')
  await lab.client(before!.node!.name).updateService('edge_web', { replicas: 4 })
  await untilRouted(4, '-new')
  t.equal((await untilConverged(lab, 'edge_traefik', 1))[0]!.id, before!.id)
})

lab.test('Prometheus discovers and scrapes the tasks', async t => {
  const job = (role: string, relabel: object) => ({ job_name: role, relabel_configs: [relabel],
    dockerswarm_sd_configs: [{ host: `unix://${DOCKER_SOCKET}`, role, refresh_interval: '1s' }] })
  const keep = (regex: string, ...labels: string[]) =>
    ({ action: 'keep', regex, source_labels: labels.map(label => `__meta_dockerswarm_${label}`) })
  writeFileSync(lab.path('node1', '/run/prometheus.yml'), stringify({ global: { scrape_interval: '1s' },
    scrape_configs: [job('tasks', keep('edge_web;running', 'service_name', 'task_desired_state')),
      job('services', keep('edge_web', 'service_name')), job('nodes', { action: 'drop' })] }))
  await deploy('watch', {
    services: { prometheus: {
      image: 'localhost/web:1', user: '65534', ports: ['9090:9090'], networks: ['edge_default'], configs: ['prometheus.yml'],
      command: ['/prometheus', '--config.file=/prometheus.yml', '--storage.tsdb.path=/data'], tmpfs: ['/data'],
      volumes: [`${DOCKER_SOCKET}:${DOCKER_SOCKET}`, `${DOCKER_CLIENTS.prometheus}:/prometheus:ro`],
    } },
    networks: { edge_default: { external: true } },
    configs: { 'prometheus.yml': { file: '/run/prometheus.yml' } },
  })
  const ask = async (path: string) => {
    const { stdout } = await lab.run('client', 'curl', '-sf', '--max-time', '5', `http://192.168.56.11:9090/api/v1/${path}`)
    return stdout === '' ? null : JSON.parse(stdout).data
  }
  const samples = await until('four tasks and the VIP are scraped', async () => {
    const result: { metric: Record<string, string> }[] = (await ask('query?query=web_ready'))?.result ?? []
    return result.length === 5 && result.map(({ metric }) => metric)
  })
  t.same(samples.filter(one => one['job'] === 'tasks').map(one => one['instance']).toSorted(),
    (await webTasks(4)).map(({ endpoints }) => `${endpoints[0]!.address.split('/')[0]}:80`).toSorted())
  const dropped: { discoveredLabels: Record<string, string> }[] = (await ask('targets')).droppedTargets
  t.same(dropped.map(one => one.discoveredLabels).filter(one => one['job'] === 'nodes')
    .map(one => one['__address__']).toSorted(), ['192.168.56.11:80', '192.168.56.12:80'])
})
