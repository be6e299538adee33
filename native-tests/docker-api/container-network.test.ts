// `--network container:NAME` with the real docker CLI and Compose: what a guest can reach, and what each end leaves.
import { writeFileSync } from 'node:fs'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'
import { loadBox } from './box.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', timers: { reconcileSeconds: 1 },
  needs: { dockerClients: true, tools: ['podman', 'crun', 'curl', 'nft'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const IMAGE = 'localhost/box:1'

const sh = async (script: string) =>
  (await lab.sh(NODE, `export DOCKER_HOST=unix:///run/tapmesh/docker.sock DOCKER_CONFIG=/run/docker-config
    docker() { ${DOCKER_CLIENTS.docker} "$@"; }; compose() { ${DOCKER_CLIENTS.compose} -f /run/compose.yml "$@"; }
    ${script}`)).trim()
const inside = (name: string, script: string) => sh(`docker exec ${name} sh -c '${script}'`)
const devices = (name: string) => inside(name, 'echo $(ls /sys/class/net)')
const VIEW = 'hostname; cat /etc/hosts /etc/resolv.conf; readlink /proc/self/ns/net'

lab.test("a guest has its owner's addresses, names and ports, and its end leaves them", async t => {
  await loadBox(lab, NODE, IMAGE, { Cmd: ['sh', '/run.sh'], StopSignal: 'SIGKILL' },
    'hostname >/www/index.html; exec httpd -f -h /www')
  await lab.createNetwork('mynet', lab.nodes, { attachable: true })
  await sh(`docker run -d --name peer --hostname peer --network mynet ${IMAGE}
    docker run -d --name owner --hostname owner --network mynet -p 8080:80 --label role=owner ${IMAGE} sleep 9999
    docker run -d --name guest --network container:owner ${IMAGE}`)
  await inside('owner', 'echo options ndots:2 >>/etc/resolv.conf')
  const view = await inside('owner', VIEW)
  t.equal(await inside('guest', VIEW), view)
  t.equal(await sh(`docker run --rm --network container:guest ${IMAGE} sh -c '${VIEW}'`), view, 'a chain')
  t.equal((await lab.tapmesh(NODE, 'run', '--rm', '--network', 'container:owner', '--', 'sh', '-c', VIEW)).trim(), view)
  t.equal(await inside('guest', 'wget -qO- peer'), 'peer')
  t.equal(await inside('peer', 'wget -qO- owner'), 'owner')
  t.equal(await lab.out('client', 'curl', '-sS', '-m', '20', '192.168.56.11:8080'), 'owner\n')
  await sh('docker stop guest; docker start guest')
  t.equal(await inside('owner', 'wget -qO- peer'), 'peer')
})

lab.test("the owner's policy applies to its guest", async t => {
  const connects = async () => await inside('guest', 'nc -w 2 peer 80 </dev/null >/dev/null; echo $?') === '0'
  await until('the guest connects', connects)
  await lab.tapmesh(NODE, 'policy', 'create', 'closed', '--egress', '--from', 'label=role=owner', '--to',
    'cidr=203.0.113.0/24')
  await until('the guest is denied', async () => !await connects())
  await lab.tapmesh(NODE, 'policy', 'rm', 'closed')
  t.equal(await inside('guest', 'wget -qO- peer'), 'peer')
})

lab.test('the routes that a guest with NET_ADMIN sets outlast it, and all survive kill -9', async t => {
  await sh(`docker run --rm --network container:owner --cap-add NET_ADMIN ${IMAGE} ip route del default`)
  const before = await inside('guest', VIEW)
  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  t.equal(await inside('guest', 'wget -qO- peer'), 'peer')
  t.equal(await inside('guest', VIEW), before)
  t.notMatch(await inside('guest', 'ip route'), 'default')
})

lab.test('a guest loses every interface with its owner, even while no daemon runs', async t => {
  await sh('docker restart owner')
  t.equal(await devices('guest'), 'lo')
  t.match(await inside('owner', 'ip route'), 'default')
  await sh('docker restart guest')
  t.equal(await devices('guest'), 'eth0 eth1 lo')
  const { pid } = await lab.task(NODE, 'owner')
  await lab.daemon(NODE, 'kill')
  await lab.sh(NODE, `kill -KILL -- -${pid}`)
  await lab.daemon(NODE, 'start')
  await until('the interfaces are gone', async () => await devices('guest') === 'lo')
  await sh('docker rm owner')
  t.equal(await inside('guest', 'wget -qO- 127.0.0.1'), 'owner')
  t.match(await sh('docker restart guest 2>&1 || :'), 'No such container')
})

lab.test('a guest can join the task of a service', async t => {
  await lab.tapmesh(NODE, 'service', 'create', '-q', '--name', 'web', '--hostname', 'web', IMAGE)
  await until('it listens',
    async () => await inside('$(docker ps -qf name=web.1)', 'wget -qO- 127.0.0.1 || :') === 'web')
  t.equal(await sh(`docker run --rm --network container:$(docker ps -qf name=web.1) ${IMAGE} wget -qO- 127.0.0.1`),
    'web')
  t.equal(await lab.tapmesh(NODE, 'run', '--rm', '--network', 'container:web.1', '--', 'curl', '-sS', '127.0.0.1'),
    'web')
  await lab.tapmesh(NODE, 'service', 'rm', 'web')
})

lab.test('Compose runs an application in the network of another service', async t => {
  const project = (hostname: string) => `
name: private
services:
  vpn: {image: ${IMAGE}, hostname: ${hostname}, command: sleep 9999, ports: ['8081:80']}
  app: {image: ${IMAGE}, network_mode: 'service:vpn'}
`
  for (const hostname of ['first', 'second']) {
    writeFileSync(lab.path(NODE, '/run/compose.yml'), project(hostname))
    await sh('compose up -d')
    await until(`the application responds as ${hostname}`,
      async () => (await lab.run('client', 'curl', '-s', '-m', '2', '192.168.56.11:8081')).stdout === `${hostname}\n`)
  }
  const containers = await sh('compose ps -q')
  t.equal(await sh('compose up -d; compose ps -q'), containers)
  await sh('compose down; docker rm -f guest peer')
  await until('no namespace is left', async () => await sh('ip netns') === '')
})
