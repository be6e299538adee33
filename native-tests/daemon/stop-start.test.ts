// A plain stop keeps what a crash keeps, so balanced connections continue when the daemon starts again.
import { existsSync } from 'node:fs'
import { untilWhole } from '../harness/cluster.ts'
import { untilBalanced } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'
import { addressOf, publish } from '../networking/ingress-lab.ts'

const PORT = 7000
const PUBLISHED = 8001

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['busybox', 'python3'] } })

/** Opens several connections, so that balancing them again would move some to the other task, which resets them. */
async function surviveStops(where: string, address: string, port: number): Promise<void> {
  const connections: Running[] = []
  const send = (line: string): void => connections.forEach(connection => connection.write(`${line}\n`))
  const returned = (line: string) =>
    until(`"${line}" returns`, () => connections.every(one => one.stdout.includes(line)))
  for (let n = 0; n < 4; n++) connections.push(lab.start(where, 'busybox', 'nc', address, String(port)))
  send('before')
  await returned('before')
  for (const node of lab.nodes) {
    await lab.daemon(node, 'stop')
    send(`while ${node} is stopped`)
    await lab.daemon(node, 'start')
    await returned(`while ${node} is stopped`)
    await untilWhole(lab)
    await until(`${node} uses its own tables`, async () => {
      const log = await lab.log(node)
      return log.lastIndexOf('forwarding tables replaced') > log.lastIndexOf('forwarding resumed')
    })
    send(`after the start of ${node}`)
    await returned(`after the start of ${node}`)
  }
  await Promise.all(connections.map(connection => connection.stop()))
}

lab.test('connections through a VIP of an encrypted network survive a stop of each daemon', async t => {
  await lab.client('node1').createNetwork({ name: 'net', encrypted: true })
  await lab.bareTask('node1', 'caller', 'net')
  await publish(lab, {
    name: 'echo',
    replicas: 2,
    networks: [{ network: 'net' }],
    ports: [{ published: PUBLISHED, target: PORT }],
    command: ['busybox', 'nc', '-ll', '-p', String(PORT), '-e', 'cat'],
  })
  const vip = await untilBalanced(lab, 'echo', 'net', 2)
  await t.resolves(surviveStops('node1/caller', vip, PORT))
})

lab.test('so do connections through a published port', async t => {
  await t.resolves(surviveStops('client', addressOf('node1'), PUBLISHED))
})

lab.test('a program that takes the port after a stop resets the connections that it has lost', async t => {
  await lab.daemon('node1', 'stop')
  // With TCP_REPAIR (19), close() sends nothing.
  const { stderr } = await lab.run('node1', 'python3', '-IS', '-c', `import socket
server = socket.create_server(('', ${PUBLISHED}))
client = socket.create_connection(('${addressOf('node1')}', ${PUBLISHED}), timeout=10)
lost = server.accept()[0]
lost.setsockopt(socket.IPPROTO_TCP, 19, 1)
lost.close()
client.send(b'hello')
client.recv(1)`)
  await lab.daemon('node1', 'start')
  await untilWhole(lab)
  t.match(stderr, /ConnectionResetError/)
})

lab.test('a node that has left its cluster and has no tasks keeps no forwarding state', async t => {
  await lab.tapmesh('node2', 'leave')
  await until('its tasks are removed', async () => (await lab.client('node2').tasks()).length === 0)
  await lab.daemon('node2', 'stop')
  t.notOk(existsSync(lab.path('node2', '/run/tapmesh/forwarding')))
  await lab.daemon('node2', 'start')
})
