// The host network through the CLI and stack files. native-tests/tasks/host-network.test.ts runs real tasks on it.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { clusterLab } from './cli.test-kit.ts'

test('a task on the host network has no namespace, address or egress, and joins no other network', async t => {
  const { client, run } = await clusterLab(t)
  t.like(await run('run', '-d', '--name', 'h', '--network', 'host', '--', 'sleep', '9'), { code: 0 })
  t.like(await client.task('h'), { state: 'running', hostNetwork: true, netns: '', endpoints: [], wayOut: null })
  t.is((await run('ps', '--filter', 'network=host', '--format', '{{.Names}} {{.Netns}}')).stdout, 'h host\n')
  for (const [words, code, why] of [
    ['run -d --network host --network mynet -- sleep 9', 2, /cannot be combined with other networks/],
    ['run -d --network host,ip=10.0.1.9 -- sleep 9', 2, /uses its node's addresses/],
    ['run -d --network host --sysctl net.ipv4.ip_forward=1 -- sleep 9', 2, /would change the node/],
    ['run -d --network host --promiscuous -- sleep 9', 2, /only to overlay networks/],
    ['run -d --network host', 2, /requires a command or an image/],
    ['network connect mynet h', 1, /"h" is on the host network/],
    ['network connect host h', 1, /the host network is predefined/],
    ['network rm host', 1, /the host network is predefined/],
    ['trace --from h', 1, /"h" is on the host network/],
    ['ping --from h 192.0.2.1', 1, /"h" is on the host network/],
    ['dns why example.com --task h', 1, /"h" is on the host network/],
  ] as const) {
    const result = await run(...words.split(' '))
    t.is(result.code, code, words)
    t.regex(result.stderr, why)
  }
  t.like(await run('rm', '-f', 'h'), { code: 0 })
})

test('a service on the host network declares ports but forwards none', async t => {
  const { client, run } = await clusterLab(t)
  const create = (words: string) =>
    run('service', 'create', '-d', '--name', 's', '--network', 'host', ...words.split(' '), '--', 'sleep', '9')
  for (const [words, why] of [
    ['-p 80:80', /routing mesh cannot reach/], ['-p host,81:80', /port 81 cannot be forwarded/],
    ['-p host,127.0.0.1:80:80', /cannot be restricted to 127/], ['--network mynet', /cannot be combined/],
    ['--network name=host,alias=a', /cannot have aliases/], ['--sysctl net.core.somaxconn=9', /would change the node/],
  ] as const) t.regex((await create(words)).stderr, why)
  t.regex((await create('-p mode=host,target=80 --update-order start-first')).stderr, /use stop-first/)
  t.like((await client.service('s')).spec,
    { task: { hostNetwork: true, networks: [] }, ports: [{ mode: 'host', published: 80, target: 80 }] })
  t.regex((await run('service', 'inspect', '--pretty', 's')).stdout, /^Networks: host $/m)

  const update = (words: string) => run('service', 'update', '-d', ...words.split(' '), 's')
  t.regex((await update('--network-add mynet')).stderr, /cannot be combined/)
  t.like(await update('--network-rm host --network-add mynet'), { code: 0 })
  const { task } = (await client.service('s')).spec
  t.deepEqual([task.hostNetwork, task.networks.length], [undefined, 2])
  t.regex((await update('--network-rm host')).stderr, /not attached to network "host"/)
  t.like(await update('--network-rm mynet --network-add host'), { code: 0 })
  t.like((await client.service('s')).spec.task, { hostNetwork: true, networks: [] })
})

test('a stack file names the host network in any of its spellings', async t => {
  const { client, folder, run } = await clusterLab(t)
  const path = join(folder, 'stack.yml')
  const deploy = (networks: string, definition: string) => {
    writeFileSync(path, `services: {a: {image: x, networks: ${networks}}}\nnetworks: {${definition}}`)
    return run('stack', 'deploy', '-c', path, 's')
  }
  for (const [networks, definition] of [['[host]', 'host: {external: true}'], ['[n]', 'n: {external: {name: host}}'],
    ['[n]', 'n: {external: true, name: host}'], ['[n]', 'n: {name: host}'], ['[]', 'default: {name: host}']]) {
    t.like(await deploy(networks!, definition!), { code: 0 }, definition)
    t.like(await client.service('s_a'), { version: 1, spec: { task: { hostNetwork: true, networks: [] } } })
  }
  t.regex((await deploy('{n: {aliases: [b]}}', 'n: {name: host}')).stderr, /ignored: aliases/)
  t.regex((await deploy('[n, m]', 'n: {name: host}, m: {}')).stderr, /services\.a: the host network cannot be combined/)
  t.regex((await deploy('[n]', 'n: {name: host, internal: true}')).stderr, /"host" is reserved/)
  t.regex((await deploy('[n]', 'n: {driver: host}')).stderr, /"name: host" for the host network/)
})
