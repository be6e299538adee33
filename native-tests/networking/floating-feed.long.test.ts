// Connections on which only the server sends, in both families, while their floating address moves to and from the
// node of their task.
import { useLab } from '../harness/lab.ts'
import { untilConverged, untilLed } from '../harness/services.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { FEED_SERVER, lanClient, outcomesIn } from './lan-client.ts'

const ADDRESSES = ['192.168.56.10', 'fd00:56::10']
/** A second address of the same holder, which no client uses. Its keepalives must break no connection. */
const UNUSED = '192.168.56.20'
const ALL = [...ADDRESSES, UNUSED]
const PORT = 7000

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true, timers: { failureDetectionMultiplier: 2 },
  needs: { tools: ['perl', 'python3'] } })

let constraint = 'node.hostname==node2'
let output = (): string => ''

async function constrain(next: string): Promise<void> {
  const change = { constraintsRemove: [constraint], constraintsAdd: [next] }
  await Promise.all(ALL.map(address => lab.client('node1').updateFloatingAddress(address, change)))
  constraint = next
}

/** Until `node` holds the addresses, and each client has received more than a short burst since then. */
async function untilFedThrough(node: string): Promise<void> {
  for (const address of ALL) {
    await until(`${node} holds ${address}`,
      async () => await lab.out(node, 'ip', 'address', 'show', 'to', address) !== '')
  }
  const sinceMs = Date.now() + 1000
  for (const wanted of ADDRESSES) {
    await until(`the client of ${wanted} receives`,
      () =>
        outcomesIn(output()).some(({ address, beganMs, word }) =>
          word === 'fed' && address === wanted && beganMs > sinceMs
        ))
  }
}

lab.test('node2 relays the connections to the task on node1', async t => {
  await lab.tapmesh('node1', 'network', 'create', '--ipv6', 'feeds')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'feed', '--network', 'feeds', '--constraint',
    'node.hostname==node1', '--lb-scheduler', 'maglev', '-p', `published=${PORT + 2},target=7,source=preserve`, '--',
    ...FEED_SERVER, '7', '::')
  await untilConverged(lab, 'feed', 1)
  await untilLed(lab, 'feed', 1)
  await Promise.all(
    ALL.map(address => lab.client('node1').createFloatingAddress({ address, constraints: [constraint] })),
  )
  for (const address of ALL) {
    await until(`${address} has a holder`, async () => (await lab.client('node1').floatingAddress(address)).node)
  }
  const client = lab.start('client', ...lanClient('eth1', 1000, DEADLINE_MS, PORT, ...ADDRESSES))
  output = () => client.stdout
  await t.resolves(untilFedThrough('node2'))
})

for (const [node, what] of [['node3', 'to another'], ['node1', "to the task's"], ['node2', "from the task's"]]) {
  lab.test(`they continue after a handover ${what} node`, async t => {
    await constrain(`node.hostname==${node}`)
    await t.resolves(untilFedThrough(node!))
  })
}

lab.test("they continue through the task's node after the holder has died, and is known to be down", async t => {
  await lab.setCable('node2', false)
  await lab.daemon('node2', 'kill')
  await until('node2 is down',
    async () => (await lab.client('node1').nodes()).some(({ name, status }) => name === 'node2' && status === 'Down'))
  await constrain('node.hostname==node1')
  await t.resolves(untilFedThrough('node1'))
})
