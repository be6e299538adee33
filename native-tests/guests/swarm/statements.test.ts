// Swarm behaves as swarm-differences.md, guarantees.md and the course's text state. Starting a container takes long
// under emulation, so the subtests share one service, and each continues from the previous one.
import t from 'tap'
import { lacking } from '../../harness/needs.ts'
import { Swarm } from './swarm.ts'

const swarm = new Swarm()
const manager = (script: string) => swarm.sh('swarm1', script)

const CREATE = 'docker service create --detach --quiet --no-resolve-image'
const UPDATE = 'docker service update --detach --quiet'
const API = 'curl --silent --unix-socket /run/docker.sock'
/** The nodes on which the tasks of db should run, with their states. */
const TASKS = `docker service ps db --filter desired-state=running --format '{{.Node}} {{.CurrentState}}' \
  | cut -d ' ' -f 1,2 | sort | xargs`
/** The node's first container of db. */
const DB = '$(docker ps --quiet --latest --filter name=db --filter status=running)'
const STATE = 'docker node inspect -f {{.Status.State}}'
/** Longer than the restart delay of db, the heartbeats of nodes and the election timeout of Raft. */
const OBSERVE = 'sleep 25'

t.test('a real Swarm', { skip: lacking({ tools: ['curl'] }) }, async t => {
  t.teardown(() => swarm.down())
  await swarm.up()

  await t.test('commands', async t => {
    t.match(await manager('docker swarm init --help'), /--data-path-port[^]*--listen-addr[^]*0\.0\.0\.0:2377/)
    t.match(await swarm.run('swarm1', `${CREATE} --device /dev/null localhost/whoami`),
      { stderr: /unknown flag: --device/ })
    t.match(await manager('docker ps'), /^CONTAINER ID +IMAGE /)
  })

  await t.test('the network modes of one host', async t => {
    const namespace = 'readlink /proc/self/ns/net'
    const inMode = (mode: string, command: string) =>
      manager(`docker run --rm --network ${mode} localhost/whoami ${command}`)
    await manager('docker run --detach --name first localhost/whoami sleep 1d')
    t.equal(await manager('ls /sys/class/net/docker0/brif | wc -l'), '1', 'the default is docker0')
    t.equal(await inMode('none', 'ls /sys/class/net'), 'lo')
    t.equal(await inMode('host', namespace), await manager(namespace))
    t.equal(await inMode('container:first', namespace), await manager(`docker exec first ${namespace}`))
    await manager('docker rm --force first')
  })

  await t.test('secrets', async t => {
    const first = await manager('echo text | docker secret create token -')
    t.same(Object.keys(JSON.parse(await manager(`${API} localhost/secrets/token`)).Spec), ['Name', 'Labels'],
      'are not exported')
    t.not(await manager('docker secret rm token >/dev/null; echo text | docker secret create token -'), first,
      'get a new ID')
  })

  await t.test('the address of a published port', async t => {
    t.match(await swarm.run('swarm1', `${CREATE} -p 127.0.0.1:8080:80 localhost/whoami`),
      { stderr: /hostip is not supported/ }, 'is refused by service create')
    await manager(`echo TAG=file >.env
      echo '{version: "3.8", services: {web: {image: "localhost/whoami:\${TAG:-latest}",
        ports: ["127.0.0.1:8080:80"], deploy: {placement: {constraints: [node.hostname==none]}}}}}' >stack.yml
      docker stack deploy --detach --resolve-image never -c stack.yml idle 2>&1`)
    const { Spec } = JSON.parse(await manager(`${API} localhost/services/idle_web`))
    t.same(Spec.EndpointSpec.Ports, [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' }],
      'is dropped from a stack file')
    t.equal(Spec.TaskTemplate.ContainerSpec.Image, 'localhost/whoami:latest', 'and .env is not read')
  })

  await t.test('updates', async t => {
    const inspect = async () => JSON.parse(await manager(`${API} localhost/services/idle_web`))
    await manager(`${UPDATE} --publish-add 8081:80 idle_web; docker service scale --detach idle_web=2
      docker service rollback --detach idle_web`)
    const { Spec, Version } = await inspect()
    t.same([Spec.Mode.Replicated.Replicas, Spec.EndpointSpec.Ports.length], [1, 2],
      'a rollback undoes the scale, and keeps the update')
    const update = `${API} -H Content-Type:application/json -d '${JSON.stringify(Spec)}' `
      + `'localhost/services/idle_web/update?version=${Version.Index}'`
    t.notMatch(await manager(update), /message/)
    t.match(await manager(update), /update out of sequence/, 'of two changes to one version, one fails')
    const unchanged = await inspect()
    t.same(unchanged.PreviousSpec, unchanged.Spec, 'an update that changes nothing overwrites PreviousSpec')
    await manager('docker service rm idle_web')
  })

  await t.test('networks', async t => {
    await manager(`docker network create -d overlay --opt encrypted secure
      docker network create -d overlay --attachable --opt com.docker.network.driver.mtu=1400 small`)
    t.equal(await manager('docker network inspect -f {{.Attachable}} secure'), 'false', 'are not attachable by default')
    t.notMatch(await swarm.sh('swarm2', 'docker network ls'), /secure|small/, 'are unknown to a worker without tasks')
    // cat exits when its stdin closes, and the client's own stdin stays open.
    await manager(`mkfifo input
      docker run -i --name probe --network small localhost/whoami cat <>input &>/dev/null & echo $! >client`)
    t.equal(await swarm.poll('swarm1', 'docker exec probe cat /sys/class/net/eth0/mtu', '1350'), '1350',
      'have 50 bytes less than the MTU option')
    t.equal(await manager('echo text | docker exec probe cat'), '', 'exec ignores stdin without -i')
    t.equal(await manager('kill -KILL $(<client); timeout 60 docker wait probe'), '0', 'a killed client closes stdin')
  })

  await t.test('a drain', async t => {
    const address = `docker inspect -f {{.NetworkSettings.Networks.secure.IPAddress}} \
      $(docker ps --quiet --filter label=com.docker.swarm.service.name=db)`
    await manager(`docker node update --availability pause swarm1; docker node update --availability pause swarm3
      ${CREATE} --name db --replicas 2 --network secure --mount source=data,target=/data --restart-delay 1s \
        --update-parallelism 1 --update-delay 1h --update-order start-first localhost/whoami sleep 1d`)
    const onSwarm2 = 'swarm2 Running swarm2 Running'
    t.equal(await swarm.poll('swarm1', TASKS, onSwarm2), onSwarm2)
    const before = (await swarm.sh('swarm2', address)).split('\n')
    const names = await swarm.sh('swarm2', `docker exec ${DB} sh -c 'touch /data/row; nslookup -type=a tasks.db'`)
    t.ok(before.length === 2 && before.every(ip => names.includes(ip)), 'tasks that do not listen are ready')
    await manager('docker node update --availability drain swarm2')
    t.equal(await swarm.poll('swarm2', 'docker ps --quiet | wc -l', '0'), '0',
      'stops all tasks, although no replacement can start')
    await manager('docker node update --availability active swarm3')
    const onSwarm3 = 'swarm3 Running swarm3 Running'
    t.equal(await swarm.poll('swarm1', TASKS, onSwarm3), onSwarm3)
    const after = (await swarm.sh('swarm3', address)).split('\n')
    t.equal(new Set([...before, ...after]).size, 4, 'replacements get new addresses')
    t.equal(await swarm.sh('swarm3', 'ls -A /var/lib/docker/volumes/data/_data'), '', 'and an empty volume')
  })

  await t.test('a node that is cut off', async t => {
    const running = 'docker ps --quiet --filter name=db | wc -l'
    await manager('docker node update --availability active swarm1')
    await swarm.sh('swarm2', `for protocol in tcp udp; do
      iptables -A INPUT -p $protocol -m multiport --ports 7946 -j DROP; done`)
    await swarm.sh('swarm3', 'ip link set dev eth1 down')
    const onSwarm1 = 'swarm1 Running swarm1 Running'
    t.equal(await swarm.poll('swarm1', TASKS, onSwarm1), onSwarm1, 'has its tasks replaced')
    t.equal(await swarm.sh('swarm3', running), '2', 'keeps them')
    t.equal(await swarm.sh('swarm3', `docker kill ${DB} >/dev/null; ${OBSERVE}; ${running}`), '1',
      'does not restart them')
    t.equal(await manager(`${STATE} swarm2`), 'ready', 'a node without gossip stays ready')
    await swarm.sh('swarm2', 'iptables -F INPUT; iptables -A OUTPUT -p tcp --dport 2377 -j DROP')
    await swarm.sh('swarm3', 'ip link set dev eth1 up')
    t.equal(await swarm.poll('swarm1', `${STATE} swarm2 swarm3 | xargs`, 'down ready'), 'down ready',
      'a node without heartbeats is down')
    await swarm.sh('swarm2', 'iptables -F INPUT; iptables -F OUTPUT')
    t.equal(await manager(`${OBSERVE}; ${TASKS}`), onSwarm1, 'a node that returns gets no tasks')
    await manager(`${UPDATE} --env-add NEW=1 db`)
    const spread = 'swarm1 Running swarm3 Running'
    t.equal(await swarm.poll('swarm1', TASKS, spread), spread, 'but at the next update')
    t.equal(await swarm.poll('swarm1', running, '1'), '1', 'which then stops the replaced task')
    t.match(await manager('ip xfrm state'), /dst 192\.168\.56\.13\s+proto esp/, 'an encrypted network uses IPsec')
  })

  await t.test('an underlay with a smaller MTU', async t => {
    const address = await swarm.sh('swarm3', `docker inspect -f {{.NetworkSettings.Networks.secure.IPAddress}} ${DB}`)
    const ping = (
      bytes: number,
    ) => `nsenter --net=$(docker inspect -f {{.NetworkSettings.SandboxKey}} ${DB}) ping -c 1 -W 2 -M do -s ${bytes} \
        ${address} || true`
    // PID 1 is in the namespace of the underlay's switch.
    const switchPort = 'nsenter --target 1 --net ip link set dev swarm3 mtu'
    t.match(await manager(`${switchPort} 1400; ${ping(100)}; ${ping(1390)}; ${switchPort} 1500`),
      /1 received[^]*0 received, 100%/, 'on the path, it drops large packets without an error')
    t.match(await manager(`ip link set dev eth1 mtu 1400; ${ping(1390)}; ip link set dev eth1 mtu 1500`), /Frag needed/,
      'on the node, it is reported to the task')
  })

  await t.test('a lost majority', async t => {
    await manager('docker node promote swarm2 swarm3')
    const managers = 'Leader Reachable Reachable'
    t.equal(await swarm.poll('swarm1', 'docker node ls --format {{.ManagerStatus}} | sort | xargs', managers), managers)
    await manager('echo text | docker secret create acknowledged -')
    for (const node of ['swarm2', 'swarm3']) await swarm.sh(node, 'ip link set dev eth1 down')
    t.equal(await manager(`${OBSERVE}; docker kill ${DB} >/dev/null; ${OBSERVE}; docker ps --quiet | wc -l`), '0',
      'tasks are not replaced')
    for (const command of ['docker service ls', 'echo text | docker secret create refused -']) {
      t.match(await swarm.run('swarm1', command), { code: 1, stderr: /does not have a leader|eadline ?[eE]xceeded/ },
        `${command} fails`)
    }
    await swarm.sh('swarm1', 'docker swarm init --force-new-cluster --advertise-addr 192.168.56.11')
    t.equal(await swarm.poll('swarm1', 'docker secret ls --format {{.Name}} | xargs', 'acknowledged token'),
      'acknowledged token', '--force-new-cluster recovers the state')
  })

  await t.test('a backup of a running manager', async t => {
    await manager(`docker service rm db
      cp -a /var/lib/docker/swarm backup
      echo text | docker secret create later -
      kill $(</run/docker.pid)
      while [[ -e /run/docker.pid ]]; do sleep 1; done
      rm -r /var/lib/docker/swarm
      mv backup /var/lib/docker/swarm
      start-engine`)
    t.equal(await swarm.poll('swarm1', 'docker secret ls --format {{.Name}} | xargs', 'acknowledged token'),
      'acknowledged token', 'can be restored, and later changes are lost')
  })
})
