// The lifecycle of containers with the real docker CLI. The node is in no cluster until the last tests.
import { join } from 'node:path'
import { Lab, ROOT, useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { THIRD_RELEASE, useRelease } from '../harness/release.ts'
import { until } from '../harness/wait.ts'
import { loadBox } from './box.ts'

const lab = useLab({ nodes: 1,
  needs: { dockerClients: true, tools: ['podman', 'crun', 'curl', 'nft', 'python3', 'iptables-nft', 'git'],
    files: ['/bin/busybox'], commit: THIRD_RELEASE } })
const old = new Lab({ nodes: 1, tree: useRelease(lab.lacks === false, 1, THIRD_RELEASE) })
const NODE = 'node1'
const ADDRESS = '192.168.56.11'
const DOCKER = ['env', 'DOCKER_HOST=unix:///run/tapmesh/docker.sock', 'DOCKER_CONFIG=/run/docker-config',
  process.env['DOCKER_CLI'] ?? DOCKER_CLIENTS.docker]

const docker = (...words: string[]) => lab.run(NODE, ...DOCKER, ...words)
const sh = async (script: string) => (await lab.sh(NODE, `docker() { ${DOCKER.join(' ')} "$@"; }; ${script}`)).trim()
const inspect = (name: string, format: string) => sh(`docker inspect -f '${format}' ${name}`)
const reaches = (name: string, format: string, wanted: string) =>
  until(`${format} of ${name} to be ${wanted}`, async () => await inspect(name, format) === wanted)
const page = async (host: string, address: string) => (await lab.run(host, 'curl', '-s', '-m', '20', address)).stdout

lab.test('run passes on both streams, stdin and the exit code, and --rm leaves nothing', async t => {
  await loadBox(lab, NODE, 'box:1', { Cmd: ['sh', '/run.sh'], ExposedPorts: { '80/tcp': {} } },
    'echo run >>/www/index.html; exec httpd -f -v -h /www')
  t.same(await docker('run', '--rm', '-v', '/data', 'box:1', 'sh', '-c', 'echo out; echo err >&2; exit 3'),
    { code: 3, stdout: 'out\n', stderr: 'err\n' })
  t.equal(await sh('head -c 3000000 /dev/zero | docker run --rm -i box:1 cat | wc -c'), '3000000')
  t.equal(await sh('docker run --rm --log-opt max-size=100k box:1 seq 200000 | (sleep 2; wc -l)'), '200000')
  t.equal(await sh('docker run --rm --log-driver none --network none box:1 sh -c "cat; ip route; echo end"'), 'end')
  t.equal((await docker('run', '--rm', 'box:1', 'no-such-program')).code, 127)
  t.equal(await sh('docker ps -aq; docker volume ls -q; ip netns; ls /var/lib/tapmesh/tasks'), '')
})

lab.test("run -it has a terminal that follows the client's", async t => {
  const steps = [['see', '# '], ['type', 'stty size\n'], ['see', '30 100'], ['resize', 40, 120],
    ['type', 'until [ "$(stty size)" = "40 120" ]; do sleep 0.1; done; exit 5\n'], ['end']]
  t.match(JSON.parse(await lab.out(NODE, 'python3', join(ROOT, 'native-tests/harness/at-terminal.py'), '30', '100',
    JSON.stringify(steps), ...DOCKER, 'run', '-it', '--rm', 'box:1', 'sh')), { exitCode: 5 })
})

lab.test('each start finds the files and the log of the last', async t => {
  await sh(`docker create --name again -v /data -v /var/run/docker.sock:/docker.sock box:1 \
    sh -c 'printf a >>/file; printf b >>/data/file; echo $(cat /file /data/file)'`)
  t.equal(await sh('docker start -a again; docker start -a again'), 'ab\naabb')
  t.equal(await sh('docker logs again'), 'ab\naabb')
})

lab.test('published ports are reachable from other hosts, the node and other containers', async t => {
  await sh(`docker run -d --name web --restart unless-stopped --stop-timeout 0 -p 8080:80 -p 127.0.0.1:8081:80 \
    --health-cmd 'wget -qO- 127.0.0.1' --health-interval 1s box:1`)
  await reaches('web', '{{.State.Health.Status}}', 'healthy')
  t.equal(await page('client', `${ADDRESS}:8080`), 'run\n')
  t.ok(await until("the container logs the client's address",
    async () => /192\.168\.56\.1\b/.test(await sh('docker logs web 2>&1'))))
  for (const address of [`${ADDRESS}:8080`, 'localhost:8080', '127.0.0.1:8081',
    await inspect('web', '{{.NetworkSettings.Networks.bridge.IPAddress}}')]) t.equal(await page(NODE, address), 'run\n')
  t.equal(await page('client', `${ADDRESS}:8081`), '')
  t.match(await docker('run', '--rm', '-p', '8080:80', 'box:1'), { code: 125, stderr: /port is already allocated/ })
  const port = await sh('docker run -d -P --name all box:1 >/dev/null; docker port all 80 | cut -d: -f2')
  await until('the ephemeral port', async () => await page('client', `${ADDRESS}:${port}`) === 'run\n')
  for (const name of ['all', 'web']) t.equal(await sh(`docker exec ${name} wget -qO- ${ADDRESS}:8080`), 'run')
})

lab.test('a container that starts in an internal network publishes its ports when it gets egress', async t => {
  await sh(`docker network create --internal inner; docker network create outer
    docker run -d --name late --network inner --stop-timeout 0 -p 8089:80 box:1`)
  t.equal(await page('client', `${ADDRESS}:8089`), '')
  await sh('docker network connect outer late')
  await until('the port', async () => await page('client', `${ADDRESS}:8089`) === 'run\n')
  await sh('docker rm -f late; docker network rm inner outer')
})

lab.test('a client that is bound to an interface reaches a port, and its MSS fits its route', async t => {
  for (const [device, address] of [['eth1', `${ADDRESS}:8080`], ['lo', '127.0.0.1:8081']]) {
    t.equal(await lab.out(NODE, 'curl', '-sS', '-m', '20', '--interface', `if!${device}`, address), 'run\n', device)
  }
  await sh('ip route add 192.168.56.1 dev eth1 mtu 1300')
  const mss = await lab.out('client', 'python3', '-c', 'from socket import *; '
    + `print(create_connection(("${ADDRESS}", 8080)).getsockopt(IPPROTO_TCP, TCP_MAXSEG))`)
  t.equal(Number(mss), 1300 - 40 - 12, 'without the headers and the timestamp option')
  await sh('ip route del 192.168.56.1 dev eth1')
})

lab.test("a bridge network's MTU is not limited by the tunnel", async t => {
  const mtus = (mtu: number) => sh(`docker network create -o com.docker.network.driver.mtu=${mtu} sized >/dev/null
    docker run --rm --network sized box:1 cat /sys/class/net/eth0/mtu
    docker network rm sized >/dev/null`)
  t.equal(await mtus(1300), '1300')
  t.equal(await mtus(1480), '1480')
  t.match(await docker('network', 'create', '-o', 'com.docker.network.bridge.enable_icc=false', 'docker_gwbridge'),
    { code: 1, stderr: /set egress\.mtu or egress\.subnet/ })
})

lab.test('doctor prints a working fix for a firewall that drops a published port', async t => {
  const findings = async () =>
    (await lab.client(NODE).doctor()).checks.filter(({ name }) => name === 'firewall').flatMap(one => one.findings)
  const table = (name: string, rules: string) =>
    `nft 'table inet ${name} { chain forward { type filter hook forward priority 0; policy drop; ${rules} }; }'`
  // As firewalld does, the last one accepts whatever DNAT has translated.
  await sh(`iptables-nft -P FORWARD DROP; ${table('strict', '')}; ${table('lenient', 'ct status dnat accept;')}`)
  t.equal((await lab.run('client', 'curl', '-s', '-m', '1', `${ADDRESS}:8080`)).code, 28)
  const found = await until('the findings', async () => {
    const all = await findings()
    return all.some(({ text }) => text.includes('lenient')) && all
  })
  t.equal(found.filter(({ text }) => text.includes('80/tcp of containers')).length, 2)
  for (const { mend } of found) await sh(mend)
  t.equal(await page('client', `${ADDRESS}:8080`), 'run\n')
  await until('doctor finds nothing', async () => (await findings()).length === 0)
  await sh('iptables-nft -P FORWARD ACCEPT; nft delete table inet strict; nft delete table inet lenient')
})

lab.test('a UDP client that keeps its port reaches each run', async t => {
  const send = () =>
    lab.out('client', 'python3', '-c', 'from socket import *; s = socket(AF_INET, SOCK_DGRAM); '
      + `s.bind(("", 4000)); s.sendto(b"x", ("${ADDRESS}", 5000))`)
  await sh('docker create --name udp -p 5000:53/udp box:1')
  for (let runs = 0; runs < 2; runs++) {
    await send()
    await sh('docker restart -t 0 udp')
    await send()
    t.equal(await sh(`docker exec udp awk '/^Udp: [0-9]/ { print $3 }' /proc/net/snmp`), '1', 'NoPorts')
  }
})

lab.test("a container with ports cannot reach the node's loopback servers", async t => {
  lab.start(NODE, 'busybox', 'httpd', '-f', '-p', '127.0.0.1:9099', '-h', '/run/box/www')
  await until('the server', async () => await page(NODE, '127.0.0.1:9099') !== '')
  const { hostname, wayOut } = await lab.client(NODE).task('udp')
  await lab.sh(`${NODE}/${hostname}`, `ip address flush dev lo; echo 1 >/proc/sys/net/ipv4/conf/eth0/route_localnet
    ip route add 127.0.0.1 via ${wayOut!.gateway}`)
  t.equal((await lab.run(`${NODE}/${hostname}`, 'curl', '-s', '-m', '1', '127.0.0.1:9099')).code, 28)
  t.match(await sh('nft list table ip tapmesh'), /daddr 127\.0\.0\.0\/8 counter packets [1-9]/)
})

lab.test('a paused container does not run, also after a restart of the daemon', async t => {
  await sh('docker pause web all')
  await lab.daemon(NODE, 'restart')
  t.equal((await lab.run('client', 'curl', '-s', '-m', '1', `${ADDRESS}:8080`)).code, 28)
  t.equal(await inspect('web', '{{.State.Status}}'), 'paused')
  await sh('docker unpause web; docker rm -f all')
  t.equal(await page('client', `${ADDRESS}:8080`), 'run\n')
})

lab.test('ports work without a daemon, and the next one restarts what has exited', async t => {
  await sh('docker rename web site')
  const pid = await inspect('site', '{{.State.Pid}}')
  await lab.daemon(NODE, 'kill')
  t.equal(await page('client', `${ADDRESS}:8080`), 'run\n')
  await sh(`kill -9 -- -${pid}`)
  await lab.daemon(NODE, 'start')
  await until('the second run', async () => await page('client', `${ADDRESS}:8080`) === 'run\nrun\n')
  await reaches('site', '{{.RestartCount}} {{.State.Status}}', '1 running')
})

lab.test('a container keeps its files if the daemon is killed during its start', async t => {
  // The daemon blocks on the FIFO after it has recorded the start and created the namespace.
  const { directory, netns } = await lab.client(NODE).task('again')
  await sh(`rm ${directory}/fstab; mkfifo ${directory}/fstab`)
  const starting = docker('start', 'again')
  await until('the namespace', async () => (await sh('ip netns')).includes(netns))
  await lab.daemon(NODE, 'kill')
  await starting
  await sh(`rm ${directory}/fstab`)
  await lab.daemon(NODE, 'start')
  t.equal(await inspect('again', '{{.State.Status}} {{.State.ExitCode}}'), 'exited 128')
  t.equal(await sh('docker start -a again'), 'aaabbb')
})

lab.test('options that services lack take effect', async t => {
  await sh(`docker run -d --name own --volumes-from again:ro --shm-size 5m --security-opt no-new-privileges box:1`)
  t.match(await sh('docker exec own cat /data/file /proc/mounts'), /^bbb.* \/dev\/shm [^\n]*size=5120k/s)
  t.equal(await sh('docker exec own grep -h NoNewPrivs /proc/1/status /proc/self/status | cut -f2'), '1\n1')
  t.match(await docker('exec', 'own', 'touch', '/data/file'), { stderr: /Read-only/ })
})

lab.test('update limits a running container', async t => {
  const { cgroups } = await lab.client(NODE).task('site')
  for (const [limit, stored] of [['77', '77'], ['-1', 'max']]) {
    await sh(`docker update --pids-limit ${limit} site`)
    t.equal(await sh(`for group in ${cgroups.join(' ')}; do
      if [ -e $group/pids.max ] && grep -q . $group/cgroup.procs; then cat $group/pids.max; fi; done`), stored)
    t.equal(await sh("docker inspect -f '{{.HostConfig.PidsLimit}}' site"), limit)
  }
})

lab.test('release 77db80c0 refuses to start while there is a container or a bridge network', async t => {
  for (const script of ['docker stop -t 0 site udp own', 'docker container prune -f; docker network create near']) {
    await sh(`${script}; echo {} >/run/defaults.yaml`)
    await lab.daemon(NODE, 'stop')
    t.match(await old.run(NODE, 'tapmesh', 'daemon', '--config', '/run/defaults.yaml'),
      { code: 1, stderr: /state\.db has format 2/ })
    await lab.daemon(NODE, 'start')
  }
  await sh('docker network rm near')
  await lab.daemon(NODE, 'stop')
  await old.daemon(NODE, 'start')
  await lab.daemon(NODE, 'restart')
})

lab.test('a container reaches a service on an overlay network', async t => {
  await sh(`docker swarm init --advertise-addr ${ADDRESS}
    docker network create -d overlay --attachable wire
    docker service create -d --name api --no-resolve-image --network wire box:1
    docker service create -d --name alone --no-resolve-image box:1`)
  t.equal(await sh('docker run --rm --network wire box:1 sh -c "until wget -qO- api; do sleep 0.2; done"'), 'run')
  await until('the task without a network', async () => await sh('docker ps -q -f name=alone') !== '')
  t.match(await inspect('$(docker ps -q -f name=alone)', '{{.NetworkSettings.Networks.bridge.IPAddress}}'), /^172\./)
  t.notMatch(await sh('nft list ruleset; ss -ltun'), /:8080|dport 8080|container-ports/)
})

lab.test('default-deny and policies filter published ports, also after a restart of the container', async t => {
  await sh(`tapmesh network create --default-deny closed
    tapmesh policy create guarded --to label=tier=b --from cidr=203.0.113.0/24
    docker run -d --name a -l tier=a --network closed -p 8001:80 box:1
    docker run -d --name b -l tier=b -p 8002:80 box:1; docker restart -t 0 b`)
  for (const [name, port] of [['a', 8001], ['b', 8002]] as const) {
    for (const [host, address] of [['client', ADDRESS], [NODE, '127.0.0.1']] as const) {
      t.equal((await lab.run(host, 'curl', '-s', '-m', '1', `${address}:${port}`)).code, 28, `${host} to ${name}`)
    }
    await sh(`tapmesh policy create to-${name} --to label=tier=${name} --from cidr=192.168.56.1/32 --port 80/tcp`)
    t.match(await page('client', `${ADDRESS}:${port}`), /^run/)
  }
})
