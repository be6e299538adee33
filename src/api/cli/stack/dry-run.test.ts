import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { clusterLab } from '../cli.test-kit.ts'

async function bench(t: ExecutionContext) {
  const { client, folder, run } = await clusterLab(t)
  const write = (name: string, text: string): void => writeFileSync(join(folder, name), text)
  const deploy = async (text: string, ...words: string[]) => {
    write('s.yml', text)
    const result = await run('stack', 'deploy', ...words, '-c', join(folder, 's.yml'), 's')
    return { ...result, lines: result.stdout.replaceAll(`${folder}/`, '').trimEnd().split('\n') }
  }
  const state = async () => (await Promise.all([client.services(), client.networks(), client.configs()]))
    .flat().map(({ name, version }) => [name, version])
  await client.updateNode('self', { availability: 'drain' })
  return { client, deploy, run, state, write }
}

test('a dry run lists every problem with its line, from the file to the daemon', async t => {
  const { deploy, state, write } = await bench(t)
  write('rules', 'a\n{{ $value }}')
  const before = await state()
  const { code, lines, stderr } = await deploy(`services:
  a:
    image: x:\${TAPMESH_UNSET:?needed}
    imag: x
    ports: [many]
    privileged: true
    env_file: none.env
    volumes: [data:/data, undeclared:/b, /var/lib/docker:/docker, /var/run/docker.sock:/var/run/docker.sock]
    networks: [outer, local]
  b: {image: 'x:', hostname: '{{.Slot}}', deploy: {placement: {constraints: [node.color==red]}}, networks: [outer]}
  c: {image: x, cap_add: [FLY], dns: [nowhere]}
volumes: {data: {driver: rexray}}
networks:
  outer: {external: true}
  local: {driver: bridge}
configs: {rules: {file: rules, template_driver: golang}}`, '--dry-run')
  t.deepEqual(lines.map(line => line.split(' ').slice(0, 4).join(' ')), [
    'Refused: s.yml:3: required variable', 'Refused: s.yml:4: services.a.imag: unknown',
    'Refused: s.yml:5: services.a.ports.0: "many"', 'Refused: s.yml:7: services.a.env_file: no',
    'Refused: s.yml:8: services.a.volumes: undefined', 'Refused: s.yml:10: services.b: invalid',
    'Refused: s.yml:10: services.b.deploy.placement.constraints.0: invalid',
    'Refused: s.yml:10: services.b.hostname: hostname:',
    'Refused: s.yml:11: services.c.cap_add: unknown', 'Refused: s.yml:11: services.c.dns: must',
    'Refused: s.yml:12: volumes.data.driver: volume', 'Refused: s.yml:14: networks.outer: network',
    'Refused: s.yml:15: networks.local.driver: network', 'Refused: s.yml:16: configs.rules.file: config',
    'Warning: s.yml:2: services.a: mount', 'Warning: s.yml:6: services.a.privileged: ignored:',
    'Warning: s.yml:8: services.a.volumes: the',
    'Would create network s_local', 'Would create network s_default', 'Would create config s_rules',
    'Would create service s_a',
  ])
  t.deepEqual([code, stderr, await state()], [1, 'tapmesh: stack "s" would be refused: 14 problems\n', before])
  t.like(await deploy('services: [', '--dry-run'), { code: 1 })
})

test('a dry run lists the steps of a redeploy, and changes nothing', async t => {
  const { client, deploy, run, state, write } = await bench(t)
  const stack = (more: string, driver: string) => `services: {same: {image: x}, web: {image: x, configs: [site]}, ${more}}
configs: {site: {file: site, template_driver: "${driver}"}}`
  write('site', '{{.Task.Slot}}')
  await deploy(stack('gone: {image: x}', ''))
  const before = await state()
  t.like(await deploy(stack('new: {image: x}', 'golang'), '--dry-run', '--prune'), { code: 0, stderr: '', lines: [
    'Would create config s_site.v2', 'Would remove service s_gone',
    'Would keep service s_same, unless its image has a new digest', 'Would update service s_web',
    'Would create service s_new'] })
  t.deepEqual(await state(), before)
  await deploy(stack('', 'golang'))
  t.like(await client.config('s_site.v2'), { templateDriver: 'golang' })
  await client.createNetwork({ name: 'open', attachable: true })
  t.regex((await run('run', '-d', '--network', 'open', '--config', 's_site.v2', 'app:1')).stderr,
    /config "s_site\.v2" is a template, which is rendered only for the tasks of a service/)
})

test('a dry run refuses services and networks whose names differ from others only in case', async t => {
  const { client, deploy } = await bench(t)
  await client.createNetwork({ name: 'S_default' })
  const { lines } = await deploy('services:\n  web: {image: x}\n  WEB: {image: x}', '--dry-run')
  t.deepEqual(lines.flatMap(line => /^Refused: .*DNS cannot distinguish "(\w+)"/.exec(line)?.[1] ?? []).sort(),
    ['s_WEB', 's_default'])
})
