// The `stack` commands.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { clusterLab, emptyLab, stubLab } from '../cli.test-kit.ts'
import { planStack } from './file/plan.ts'
import { parseStack, readStack } from './file/read.ts'

const FILE = `
services:
  web:
    image: site:\${TAG:-1}
    ports: ["8080:80"]
    environment: {MODE: quick}
    networks: {front: {aliases: [www]}}
    configs: [{source: conf, target: /etc/site.conf}]
    volumes: ["files:/srv", "./here:/here:ro"]
    privileged: true
    deploy: {replicas: 2, placement: {constraints: [node.role == worker]}, resources: {limits: {cpus: "0.5", memory: 64M}}}
  db: {image: db}
networks: {front: {internal: true}}
volumes: {files: }
configs: {conf: {file: site.conf}}
`

test('a stack is created, changed, listed and removed', async t => {
  const { client, folder, requests, run } = await clusterLab(t)
  const path = join(folder, 'stack.yml')
  writeFileSync(path, FILE)
  writeFileSync(join(folder, 'site.conf'), 'listen 80;')
  const made = await run('stack', 'deploy', '-c', path, 'shop')
  t.is(made.code, 0, made.stderr)
  t.deepEqual(made.stdout.trimEnd().split('\n'), ['Creating network shop_front', 'Creating network shop_default',
    'Creating config shop_conf', 'Creating service shop_web', 'Creating service shop_db'])
  t.regex(made.stderr, /^tapmesh: ignored: privileged of web: .+\n$/)
  const body = requests('createService')[0]![0]
  t.like(body, {
    name: 'shop_web', image: 'site:1', replicas: 2, env: ['MODE=quick'], constraints: ['node.role == worker'],
    labels: { 'com.docker.stack.namespace': 'shop', 'com.docker.stack.image': 'site:1' },
    networks: [{ network: 'shop_front', aliases: ['web', 'www'] }], ports: [{ published: 8080, target: 80 }],
    configs: [{ name: 'shop_conf', target: '/etc/site.conf' }],
    resources: { limitMemoryOctets: 64 << 20, limitNanoCpus: 5e8 },
    mounts: [{ type: 'volume', source: 'shop_files', target: '/srv' },
      { type: 'bind', source: join(folder, 'here'), target: '/here', readOnly: true }],
  })
  const rows = async (...words: string[]): Promise<string[]> => (await run(...words)).stdout.trimEnd().split('\n')
  t.regex((await rows('stack', 'ls'))[1]!, /^shop +2$/)
  t.is((await rows('stack', 'services', 'shop')).length, 3)

  const { id } = await client.service('shop_web')
  writeFileSync(path, FILE.replace('db: {image: db}', 'cache: {image: cache}'))
  t.deepEqual(await rows('stack', 'deploy', '--prune', '-c', path, 'shop'), ['Removing service shop_db',
    `Updating service shop_web (id: ${id})`, 'Creating service shop_cache'])
  t.deepEqual(await rows('stack', 'rm', 'shop'), ['Removing service shop_cache', 'Removing service shop_web',
    'Removing config shop_conf', 'Removing network shop_front', 'Removing network shop_default'])
  t.like(await run('stack', 'rm', 'shop'), { code: 1, stderr: 'tapmesh: nothing found in stack: shop\n' })
})

test('an invalid stack is refused before anything is created', async t => {
  const { client, folder, run } = await clusterLab(t)
  const path = join(folder, 'stack.yml')
  for (const [text, why] of [
    ['services: {web: {image: a, networks: [b]}}',
      /stack\.yml:1: services\.web\.networks: undefined network "b"/],
    ['services: {web: {image: a}}\nnetworks: {default: {external: true, name: outer}}',
      /:2: networks\.default: network "outer" is declared as external, but could not be found; create it first/],
    ['services: {web: {image: a, networks: [none]}}\nnetworks: {none: {external: true}}',
      /:2: networks\.none: tapmesh has no none network; use a network with /],
    ['services: {web: {image: a, volumes: ["d:/d"]}}\nvolumes: {d: {driver: nfs}}', /volumes\.d\.driver: volume driver "nfs"/],
    ['services: {web: {image: a, volumes: ["d:/d"]}}\nvolumes: {d: {driver_opts: {type: nfs}}}',
      /volumes\.d\.driver_opts\.device: is required/],
    ['services: {web: {deploy: {replicas: 1}}}', /services\.web: no image specified/],
    ['services: {web: {build: .}}', /services\.web: no image specified, and tapmesh does not build images/],
    ['services: {}', /the stack has no services/],
  ] as const) {
    writeFileSync(path, text)
    const { code, stderr } = await run('stack', 'deploy', '-c', path, 'shop')
    t.not(code, 0)
    t.regex(stderr, why)
  }
  t.deepEqual([...await client.services(), ...await client.networks()].filter(({ name }) => name.includes('shop')), [])
})

