// The commands of a typical Swarm article run in a new lab without preparation, and real images replace the stand-ins.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { exec } from '../../src/base/exec.ts'
import { loadImage, makeRootfs, podmanWords, pushImage } from '../harness/images.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'

const cli = existsSync(join(ROOT, 'node_modules/.docker-cli/docker')) ? [] : ['docker']
const lab = useLab({ nodes: 3, peers: 'none', bare: false, needs: { tools: ['busybox', 'crun', 'podman', ...cli] } })

const sh = async (script: string, host = 'node1') => (await lab.sh(host, script)).trim()
const inUtil = (command: string) =>
  sh(`docker exec $(docker ps -q --filter label=com.docker.swarm.service.name=util) ${command}`)
const load = (image: string, ...variables: string[]) =>
  exec(['env', '-u', 'NODE_OPTIONS', ...variables, join(ROOT, 'scripts/lab'), 'load', '--name', lab.name, image],
    4 * DEADLINE_MS)

lab.test('init, join and an overlay network', async t => {
  t.match(await sh('docker info'), 'Swarm: inactive')
  t.match(await sh('docker swarm init --advertise-addr 192.168.56.11'), 'Swarm initialized')
  t.same((await sh(`docker network ls --format '{{.Name}} {{.Driver}} {{.Scope}}'`)).split('\n'),
    ['bridge bridge local', 'host host local', 'ingress overlay swarm', 'none null local',
      'tapmesh_gwbridge bridge local'])
  t.match(await sh('docker network inspect $(docker network ls -q)'), /"bridge"[^]*"host"[^]*10\.0\.0\.0\/24[^]*"none"/)
  const token = await sh('docker swarm join-token -q worker')
  for (const node of ['node2', 'node3']) await sh(`docker swarm join --token ${token} 192.168.56.11:2377`, node)
  await until('three nodes are ready', async () => (await sh('docker node ls')).match(/Ready/g)?.length === 3)
  t.match(await sh('docker network create -d overlay mynet; docker network ls'), /mynet +overlay +swarm/)
})

lab.test('services from busybox and whoami: names, VIP and routing mesh', async t => {
  await sh('docker service create --name util --network mynet --mode global busybox sleep 1000000000')
  const output = await sh(
    'docker service create --name web --network mynet -p 8080:80 --replicas 2 containous/whoami 2>&1',
  )
  t.match(output, /^(?:.*using a stand-in\n)?[0-9a-z]{25}\n[^]*converged/, 'at most one line precedes the ID')
  t.match(await sh('docker service ls'), /web +replicated +2\/2 +containous\/whoami:latest +\*:8080->80\/tcp/)
  t.equal((await inUtil('nslookup -type=a tasks.web')).match(/10\.0\.1\.\d+/g)?.length, 2)
  t.match(await inUtil('ping -c 1 web'), 'ttl=64')
  t.match(await inUtil('wget -qO- web'), /^RemoteAddr: 10\.0\.1\.\d+:\d+$/m)
  for (const node of lab.nodes) t.match(await sh(`curl -s ${node}:8080`, 'client'), /^RemoteAddr: 10\.0\.0\.[234]:/m)
  t.match(await sh('curl -si node1:8080/x', 'client'), /404[^]*load the real image/)
  t.match(await sh('docker network inspect ingress docker_gwbridge'), /"4096"[^]*172\.18\.0\.0\/16/)
  const plain = await sh('docker run -d busybox sleep 1000')
  const address = await sh(`docker inspect -f '{{.NetworkSettings.Networks.bridge.IPAddress}}' ${plain}`)
  t.equal(await sh(`docker network inspect -f '{{range .Containers}}{{.IPv4Address}}{{end}}' bridge`), `${address}/16`)
  await sh(`docker rm -f ${plain}`)
  await sh('docker service create --name whoami -p 8000:8000 -d jwilder/whoami; docker service scale whoami=3')
  t.equal(await sh(`for n in 1 2 3; do curl -s 127.0.0.1:8000; done | sort -u | grep -c "^I'm "`), '3')
  await sh('docker service rm util web whoami')
})

