// Debian's nftables.service flushes the whole ruleset when it reloads. No periodic check runs during this test.
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', timers: { reconcileSeconds: 3600 }, needs: { tools: ['nft', 'ping'] } })
const tapmesh = (line: string): Promise<string> => lab.tapmesh('node1', ...line.split(' '))
const reachesHost = async (): Promise<boolean> =>
  (await lab.run('node1/app', 'ping', '-c1', '-W1', '192.168.56.11')).code === 0
const hasRules = async (): Promise<boolean> => (await lab.out('node1', 'nft', 'list', 'tables')).includes('tapmesh_policy')

lab.test('the rules of the egress interface return at once after a flush', async t => {
  await tapmesh('network create --attachable border')
  await lab.bareTask('node1', 'app', 'border', { labels: { app: '' } })
  await until('the task reaches its host', reachesHost)
  for (const removal of ['flush ruleset', 'delete table inet tapmesh_policy']) {
    await tapmesh('policy create out --egress --from label=app')
    await lab.out('node1', 'nft', removal)
    await until(`the rules return after "${removal}"`, hasRules)
    t.equal(await reachesHost(), false)
    await tapmesh('policy rm out')
    t.equal(await hasRules(), false)
  }
})
