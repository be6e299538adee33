// Stack files: deployed, changed and removed, with plain commands.
// job: services 4
import { useLab } from '../harness/lab.ts'
import { tapmeshInSync, untilConverged, untilLed, untilRunning, untilSteered } from '../harness/services.ts'
import { curl } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['curl', 'getent', 'pgrep'] } })
const SHOP = `
services:
  web:
    command: tapmesh whoami --port 80
    ports: ["8080:80"]
    networks: [front, back]
    deploy: {replicas: 2, update_config: {monitor: 100ms}}
  db:
    command: ["sh", "-c", "grep -q quick /etc/tapmesh-mode && test -r /run/secrets/password && exec sleep 1000"]
    networks: {back: {aliases: [database]}}
    configs: [{source: mode, target: /etc/tapmesh-mode}]
    secrets: [password]
    volumes: ["data:/var/lib/misc"]
    deploy: {update_config: {monitor: 100ms}}
networks: {front: , back: {internal: true}}
volumes: {data: }
configs: {mode: {file: mode.conf, template_driver: golang}}
secrets: {password: {file: password.txt}}
`
const write = (text: string) => lab.sh('node1', `mkdir -p /etc/shop && cd /etc/shop && printf 'quick\\n' >mode.conf
  printf 'hidden word' >password.txt; cat >stack.yml <<'YAML'\n${text}\nYAML`)
const deploy = (...words: string[]) => lab.run('node1', 'tapmesh', 'stack', 'deploy', ...words, '-c', '/etc/shop/stack.yml', 'shop')

async function objectNames(): Promise<string> {
  const client = lab.client('node1')
  const lists = await Promise.all([client.services(), client.networks(), client.configs(), client.secrets()])
  return lists.flat().map(({ name }) => name).join('\n')
}

lab.test('a stack of two services with networks, a volume, a config and a secret', async t => {
  for (const node of lab.nodes) await lab.out(node, 'mkdir', '-p', '/var/lib/misc')
  await write(SHOP)
  const { code, stderr, stdout } = await deploy('--detach=false')
  t.equal(code, 0, stderr)
  t.match(stdout, /Creating network shop_front[^]*Creating service shop_db/)
  await untilConverged(lab, 'shop_db', 1)
  const [task] = await untilConverged(lab, 'shop_web', 2)
  await untilLed(lab, 'shop_web', 2)
  await untilSteered(lab, 'node2', 8080)
  t.match(await curl(lab, 'client', 'http://192.168.56.12:8080/'), /Hostname: /)
  const place = { node: task!.node!.name, task: task!.container! }
  t.match(await lab.tapmesh(place.node, 'exec', place.task, 'getent', 'hosts', 'db'), /^10\./, 'by its short name')
  t.match(await lab.tapmesh(place.node, 'exec', place.task, 'getent', 'hosts', 'database'), /^10\./)
  t.match(await tapmeshInSync(lab, 'node2', 'stack', 'ls'), /^shop +2$/m)
})

lab.test('a redeploy changes only what differs', async t => {
  const versions = async (): Promise<Record<string, number>> => Object.fromEntries(
    (await lab.client('node1').services()).map(({ name, version }) => [name, version]))
  const before = await versions()
  t.match(await deploy(), { code: 0, stderr: '' })
  t.same(await versions(), before)
  await write(SHOP.replace('replicas: 2', 'replicas: 3').replace('internal: true', 'internal: true, labels: {a: b}'))
  t.match(await deploy('--detach=false'), { code: 0 })
  t.same(await versions(), { ...before, shop_web: before['shop_web']! + 1 })
  await untilRunning(lab, 'node1', 'shop_web', 3)
})

lab.test('a refused redeploy changes and prunes nothing, and names each service with its line', async t => {
  const state = async () => [await objectNames(), (await lab.client('node1').services()).map(({ version }) => version)]
  const before = await state()
  await write(`services:
  web: {command: sleep 1000}
  os: {command: sleep 1000, deploy: {placement: {constraints: [node.platform.cpu==fast]}}}
  long: {command: sleep 1000, environment: {A: &long ${'x'.repeat(90_000)}, B: *long, C: *long}}
  template: {command: sleep 1000, environment: {A: '{{if eq .Task.Slot "1"}}x'}}`)
  const { code, stderr, stdout } = await deploy('--prune')
  t.same([code, stdout], [1, ''])
  t.match(stderr, /stack\.yml:3: services\.os: invalid constraint .*stack\.yml:4: services\.long: /)
  t.match(stderr, /stack\.yml:5: services\.template: environment variable A: invalid template: missing /)
  t.same(await state(), before)
})

lab.test('changed config and secret files are rolled out, and replicas stay if the file has none', async t => {
  await write(SHOP.replace('replicas: 2, ', '').replace('db:', 'db.main:').replace('deploy: {update_config',
    'stop_grace_period: 2h\n'
    + '    deploy: {placement: {constraints: [node.role==Manager, engine.labels.a!=b]}, update_config'))
  t.match(await deploy('--prune', '--detach=false'), { code: 0 })
  await lab.sh('node1', 'cd /etc/shop; echo other >password.txt; '
    + `echo 'quicker {{if eq .Task.Slot "1"}}{{len (secret "password")}}{{end}}' >mode.conf`)
  const { code, stderr, stdout } = await deploy('--detach=false')
  t.equal(code, 0, stderr)
  t.match(stdout, /Creating secret shop_password\.v2\nCreating config shop_mode\.v2\n/)
  const [task] = await untilConverged(lab, 'shop_db-main', 1)
  const inTask = (...words: string[]) => lab.tapmesh(task!.node!.name, 'exec', task!.container!, ...words)
  t.match(await inTask('cat', '/etc/tapmesh-mode', '/run/secrets/password'), /^quicker 6\nother/)
  await until('the name with a dot resolves', async () =>
    (await inTask('sh', '-c', 'getent hosts db.main; true')).startsWith('10.'))
  t.equal((await lab.client('node1').service('shop_web')).spec.replicas, 3)
})

lab.test('a stack that cannot be deployed completely leaves nothing', async t => {
  await write(`services:
  first: {command: sleep 1000}
  second: {command: sleep 1000, ports: ["8080:80"]}`)
  const { code, stderr } = await lab.run('node1', 'tapmesh', 'stack', 'deploy', '-c', '/etc/shop/stack.yml', 'other')
  t.equal(code, 1)
  t.match(stderr, /port 8080\/tcp is already published by service "shop_web"/)
  t.notMatch(await objectNames(), /other_/)
})

lab.test('removing a stack removes all that it created, except its volumes', async t => {
  t.match(await lab.run('node1', 'tapmesh', 'stack', 'rm', 'shop'), { code: 0, stderr: '' })
  t.notMatch(await objectNames(), /shop_/)
  const volumes = await Promise.all(lab.nodes.map(node => lab.client(node).volumes()))
  t.ok(volumes.flat().some(({ name }) => name === 'shop_data'), 'its volume is there')
})
