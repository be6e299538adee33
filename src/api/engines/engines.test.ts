// The plugins' responses to engines.
import test, { type ExecutionContext } from 'ava'
import { makeClient } from '../client.ts'
import { startTestDaemon } from '../server/daemon.test-kit.ts'
import { answerCni } from './cni.ts'
import { answerNetavark } from './netavark.ts'

const ENV = { CNI_CONTAINERID: 'a1', CNI_NETNS: '/run/netns/none-of-this-name', CNI_IFNAME: 'eth0' }
const CONF = { cniVersion: '1.0.0', name: 'mynet', type: 'tapmesh' }

const rows: [what: string, env: Record<string, string>, input: string, code: number, msg: RegExp][] = [
  ['no engine calls', {}, '', 4, /^CNI_COMMAND is not set/],
  ['an unknown command', { ...ENV, CNI_COMMAND: 'FLY' }, JSON.stringify(CONF), 4, /unknown CNI_COMMAND "FLY"/],
  ['no interface', { ...ENV, CNI_COMMAND: 'ADD', CNI_IFNAME: '' }, JSON.stringify(CONF), 4, /^CNI_IFNAME is not set/],
  ['an old version', { ...ENV, CNI_COMMAND: 'ADD' }, '{"cniVersion":"0.1.0"}', 1, /^unsupported CNI version 0\.1\.0/],
  ['no JSON', { ...ENV, CNI_COMMAND: 'ADD' }, '{', 7, /not valid JSON/],
  ['a list', { ...ENV, CNI_COMMAND: 'ADD' }, '[]', 7, /must be a JSON object/],
  ['a network that is no text', { ...ENV, CNI_COMMAND: 'ADD' }, '{"network":7}', 7, /"network" must be a string/],
  ['no network', { ...ENV, CNI_COMMAND: 'ADD' }, '{}', 7, /set "network"/],
  ['two addresses', { ...ENV, CNI_COMMAND: 'ADD', CNI_ARGS: 'IP=10.0.1.7,10.0.1.8' }, JSON.stringify(CONF), 7, /one address/],
  ['a MAC', { ...ENV, CNI_COMMAND: 'ADD', CNI_ARGS: 'MAC=02:00:00:00:00:01' }, JSON.stringify(CONF), 7,
    /derives the MAC address/],
  ['no such namespace', { ...ENV, CNI_COMMAND: 'ADD' }, JSON.stringify(CONF), 7, /namespace .* not found/],
  ['GC without a list', { ...ENV, CNI_COMMAND: 'GC' }, JSON.stringify(CONF), 7, /valid-attachments/],
  ['GC with a malformed list', { CNI_COMMAND: 'GC' }, JSON.stringify({ ...CONF, 'cni.dev/valid-attachments': ['a1'] }),
    7, /"containerID" and "ifname"/],
  ['an unknown mode', { ...ENV, CNI_COMMAND: 'ADD' }, JSON.stringify({ ...CONF, mode: 'bridge' }), 7, /unknown "mode"/],
  ['another IPAM', { ...ENV, CNI_COMMAND: 'ADD' }, JSON.stringify({ ...CONF, mode: 'routed', ipam: { type: 'dhcp' } }),
    7, /"ipam" is not supported/],
  ['STATUS without host access', { CNI_COMMAND: 'STATUS' }, JSON.stringify({ ...CONF, mode: 'routed' }), 50,
    /run `tapmesh network expose mynet`/],
  ['STATUS without the network', { CNI_COMMAND: 'STATUS' }, JSON.stringify({ ...CONF, name: 'other' }), 50, /other/],
]

for (const [what, env, input, code, msg] of rows) {
  test(`cni refuses: ${what}`, async t => {
    const { client } = await daemon(t)
    const { answer, exitCode } = await answerCni(client, env, async () => input)
    t.is(exitCode, 1)
    t.like(answer, { cniVersion: '1.0.0', code })
    t.regex((answer as { msg: string }).msg, msg)
  })
}

test('cni reports its versions, and "try again later" without a daemon', async t => {
  const client = makeClient({ socketPath: '/nowhere/tapmesh.sock' })
  const input = async () => JSON.stringify(CONF)
  t.deepEqual(await answerCni(client, { CNI_COMMAND: 'VERSION' }, input),
    { exitCode: 0, answer: { cniVersion: '1.0.0', supportedVersions: ['0.3.1', '0.4.0', '1.0.0', '1.1.0'] } })
  t.like((await answerCni(client, { ...ENV, CNI_COMMAND: 'DEL' }, input)).answer, { code: 11 })
  t.like((await answerCni(client, { CNI_COMMAND: 'STATUS' }, input)).answer, { code: 51 })
})