test('a service that does not belong to the stack is left alone', async t => {
  const { folder, run } = await clusterLab(t)
  const path = join(folder, 'stack.yml')
  writeFileSync(path, 'services: {web: {image: a}}')
  await run('service', 'create', '-d', '--name', 'shop_web', '--image', 'b')
  const { code, stderr, stdout } = await run('stack', 'deploy', '-c', path, 'shop')
  t.deepEqual([code, stdout], [1, ''])
  t.regex(stderr, /service "shop_web" already exists and is not part of stack "shop"/)
})

test('config expands YAML anchors', async t => {
  const { folder, run } = await stubLab(t, {})
  const path = join(folder, 'stack.yml')
  writeFileSync(path, 'x-logs: &logs {driver: local}\nservices: {web: {image: site, logging: *logs}}\n')
  t.like(await run('stack', 'config', '-c', path), { code: 0,
    stdout: 'services:\n  web:\n    image: site\n    logging:\n      driver: local\nversion: "3.13"\nx-logs:\n  driver: local\n' })
})

test('config prints a file that has the same effect in another directory and environment', async t => {
  const { folder, run } = await stubLab(t, {})
  const path = join(folder, 'stack.yml')
  writeFileSync(join(folder, 'app.env'), 'HASH=$2a$10\n')
  writeFileSync(join(folder, 'key'), 'a')
  writeFileSync(path, `
services:
  web:
    image: site
    env_file: app.env
    environment: [YES=no, "N=1e3", "PRICE=$$5", "LINES=a\\n\\n"]
    ports: ["published=8080,target=80,source=preserve", {target: 81, source: preserve}, "[::]:82:82", "90-91:90"]
    volumes: [./html:/html:ro, data:/data]
    tmpfs: /run:size=1m,mode=700
    secrets: [{source: key, mode: 0440}, old]
    stop_grace_period: 1.5h
    deploy: {resources: {limits: {memory: 1p}}, update_config: {max_failure_ratio: 0.0000001}}
volumes: {data: {external: true}}
secrets: {key: {file: key}, old: {external: {name: real}}}
x-tapmesh-policy: {web: {targets: service=web, ingress: [{from: any, ports: 80}], egress: }}
x-note: "$$x\\n\\n"
`)
  const { stdout } = await run('stack', 'config', '-c', path)
  t.regex(stdout, /"YES": "no"/)
  const printed = parseStack([{ path, bytes: Buffer.from(stdout) }], '/elsewhere', { x: 'other' })
  const [before, after] = [readStack([path], {}), printed].map(({ stack }) => planStack('s', { stack, locate: () => '' }))
  const sorted = (plan: typeof before) => (plan!.services[0]!.body.env!.sort(), { ...plan, external: new Set(plan!.external) })
  t.deepEqual(sorted(after), sorted(before))
  t.like(printed, { warnings: [], stack: { 'x-note': '$x\n\n' } })
})

test('the errors of a file are in line order, each with the prefix', async t => {
  const { folder, run } = await emptyLab(t)
  const lines = ['services:', '  a:', '    nonsense: 1', '    image: x', ...Array(7).fill(''), '    deploy: {replicas: many}']
  writeFileSync(`${folder}/stack.yml`, lines.join('\n'))
  const { code, stderr } = await run('stack', 'deploy', '-c', `${folder}/stack.yml`, 'shop')
  t.is(code, 2)
  t.regex(stderr, /^tapmesh: \S+:3: .*\ntapmesh: \S+:12: .*\n$/)
})
