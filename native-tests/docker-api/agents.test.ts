// What management agents expect beside the socket. Busybox takes the place of their images.
// job: docker-socket 3
import { existsSync, writeFileSync } from 'node:fs'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'
import { loadBox, useSocketLab } from './box.ts'

const lab = useSocketLab()
const NODE = 'node1'
const STACK = `
services:
  agent:
    image: localhost/agent:1
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
      - /var/lib/docker/volumes:/var/lib/docker/volumes
    stop_signal: SIGKILL
    deploy:
      mode: global
      placement:
        constraints: [node.platform.os == linux, node.hostname == ${NODE}]
`

const docker = (words: string) =>
  lab.sh(NODE, `DOCKER_HOST=unix:///run/tapmesh/docker.sock DOCKER_CONFIG=/run/none ${DOCKER_CLIENTS.docker} ${words}`)

lab.test("an agent finds its own ID, and the volumes at Docker's path", async t => {
  // On a machine with Docker, the lab's copy of /var/lib has its directory.
  if (existsSync(lab.path(NODE, '/var/lib/docker'))) {
    await lab.sh(NODE, 'mount -t tmpfs none /var/lib/docker')
    t.teardown(() => lab.sh(NODE, 'umount /var/lib/docker'))
  }
  await loadBox(lab, NODE, 'localhost/agent:1', { Cmd: ['sleep', '3600'] })
  writeFileSync(lab.path(NODE, '/run/agent.yml'), STACK)
  await docker('stack deploy -d --resolve-image never -c /run/agent.yml tools')
  const id = await until('the agent',
    async () => (await docker('ps -q --no-trunc -f name=tools_agent')).trim() || false)
  t.equal(/containers\/(\w{64})\//.exec(await docker(`exec ${id} cat /proc/self/mountinfo`))?.[1], id)
  await docker('volume create notes')
  const directory = (await docker('volume inspect -f {{.Mountpoint}} notes')).trim()
  writeFileSync(lab.path(NODE, `${directory}/first`), 'hello')
  t.equal(await docker(`exec ${id} cat /var/lib/docker/volumes/notes/_data/first`), 'hello')
  t.notOk(existsSync(lab.path(NODE, '/var/lib/docker/volumes')), 'nothing is created on the host')
})
