// A node for pods leaves the gateway subnet to the rest of the network, except while a task has egress.
import { appendFileSync } from 'node:fs'
import type { Test } from 'tap'
import { useLab } from '../harness/lab.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, needs: { tools: ['ip', 'nft', 'ping'] } })
const [SERVER, INTERNET] = ['172.18.5.5', '198.51.100.8']
const DIRECTORIES = ['--bin-dir', '/run/cni-test', '--conf-dir', '/run/cni-test']

const untilGateway = (exists: boolean) =>
  until(`the gateway device ${exists ? 'exists' : 'is gone'}`,
    async () => ((await lab.run('node1', 'ip', 'link', 'show', 'tapmesh_gw')).code === 0) === exists)

async function checkOnDemand(t: Test): Promise<void> {
  await untilGateway(false)
  await untilReached(lab, 'node1', SERVER)
  t.match(await lab.out('node1', 'nft', 'list', 'table', 'ip', 'tapmesh'), /dport 4789 notrack/)
  await lab.bareTask('node1', 'task', 'plain')
  await untilReached(lab, 'node1/task', INTERNET)
  await lab.tapmesh('node1', 'rm', '-f', 'task')
  await untilReached(lab, 'node1', SERVER)
}

lab.test('after cni install, also after a restart, and until cni uninstall', async t => {
  await lab.out('client', 'ip', 'address', 'add', `${SERVER}/32`, 'dev', 'lo')
  // So wide that it counts as a default route.
  await lab.sh('node1', 'ip route add 128.0.0.0/2 via 192.168.56.1')
  await lab.client('node1').createNetwork({ name: 'plain' })
  await untilGateway(true)
  await lab.out('node1', 'mkdir', '/run/cni-test')
  await lab.tapmesh('node1', 'cni', 'install', ...DIRECTORIES)
  await untilGateway(false)
  await lab.daemon('node1', 'restart')
  await checkOnDemand(t)
  await lab.tapmesh('node1', 'cni', 'uninstall', ...DIRECTORIES)
  await untilGateway(true)
})

lab.test('with egress.onDemand', async t => {
  appendFileSync(lab.path('node1', '/etc/tapmesh/tapmesh.yaml'), '\negress: {onDemand: true}\n')
  await lab.daemon('node1', 'restart')
  await checkOnDemand(t)
})
