// Chosen VIPs, from the command line and from stack files, through the planner and the allocator.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { clusterLab } from '../cli.test-kit.ts'

async function bench(t: ExecutionContext) {
  const lab = await clusterLab(t)
  const { client, folder, run } = lab
  await client.createNetwork({ name: 'net', subnet: '10.7.0.0/24', ipv6: true, subnet6: 'fd00:7::/64' })
  const create = (name: string, network: string, ...words: string[]) =>
    run('service', 'create', '-d', '--name', name, '--replicas', '0', '--network', network, ...words, '--', 'sleep',
      '9')
  const untilVip = (name: string, vip: string) =>
    until(async () => (await client.service(name)).vips[0]?.address === `${vip}/24`, `${name} has ${vip}`)
  const deploy = (text: string, ...words: string[]) => {
    writeFileSync(join(folder, 'stack.yml'), text)
    return run('stack', 'deploy', ...words, '-c', join(folder, 'stack.yml'), 's')
  }
  return { ...lab, create, deploy, untilVip }
}

test('a VIP is chosen, shown, changed and rolled back, and the tasks stay', async t => {
  const { client, create, run, untilVip } = await bench(t)
  t.like(await create('web', 'name=net,alias=www,ip=10.7.0.50'), { code: 0 })
  await untilVip('web', '10.7.0.50')
  t.regex((await run('service', 'inspect', '--pretty', 'web')).stdout, /^Chosen VIP:\t10\.7\.0\.50 \(net\)$/m)
  t.like(await run('service', 'update', '-d', '--network-add', 'net,ip6=fd00:7::3c', 'web'), { code: 0 })
  await untilVip('web', '10.7.0.60')
  t.like(await client.service('web'),
    { generation: 1, spec: { task: { networks: [{ aliases: ['www'], vip: '10.7.0.60' }] } } })
  await client.rollBackService('web')
  await untilVip('web', '10.7.0.50')
  await t.throwsAsync(client.setFeatureLevel({ max: 7 }), { message: /web \(chosen VIP\)/ })
  await run('service', 'update', '-d', '--network-rm', 'net', '--network-add', 'net,alias=www', 'web')
  const { generation, spec, vips } = await client.service('web')
  t.deepEqual([generation, spec.task.networks[0]!.vip, vips[0]!.address], [1, undefined, '10.7.0.50/24'])
  await client.setFeatureLevel({ max: 7 })
  t.regex((await run('service', 'update', '--network-add', 'net,ip=10.7.0.9', 'web')).stderr, /needs feature level 8/)
})

test('an address that cannot be the VIP is refused with the reason', async t => {
  const { client, create, run, untilVip } = await bench(t)
  await create('auto', 'net')
  await untilVip('auto', '10.7.0.2')
  await create('web', 'net,ip=10.7.0.50')
  await create('router', 'net', '--permit-address', '10.7.0.200')
  for (const [words, message] of [
    [['net,ip=10.8.0.5'], /10\.8\.0\.5.*10\.7\.0\.0\/24/],
    [['net,ip=10.7.0.1'], /is the gateway/],
    [['net,ip=nonsense'], /invalid .*"nonsense"/],
    [['net,ip=10.7.0.2'], /in use as the VIP of service "auto"/],
    [['net,ip=10.7.0.50'], /in use as the VIP of service "web"/],
    [['net,ip=10.7.0.200'], /in use as a permitted address/],
    [['net,ip=10.7.0.9,ip6=fd00:7::a'], /same host number/],
    [['net,ip=10.7.0.9', '--endpoint-mode', 'dnsrr'], /no VIP with --endpoint-mode dnsrr/],
    [['host,ip=10.7.0.9'], /host network/],
  ] as const) {
    const { code, stderr } = await create('other', ...words)
    t.not(code, 0, words[0])
    t.regex(stderr, message)
  }
  t.regex((await run('service', 'update', '--endpoint-mode', 'dnsrr', 'web')).stderr,
    /no VIP with --endpoint-mode dnsrr/)
  await client.removeService('web')
  t.like(await create('other', 'net,ip=10.7.0.50'), { code: 0 }, 'a removed service gives its VIP up')
  await untilVip('other', '10.7.0.50')
})

const stackOf = (
  services: Record<string, string>,
): string => `networks: {default: {ipam: {config: [{subnet: 10.9.0.0/24}]}}}
services:\n${Object.entries(services).map(([name, keys]) => `  ${name}: {image: x, ${keys}}\n`).join('')}`
const at = (address: string): string => `networks: {default: {ipv4_address: ${address}}}`

test('a stack gets the first addresses of its subnet, which its other services would take', async t => {
  const { deploy, untilVip } = await bench(t)
  const { code, stderr } = await deploy(stackOf({ a: 'user: a', b: at('10.9.0.2'), c: at('10.9.0.3') }))
  t.is(code, 0)
  t.notRegex(stderr, /ignored/)
  await untilVip('s_b', '10.9.0.2')
  await untilVip('s_c', '10.9.0.3')
})

test('an ipv4_address that cannot apply is a warning, as in earlier releases', async t => {
  const { client, deploy, untilVip } = await bench(t)
  const file = stackOf({ a: at('10.9.0.40'), same: at('10.9.0.40'), far: at('172.20.0.5'),
    rr: `${at('10.9.0.41')}, deploy: {endpoint_mode: dnsrr}`,
    six: 'networks: {default: {ipv4_address: 10.9.0.42, ipv6_address: "fd00::42"}}' })
  for (const words of [['--dry-run'], [], []]) {
    const { code, stderr, stdout } = await deploy(file, ...words)
    t.is(code, 0, stderr)
    t.deepEqual((stderr + stdout).match(/(?<=ignored: VIP \S+ of service )\w+/g), ['s_same', 's_far', 's_rr', 's_six'])
  }
  await untilVip('s_a', '10.9.0.40')
  await untilVip('s_six', '10.9.0.42')
  for (const name of ['s_a', 's_six']) await client.removeService(name)
  await client.setFeatureLevel({ max: 7 })
  const held = await deploy(stackOf({ b: at('10.9.0.50') }))
  t.is(held.code, 0)
  t.regex(held.stderr, /ignored until the cluster has feature level 8: ipv4_address/)
})

test('ip_range keeps addresses free for later stacks, and is a warning where it cannot apply', async t => {
  const { client, deploy, untilVip } = await bench(t)
  const stack = (network: string, subnet: string, range: string) =>
    `services: {web: {command: [sleep, '9'], networks: [${network}]}}\n`
    + `networks: {${network}: {ipam: {config: [{subnet: ${subnet}, ip_range: ${range}}]}}}`
  t.regex((await deploy(stack('a', '10.10.0.0/24', '10.99.0.0/25'))).stderr,
    /ip_range.*only as a part of an IPv4 subnet/)
  await client.setFeatureLevel({ max: 8 })
  const held = await deploy(stack('b', '10.11.0.0/24', '10.11.0.128/25'))
  t.like([held, await client.network('s_b')], [{ code: 0 }, { ipRange: undefined }])
  t.regex(held.stderr, /ignored: ip_range needs feature level 9/)
  await client.setFeatureLevel({ max: null })
  t.regex((await deploy(stack('b', '10.11.0.0/24', '10.11.0.128/25'))).stderr,
    /ignored: ip_range; the existing network/)
  t.like(await deploy(stack('c', '10.12.0.0/24', '10.12.0.128/25')), { code: 0 })
  await untilVip('s_web', '10.12.0.128')
})