test('netavark gets errors in its own format', async t => {
  const client = makeClient({ socketPath: '/nowhere/tapmesh.sock' })
  const ask = (words: string[], input: object = {}) => answerNetavark(client, words, async () => JSON.stringify(input), '1.2.3')
  t.deepEqual(await ask(['info']), { exitCode: 0, answer: { version: '1.2.3', api_version: '1.0.0' } })
  t.deepEqual(await ask(['fly']),
    { exitCode: 1, answer: { error: 'unknown command "fly"; expected create, setup, teardown or info' } })
  t.deepEqual(await ask(['create']), { exitCode: 1, answer: { error: 'the network name is required' } })
  t.deepEqual(await ask(['setup', '/run/netns/x']),
    { exitCode: 1, answer: { error: '"container_id" and "interface_name" are required' } })
})

const MAC = '02:42:0a:00:01:02'

/** The first task gets 10.0.1.2. Any existing path serves as its namespace. */
async function daemon(t: ExecutionContext) {
  const served = await startTestDaemon(t)
  await served.client.createNetwork({ name: 'mynet' })
  const cni = (command: string, conf: object, args = '') => answerCni(served.client,
    { ...ENV, CNI_NETNS: served.folder, CNI_COMMAND: command, CNI_ARGS: args },
    async () => JSON.stringify({ ...CONF, ...conf }))
  const setup = (options: object) => answerNetavark(served.client, ['setup', served.folder], async () => JSON.stringify(
    { container_id: 'a1', network: { name: 'mynet' }, network_options: { interface_name: 'eth0', ...options } }), '1')
  return { ...served, cni, setup }
}

test('netavark accepts the MAC that follows from the address, as podman network reload passes it', async t => {
  const { setup } = await daemon(t)
  for (const options of [{ static_mac: MAC }, { static_mac: MAC, static_ips: ['10.0.1.3'] }]) {
    t.like(await setup(options), { exitCode: 1,
      answer: { error: 'tapmesh derives the MAC address from the IP address; do not specify one' } })
  }
  t.like(await setup({ static_mac: MAC.toUpperCase(), static_ips: ['10.0.1.2'] }),
    { exitCode: 0, answer: { interfaces: { eth0: { mac_address: MAC } } } })
})

test('cni accepts the MAC that follows from the address, and no other', async t => {
  const { cni } = await daemon(t)
  t.like(await cni('ADD', { runtimeConfig: { mac: MAC } }, 'IP=10.0.1.3'), { exitCode: 1, answer: { code: 7 } })
  t.like(await cni('ADD', {}, `IP=10.0.1.2;MAC=${MAC}`), { exitCode: 0, answer: { interfaces: [{ mac: MAC }] } })
})

test('cni ADD passes on the result of earlier plugins', async t => {
  const { cni, folder } = await daemon(t)
  const prevResult = { cniVersion: '1.0.0', interfaces: [{ name: 'br0' }, { name: 'net0', sandbox: folder }],
    ips: [{ interface: 1, address: '10.9.0.2/24' }], routes: [{ dst: '10.8.0.0/16' }],
    dns: { nameservers: ['10.9.0.1'], search: ['example.org'], options: ['ndots:0'] } }
  t.deepEqual((await cni('ADD', { prevResult })).answer, {
    cniVersion: '1.0.0', interfaces: [...prevResult.interfaces, { name: 'eth0', mac: MAC, sandbox: folder }],
    ips: [...prevResult.ips, { interface: 2, address: '10.0.1.2/24' }], routes: prevResult.routes,
    dns: { nameservers: ['127.0.0.11', '10.9.0.1'], search: ['example.org'], options: ['ndots:0'] },
  })
})

test('cni GC takes null for an empty list', async t => {
  const { cni, client } = await daemon(t)
  await cni('ADD', {})
  t.is((await client.tasks()).length, 1)
  t.deepEqual(await cni('GC', { 'cni.dev/valid-attachments': null }), { exitCode: 0, answer: null })
  t.is((await client.tasks()).length, 0)
})

test('cni ADD returns the result shape of each version', async t => {
  const { cni, client, folder } = await daemon(t)
  const [ip, device] = [{ interface: 0, address: '10.0.1.2/24' }, { name: 'eth0', mac: MAC, sandbox: folder }]
  const { mtu } = await client.network('mynet')
  for (const [cniVersion, ips, interfaces] of [['0.3.1', [{ version: '4', ...ip }], [device]],
    ['0.4.0', [{ version: '4', ...ip }], [device]], ['1.0.0', [ip], [device]], ['1.1.0', [ip], [{ ...device, mtu }]]]) {
    const { dns: _, ...result } = (await cni('ADD', { cniVersion }, 'IP=10.0.1.2')).answer as Record<string, unknown>
    t.deepEqual(result, { cniVersion, ips, interfaces, routes: [] })
  }
})

test('cni GC leaves the containers of other configurations, and needs no network if it has none', async t => {
  const { cni, client } = await daemon(t)
  await cni('ADD', {}, 'K8S_POD_NAME=web;K8S_POD_NAMESPACE=shop')
  for (const network of ['mynet', 'gone']) {
    t.like(await cni('GC', { name: 'other', network, 'cni.dev/valid-attachments': [] }), { exitCode: 0 })
  }
  t.like(await client.tasks(), [{ name: 'web_shop_a1', labels: { 'io.kubernetes.pod.namespace': 'shop' } }])
})
