// A bridge container and a task with a port in host mode go from release 70b984c0 to this tree and back.
import { loadBox } from '../docker-api/box.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { LEVEL_8_RELEASE, useRelease } from '../harness/release.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, daemons: false,
  needs: { dockerClients: true, tools: ['podman', 'crun', 'git', 'python3', 'tar'], files: ['/bin/busybox'],
    commit: LEVEL_8_RELEASE } })
const old = new Lab({ nodes: 1, tree: useRelease(lab.lacks === false, 1, LEVEL_8_RELEASE) })
const [CLIENT, NODE] = ['192.168.56.1', '192.168.56.11']
const ECHO = 'nc -ll -p 80 -e cat'
/** Prints a line for each round trip, and exits if the connection breaks. */
const TALK = `import socket, sys, time
s = socket.create_connection((sys.argv[1], int(sys.argv[2])))
while s.sendall(b'x' * 5000) or len(s.recv(5000, socket.MSG_WAITALL)) == 5000: print(flush=True); time.sleep(0.05)`

const sh = async (script: string): Promise<string> =>
  (await lab.sh('node1', `docker() { DOCKER_HOST=unix:///run/tapmesh/docker.sock DOCKER_CONFIG=/run/docker-config \
    ${DOCKER_CLIENTS.docker} "$@"; }; set -e; ${script}`)).trim()
const interfaces = (): Promise<string> =>
  sh('echo $(for name in a b $(docker ps -qf name=edge); do docker exec $name ip -o link | grep -c eth[0-9]; done)')

/** Opens a connection on every path. @returns a function that waits until each has made further round trips */
async function talk(): Promise<() => Promise<void>> {
  const b = `node1/${(await sh('docker inspect -f {{.Id}} b')).slice(0, 12)}`
  const a = await sh('docker inspect -f {{.NetworkSettings.Networks.app.IPAddress}} a')
  const paths = [[b, CLIENT, '80'], [b, a, '80'], [b, NODE, '8080'], ['client', NODE, '8080'], ['client', NODE, '8081']]
  for (const [where, ...to] of paths) {
    await until(`${to} listens`,
      async () => (await lab.run(where, 'busybox', 'nc', '-w', '1', ...to, '-e', 'true')).code === 0)
  }
  const talkers = paths.map(([where, ...to]) => lab.start(where, 'python3', '-c', TALK, ...to))
  const goOn = async (): Promise<void> => {
    for (const [n, talker] of talkers.entries()) {
      const { length } = talker.stdout
      await until(`round trips of ${paths[n]}`, () => talker.stdout.length > length + 20)
    }
  }
  await goOn()
  return goOn
}

lab.test('an upgrade breaks no connection, and a container gets one interface when it next starts', async t => {
  await old.daemon('node1', 'start')
  await loadBox(lab, 'node1', 'localhost/box:1', { Cmd: ECHO.split(' '), StopSignal: 'SIGKILL' })
  lab.start('client', 'sh', '-c', `exec busybox ${ECHO} >/dev/null 2>&1`) // its children would keep the pipes open
  await sh(`docker network create app; docker swarm init --advertise-addr ${NODE}
    docker run -d --name a --network app -p 8080:80 localhost/box:1; docker run -d --name b --network app localhost/box:1
    tapmesh service create -q --name edge -p mode=host,published=8081,target=80 --image localhost/box:1`)
  const goOn = await talk()
  await lab.daemon('node1', 'planned-restart')
  await goOn()
  t.equal(await interfaces(), '2 2 2')
  await sh('docker run -d --name c --network app -p 8082:80 localhost/box:1')
  await goOn()
  await sh('docker rm -f c; docker restart a; tapmesh service update -q --force edge')
  t.equal(await interfaces(), '1 2 1')
  await talk()
})

lab.test('connections of the new layout survive restarts of the daemon', async t => {
  await sh('docker restart b')
  const goOn = await talk()
  for (const action of ['planned-restart', 'crash-restart'] as const) {
    await lab.daemon('node1', action)
    await goOn()
  }
  t.equal(await interfaces(), '1 1 1')
})

lab.test('doctor names what to restart before a downgrade, and the release then takes everything back', async t => {
  await sh('tapmesh cluster feature-level --max 8')
  t.match((await lab.run('node1', 'tapmesh', 'doctor')).stdout, /earlier releases cannot adopt a, b, edge\.1/)
  await sh('docker restart a b; tapmesh service update -q --force edge')
  const goOn = await talk()
  await old.daemon('node1', 'planned-restart')
  await goOn()
  t.equal(await interfaces(), '2 2 2')
})
