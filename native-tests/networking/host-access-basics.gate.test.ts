// A host reaches an exposed network. host-access.test.ts covers routing, firewalls and restarts.
// job: basics 3
import { untilBalanced } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { curl, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { deployStable } from './converged.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['busybox', 'curl', 'dig', 'nft', 'ping'] } })

lab.test('the host resolves and reaches a service on another node until it hides the network', async t => {
  await lab.client('node1').createNetwork({ name: 'open', subnet: '10.70.0.0/24' })
  await deployStable(lab, {
    name: 'site',
    networks: [{ network: 'open' }],
    constraints: ['node.hostname==node2'],
    command: ['busybox', 'httpd', '-f', '-h', '/etc'],
  }, 80)
  await lab.tapmesh('node1', 'network', 'expose', 'open')
  const vip = await untilBalanced(lab, 'site', 'open', 1)
  const [task] = await lab.client('node2').tasks()
  await untilReached(lab, 'node1', task!.endpoints[0]!.address)
  await until('the name resolves to the VIP',
    async () => (await lab.run('node1', 'dig', '+short', '@127.0.0.13', 'site.open')).stdout.trim() === vip)
  t.match(await curl(lab, 'node1', `http://${vip}/passwd`), /^root:/)

  await lab.tapmesh('node1', 'network', 'hide', 'open')
  t.notMatch(await lab.out('node1', 'ip', 'route'), '10.70.0.0/24')
})
