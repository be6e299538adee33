// The commands of networks.
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { clusterLab, lab, start } from '../cli.test-kit.ts'
import { momentMs } from '../../values/words.ts'

test('network create: who may join, and whether there is a way out', async t => {
  const { run } = await lab(t)
  await run('network', 'create', '--attachable', '--internal', 'x')
  await run('network', 'create', '--attachable=false', 'y')
  const format = '{{.Name}} {{.Attachable}} {{.Internal}}'
  t.is((await run('network', 'inspect', '-f', format, 'x', 'y')).stdout,
    'x true true\ny false false\n')
})

test('network inspect -v has services with their tasks', async t => {
  const { address, client, run } = await clusterLab(t)
  const { service } = await client.createService({ name: 'web', command: ['app'], networks: [{ network: 'mynet' }],
    ports: [{ published: 8080, target: 80 }] })
  await until(async () => (await client.networkServices('mynet'))[0]?.tasks.length === 1, 'the task')
  const [{ tasks: [task], vip }] = await client.networkServices('mynet')
  t.regex(task!.name, new RegExp(`^${service.name}\\.1\\.`))
  const [shown] = JSON.parse((await run('network', 'inspect', '-v', 'mynet')).stdout)
  t.deepEqual(shown.Services, {
    web: {
      VIP: vip, Ports: ['Target: 80, Publish: 8080'],
      Tasks: [{ Name: task!.name, EndpointID: task!.endpoint, EndpointIP: task!.address,
        Info: { 'Host IP': address } }],
    },
  })
  const plain = await run('network', 'inspect', '-f', '{{.Services}}', 'mynet')
  t.is(plain.code, 2)
})

test('network inspect: peers, skipped subnets and missing addresses', async t => {
  const { client, handlers, run } = await lab(t)
  await client.addVtep({ address: '192.168.56.12' })
  const mynet = await client.network('mynet')
  handlers.network = () => ({ ...mynet,
    peers: [{ node: 'node2', id: 'n2bbbbbbbbbbbbbbbbbbbbbbb', address: '10.9.0.2' }],
    skipped: [{ subnet: '10.0.2.0/24', reason: 'route of eth0' }], lacks: [{ holder: 'web.3', reason: 'it is full' }] })
  t.like(JSON.parse((await run('network', 'inspect', 'mynet')).stdout)[0], {
    Peers: [{ Name: 'node2-n2bbbbbbbbbb', IP: '10.9.0.2' }, { Name: '192.168.56.12', IP: '192.168.56.12' }],
    Skipped: [{ Subnet: '10.0.2.0/24', Reason: 'route of eth0' }], Lacks: [{ Name: 'web.3', Reason: 'it is full' }],
    PendingAddresses: [{ Name: 'web.3', Reason: 'it is full' }],
  })
})

test('network connect and disconnect', async t => {
  const { client, run } = await lab(t)
  const addresses = async () => (await client.task('web')).endpoints.map(({ address }) => address)
  await client.createNetwork({ name: 'other', subnet: '10.9.0.0/24' })
  t.deepEqual(await run('network', 'connect', '--ip', '10.9.0.9', 'other', 'web'), { code: 0, stdout: '', stderr: '' })
  t.deepEqual(await addresses(), ['10.0.1.2', '10.9.0.9'])
  await run('network', 'disconnect', 'mynet', 'web')
  t.deepEqual(await addresses(), ['10.9.0.9'])
  const unknown = await run('network', 'connect', 'mynet', 'none')
  t.is(unknown.code, 1)
  t.regex(unknown.stderr, /^tapmesh: task "none" not found.*\n$/)
})