lab.test('a failed pull names the command that loads the image, which takes it from podman', async t => {
  t.match(await lab.run('node2', 'docker', 'run', 'redis:7'), { stderr: `scripts/lab load redis:7 --name ${lab.name}` })
  const store = t.testdir()
  const variable = `CONTAINERS_STORAGE_CONF=${store}/storage.conf`
  await sh(`echo 'storage = { driver = "vfs", graphroot = "${store}/root", runroot = "/run/${lab.name}" }' \\
    >${store}/storage.conf; docker tag busybox redis:7; docker save -o ${store}/redis.tar redis:7`)
  t.teardown(() => exec(['rm', '-rf', `/run/${lab.name}`]))
  t.match(await exec(['env', variable, 'podman', 'load', '-i', `${store}/redis.tar`], DEADLINE_MS), { code: 0 })
  t.match(await load('redis:7', variable), { code: 0, stdout: /^node3: Loaded image: .*redis:7$/m })
  t.equal(await sh('docker run --rm redis:7 echo loaded 2>&1', 'node2'), 'loaded')
  t.notMatch(await sh('docker service create -d --replicas 0 redis:7 2>&1'), 'scripts/lab load')
  t.match(await load('redis:7@sha256:0', variable), { code: 1, stderr: 'loses its digest' })
  t.match(await load('./none.tar'), { code: 1, stderr: 'none.tar: no such file' })
  t.match(await load(`${store}/storage.conf`), { code: 1, stderr: 'was not loaded on every node' })
})

lab.test('an archive from Docker replaces a stand-in for good', async t => {
  await makeRootfs(lab, 'node1', '/run/real')
  await loadImage(lab, 'node1', 'docker.io/containous/whoami:latest', '/run/real', { Cmd: ['echo', 'real'] })
  // Docker omits its registry from the names in an archive.
  await sh(`mkdir /run/saved; cd /run/saved; docker save containous/whoami | tar -x
    sed -i s,docker.io/,, manifest.json; tar -cf /run/real.tar *`)
  t.match(await load(lab.path('node1', '/run/real.tar')), { code: 0 })
  t.equal(await lab.out('node2', join(ROOT, 'scripts/lab.d/stand-ins')), '')
  for (const name of ['containous/whoami', 'docker.io/containous/whoami']) {
    t.equal(await sh(`docker image inspect -f '{{.Config.Cmd}}' ${name}`, 'node2'), '[echo real]')
  }
})

lab.test('once Docker Hub is reachable, short names lead to its images', async t => {
  await sh(`echo '{version: 0.1, storage: {inmemory: {}}, http: {addr: ":5000"}}' >/run/registry.yml`, 'client')
  lab.start('client', 'docker-registry', 'serve', '/run/registry.yml')
  await until('the registry responds', async () => (await lab.run('client', 'curl', 'registry:5000')).code === 0)
  await pushImage(lab, 'client', 'traefik/whoami', { word: 'real' })
  for (const name of ['library/busybox', 'library/app:1']) {
    await lab.out('client', ...podmanWords, 'push', 'registry:5000/traefik/whoami', `registry:5000/${name}`)
  }
  // As on Debian, there is no search registry.
  for (const node of lab.nodes) {
    await sh(`echo 'registry = [{ prefix = "docker.io", location = "registry:5000", insecure = true }]' \\
      >/etc/containers/registries.conf`, node)
  }
  t.equal(await sh('docker run --rm traefik/whoami cat /www/index.html'), 'Hostname: real')
  for (const name of ['traefik/whoami:latest', 'app:1']) {
    t.equal(await sh(`tapmesh run --rm --network host ${name} cat /www/index.html`, 'node2'), 'Hostname: real')
  }
  await sh('docker service create --name real -p 8081:80 --mode global busybox')
  t.equal(await sh('curl -s node3:8081', 'client'), 'Hostname: real')
}, { tools: ['docker-registry'] })
