// Containers in every lasting phase go from release cd140290 to this tree and back.
import { Lab, useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { LEVEL_4_RELEASE, useRelease } from '../harness/release.ts'
import { until } from '../harness/wait.ts'
import { loadBox } from './box.ts'

const lab = useLab({ nodes: 1, daemons: false,
  needs: { dockerClients: true, tools: ['podman', 'crun', 'curl', 'git', 'tar'], files: ['/bin/busybox'],
    commit: LEVEL_4_RELEASE } })
const old = new Lab({ nodes: 1, tree: useRelease(lab.lacks === false, 1, LEVEL_4_RELEASE) })
const NODE = 'node1'
const DOCKER =
  `env DOCKER_HOST=unix:///run/tapmesh/docker.sock DOCKER_CONFIG=/run/docker-config ${DOCKER_CLIENTS.docker}`

const sh = async (script: string) => (await lab.sh(NODE, `docker() { ${DOCKER} "$@"; }; ${script}`)).trim()
const containers = () =>
  sh(`docker inspect -f '{{.Name}} {{.State.Status}} {{.State.Pid}} {{.State.ExitCode}} {{.RestartCount}}' \
  web frozen fresh done stopped`)
const page = () => lab.out('client', 'curl', '-s', '-m', '20', '192.168.56.11:8080')

lab.test('an upgrade keeps the status and the process of every container', async t => {
  await old.daemon(NODE, 'start')
  await loadBox(lab, NODE, 'box:1', { Cmd: ['sh', '/run.sh'] }, 'echo run >>/www/index.html; exec httpd -f -h /www')
  await sh(`docker network create app
    docker run -d --name web --network app --restart always --stop-timeout 0 -p 8080:80 box:1
    docker run -d --name frozen box:1; docker pause frozen
    docker create --name fresh --restart always box:1
    docker run --name done box:1 sh -c 'exit 3' || true
    docker run -d --name stopped --restart unless-stopped box:1; docker stop -t 0 stopped`)
  const before = await containers()
  await lab.daemon(NODE, 'planned-restart')
  t.equal(await containers(), before)
  t.equal(await page(), 'run\n')
  t.same((await lab.client(NODE).tasks()).map(({ phase }) => phase), ['running', 'paused', 'idle', 'exited', 'exited'])
})

lab.test('they change their phases, and the release takes them back', async t => {
  await sh('docker unpause frozen; docker start fresh; docker pause fresh')
  await sh('docker restart web')
  await until('the second run',
    async () =>
      (await lab.run('client', 'curl', '-s', '-m', '5', '192.168.56.11:8080')).stdout
        .startsWith('run\nrun\n'))
  await sh('docker stop web') // earlier releases cannot adopt its interface
  const before = await containers()
  t.match(before, /web exited.*\n.*frozen running.*\n.*fresh paused/)
  await old.daemon(NODE, 'planned-restart')
  t.equal(await containers(), before)
  await sh('docker start web')
  await until('the third run', async () => (await page().catch(() => '')).startsWith('run\n'.repeat(3)))
})