test('a task is connected to up to 128 networks, and the table of ps shows the first address', async t => {
  const { client, run } = await lab(t)
  for (let n = 2; n <= 129; n++) await client.createNetwork({ name: `app${n}` })
  const networks = Array.from({ length: 127 }, (_, n) => ({ network: `app${n + 2}` }))
  await client.runTask({ name: 'proxy', command: ['app'], networks })
  t.like(await run('network', 'connect', 'mynet', 'proxy'), { code: 0 })
  t.regex((await run('network', 'connect', 'app129', 'proxy')).stderr, /has reached the limit of 128 networks/)
  t.regex((await run('ps')).stdout, / 10\.0\.\d+\.2\/24 and 127 more\n/)
  for (const flag of ['--no-trunc', '--format={{.Addresses}}']) {
    t.is((await run('ps', '--filter=name=proxy', flag)).stdout.match(/\/24/g)!.length, 128)
  }
})

test('network prune: with --force there is no question', async t => {
  const { client, lastInput, run } = await lab(t)
  await client.createNetwork({ name: 'old', labels: { team: 'blue' } })
  await client.createNetwork({ name: 'kept', labels: { team: 'blue', keep: '' } })
  const words = ['-f', '--filter', 'label!=keep', '--filter', 'label=team=blue', '--filter',
    'until=2126-01-02T03:04:05Z']
  t.deepEqual(await run('network', 'prune', ...words),
    { code: 0, stdout: 'Deleted Networks:\nold\n', stderr: '' })
  t.deepEqual(lastInput('pruneNetworks'),
    { untilMs: Date.parse('2126-01-02T03:04:05Z'), labels: ['team=blue'], labelsNot: ['keep'] })
  const wrong = await run('network', 'prune', '-f', '--filter', 'name=a')
  t.is(wrong.code, 2)
  t.regex(wrong.stderr, /--filter "name=a": expected until=TIME, label=KEY or label!=KEY/)
})

for (const [answer, code] of [['y\n', 0], ['n\n', 1], ['', 1]] as const) {
  test(`network prune: the answer is ${JSON.stringify(answer)}`, async t => {
    const { requests, socketPath } = await lab(t)
    const { child, ended } = start(t, ['--socket', socketPath, 'network', 'prune'])
    child.stdin.end(answer)
    const { stdout, ...rest } = await ended
    t.is(rest.code, code)
    t.regex(stdout, /^WARNING! This will remove all networks .*\nAre you sure .* \[y\/N\] /)
    t.is(requests('pruneNetworks').length, code === 0 ? 1 : 0)
  })
}

const moments: [text: string, ms: number][] = [
  ['24h', 1e12 - 86_400_000], ['10m', 1e12 - 600_000], ['1700000000', 1_700_000_000_000],
  ['2026-01-02T03:04:05Z', Date.UTC(2026, 0, 2, 3, 4, 5)],
  ['0', 0], ['0.0', 0], ['0s', 1e12], ['86400', 86_400_000], ['1.005', 1005], ['1700000000.9999', 1_700_000_000_999],
]
for (const [text, ms] of moments) {
  test(`until=${text}`, t => t.is(momentMs(text, 1e12), ms))
}
for (const text of ['2026-02-30', 'yesterday', '2026-13-45', '']) {
  test(`until=${text} is refused`, t => {
    t.throws(() => momentMs(text, 1e12), { code: 'TM_USAGE' })
  })
}

test('a network from before init is reported as local, by init and by services', async t => {
  const { client, run } = await lab(t)
  t.regex((await run('init')).stderr, /^tapmesh: existing networks stay local to this node: mynet; /m)
  await client.createService({ name: 'db', command: ['app'], replicas: 0 })
  const { id } = await client.network('mynet')
  for (const words of [['create', '-d', '--network', 'mynet', '--', 'app'], ['update', '-d', '--network-add', id, 'db']]) {
    const { code, stderr } = await run('service', ...words)
    t.is(code, 1)
    t.regex(stderr, /network "mynet" is local to this node, .*`tapmesh network rm mynet`/)
  }
  t.regex((await run('service', 'create', '-d', '--network', 'none1', '--', 'app')).stderr, /network "none1" not found/)
})
