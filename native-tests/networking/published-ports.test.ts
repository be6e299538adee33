// Thousands of published ports, and addresses that a host gains while ports are published.
// job: host-access
import { WHOAMI } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { steeredPorts, untilConverged, untilLed } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', timers: { reconcileSeconds: 3 },
  needs: { tools: ['curl', 'python3', 'ip', 'ss'] } })

/** The first line of the response from a published port, or ''. */
const ask = async (address, port) => (await lab.run('client', 'curl', '-s', '--max-time', '2',
  `http://${address}:${port}/`)).stdout.split('\n')[0]

const descriptors = async node => {
  const { pid } = await lab.status(node)
  return Number(await lab.sh(node, `ls /proc/${pid}/fd | wc -l`))
}

lab.test('a thousand ports are published by one rule, without a socket for each', async t => {
  const before = await descriptors('node2')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'media', '-p',
    '30000-30999:30000-30999', '--', 'sh', '-c',
    'tapmesh whoami --port 30000 & tapmesh whoami --port 30500 & exec tapmesh whoami --port 30999')
  await untilConverged(lab, 'media', 1)
  await untilLed(lab, 'media', 1)
  for (const port of [30_000, 30_500, 30_999]) {
    await until(`port ${port} answers`, async () =>
      (await ask('192.168.56.12', port)).startsWith('Hostname: '))
  }
  t.same(await steeredPorts(lab, 'node2'), ['30000-30999/tcp'])
  t.ok(await descriptors('node2') < before + 50)
  t.match(await lab.tapmesh('node2', 'service', 'ls'), /\*:30000-30999->30000-30999\/tcp/)
})

lab.test('a program that holds one port of a range keeps it, and is named', async t => {
  const program = lab.start('node2', 'python3', '-c',
    'import socket, time; s = socket.create_server(("", 30700)); time.sleep(1000)')
  await until('it is seen', async () =>
    /"30700\/tcp":"python3 \(pid \d+\)"/.test(await lab.log('node2')))
  await until('the range is split', async () =>
    (await steeredPorts(lab, 'node2')).join() === '30000-30699/tcp,30701-30999/tcp')
  await program.stop('SIGKILL')
  const { code, stderr } = await lab.run('node1', 'tapmesh', 'service', 'create', '-d', '--name',
    'twice', '-p', '30100:80', '--', 'sleep', '9')
  t.equal(code, 1)
  t.match(stderr, /port 30100\/tcp is already published by service "media"/)
})

lab.test('published ports work on an address that the host gains later', async t => {
  await lab.out('node2', 'ip', 'address', 'add', '192.168.56.100/24', 'dev', 'eth1')
  await until('it answers', async () =>
    (await ask('192.168.56.100', 30_000)).startsWith('Hostname: '))
  const hasAlias = async () => (await lab.sh('node2', 'nft list table ip tapmesh_ports')).includes('192.168.56.100 ')
  t.ok(await hasAlias())
  await lab.out('node2', 'ip', 'address', 'del', '192.168.56.100/24', 'dev', 'eth1')
  await until('its alias is removed', async () => !await hasAlias())
})

lab.test('two services have the same port of mode "host", each on its node', async t => {
  for (const name of ['edge1', 'edge2']) {
    await lab.tapmesh('node1', 'service', 'create', '-d', '--name', name, '-p', 'host,8443:80', '--hostname', name,
      '--', ...WHOAMI)
    await untilConverged(lab, name, 1)
  }
  const seen = await until('both answer', async () => {
    const lines = await Promise.all(['192.168.56.11', '192.168.56.12'].map(one => ask(one, 8443)))
    return lines.every(line => line !== '') && lines
  })
  t.same(seen.toSorted(), ['Hostname: edge1', 'Hostname: edge2'])
})
