// What the tasks of services see, and what Docker's clients see of them. The values are those of Docker Swarm 26.1.5.
// job: docker-clients
import { join } from 'node:path'
import { ROOT, useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'
import { BOX_ROOT, loadBox } from './box.ts'

const lab = useLab({ nodes: 1, peers: 'cluster',
  needs: { dockerClients: true, tools: ['podman', 'crun', 'python3'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const IMAGE = 'localhost/inside:1'
const DOCKER = ['env', 'DOCKER_HOST=unix:///run/tapmesh/docker.sock', 'DOCKER_CONFIG=/run/docker-config',
  DOCKER_CLIENTS.docker]
/** A container without capabilities, and a process of the host. */
const SERVICES = ['boxed', 'hosted']

const sh = async (script: string) =>
  (await lab.sh(NODE, `docker() { ${DOCKER.join(' ')} "$@"; }; set -e; ${script}`)).trim()
const containerOf = (service: string) =>
  until(`a task of ${service}`,
    async () =>
      (await lab.client(NODE).tasks()).find(({ name, phase }) => name.startsWith(`${service}.`) && phase === 'running')
        ?.id)
const inside = async (service: string, script: string) =>
  (await lab.out(NODE, ...DOCKER, 'exec', await containerOf(service), 'sh', '-c', script)).trim()

async function load(name: string, settings: object): Promise<void> {
  await lab.sh(NODE, `rm -rf ${BOX_ROOT}`)
  await loadBox(lab, NODE, name, settings)
}

lab.test('a task without a network resolves its own name, and root can write to /', async t => {
  await load('inside:1', {})
  const options = '-d --stop-signal KILL --secret src=key,mode=0644 --secret "src=key,target=sub/a b,mode=0755"'
  await sh(`printf '#!/bin/sh\necho hidden\n' | tapmesh secret create key -
    tapmesh service create ${options} --name boxed --cap-drop ALL ${IMAGE} sleep 1d
    tapmesh service create ${options} --name hosted -- sleep 1d`)
  for (const service of SERVICES) {
    const { wayOut } = await lab.client(NODE).task(await containerOf(service))
    t.equal(await inside(service, 'hostname -i'), wayOut!.address, service)
  }
  t.equal(await inside('boxed', 'echo 1 >/app.pid && mkdir /made && stat -c "%a %u:%g" /'), '755 0:0')
})

for (const service of SERVICES) {
  lab.test(`/run/secrets of ${service} takes a bounded amount of files in memory, and its secrets stay`, async t => {
    t.equal(await inside(service, 'cd /run/secrets; tail -n 1 key >derived; cat derived; stat -fc %T derived'),
      'echo hidden\ntmpfs')
    for (const change of ['echo >>key', 'chmod 600 key', 'rm -f key', 'mv derived key', 'echo >>"sub/a b"']) {
      t.match(await inside(service, `cd /run/secrets; ! (${change}) 2>&1`), /Read-only|busy/, change)
    }
    t.equal(await inside(service, '"/run/secrets/sub/a b"'), 'hidden')
    t.equal(await inside(service, 'echo $(($(stat -fc "%b * %S" /run/secrets) >> 20)) $(stat -fc %c /run/secrets)'),
      '64 8192')
    const { directory } = await lab.client(NODE).task(await containerOf(service))
    t.equal(await sh(`find ${directory} /var/lib/tapmesh/images/layers /run/secrets -name derived`), '')
  })

  lab.test(`exec in ${service} exits with 127 for what is missing, and with 126 for what cannot run`, async t => {
    const id = await containerOf(service)
    const cases: [code: number, options: string[], ...command: string[]][] = [
      [127, [], 'no-such-program'], [127, [], '/no/such'], [127, ['-w', '/no/such'], 'true'], [126, [], '/bin'],
      [126, [], '/etc/hosts'], [255, [], 'sh', '-c', 'echo executable file not found >&2; exit 255'],
    ]
    for (const [code, options, ...command] of cases) {
      const words = ['exec', ...options, id, ...command]
      const results = [await lab.run(NODE, 'tapmesh', ...words), await lab.run(NODE, ...DOCKER, ...words)]
      for (const result of results) t.match(result, { code, stderr: /^[^\n]+\n$/ }, words.join(' '))
    }
    for (const [exitCode, program] of [[127, 'no-such-program'], [126, '/bin']] as const) {
      for (const client of [['tapmesh'], DOCKER]) {
        const seen = await lab.out(NODE, 'python3', join(ROOT, 'native-tests/harness/at-terminal.py'), '30', '100',
          '[["end"]]', ...client, 'exec', '-it', id, program)
        t.match(JSON.parse(seen), { exitCode, output: /\w/ }, `${client.at(-1)} exec -it ${program}`)
      }
    }
  })
}

lab.test('docker cp reads secrets, and writes nothing beside them', async t => {
  const id = await containerOf('boxed')
  t.equal(await sh(`docker cp ${id}:/run/secrets/key - | tar -xO | tail -n 1`), 'echo hidden')
  t.match(await sh(`! docker cp /etc/hostname ${id}:/run/secrets/ 2>&1`), 'read-only')
})

lab.test('/run/secrets is read-only in a read-only task', async t => {
  await sh('tapmesh network create --attachable inside')
  for (const command of [`${IMAGE} touch`, '-- touch']) {
    t.match(await sh(`! tapmesh run --rm --network inside --read-only --secret key ${command} /run/secrets/x 2>&1`),
      'Read-only file system')
  }
})

lab.test("a stack of the docker CLI can use the network bridge, keep stdin open and unset the image's variables", async t => {
  await load('inside:2', { Entrypoint: ['env'], Cmd: ['cat'], Env: ['GONE=1', 'KEPT=1'], Labels: { role: 'backup' },
    ExposedPorts: { '80/tcp': {} } })
  const stack = { version: '3.8', networks: { bridge: { external: true } }, services: { cat: {
    image: 'localhost/inside:2',
    networks: ['bridge'],
    stdin_open: true,
    environment: ['GONE'],
    stop_signal: 'KILL',
    healthcheck: { test: ['CMD', 'echo', 'fine'], interval: '1s' },
  } } }
  await sh(`echo '${JSON.stringify(stack)}' | docker stack deploy -d --resolve-image never -c - s`)
  const id = await containerOf('s_cat')
  t.equal(await inside('s_cat', 'echo ${GONE-absent} $KEPT $(ls /sys/class/net | grep eth)'), 'absent 1 eth0')
  const task = await until('its health', async () => {
    const [one] = JSON.parse(await sh('docker inspect $(docker service ps -q s_cat)'))
    return one.Status.State === 'running' && one
  })
  t.equal(await sh(`docker ps -f label=role=backup -f expose=80 --format '{{.Ports}} {{.Networks}}'`), '80/tcp bridge')
  const [{ Config, NetworkSettings, State }] = JSON.parse(await sh(`docker inspect ${id}`))
  t.has(Config, { Entrypoint: ['env'], Cmd: ['cat'], OpenStdin: true, Labels: { role: 'backup' } })
  t.match(State.Health.Log[0], { Start: /^20/, End: /^20/, ExitCode: 0, Output: 'fine\n' })
  t.has(task.Status.ContainerStatus, { ContainerID: id, PID: State.Pid })
  t.equal(await sh(`stat -Lc %i ${NetworkSettings.SandboxKey}`), await inside('s_cat', 'stat -Lc %i /proc/self/ns/net'))
  await sh(`docker service create -d --no-resolve-image --replicas 0 --network bridge ${IMAGE}`)
})
