// The memory of a packaged manager before and after it has been used: each feature loads code, which stays.
import { setTimeout as pause } from 'node:timers/promises'
import { Lab } from '../../native-tests/harness/lab.ts'
import { memoryOf, prepare, processesOf, startTasks, WARM_UP_MS } from './footprint.ts'
import type { Figures, Measurement } from './measurement.ts'

const DEPLOYMENTS = 20
/** Until the daemon has compacted its heap again. */
const REST_MS = 60_000

const STACK = `
services:
  web:
    image: traefik/whoami
    networks: [back]
    secrets: [token]
    volumes: [data:/data]
    ports: ['8080:80']
    deploy: { replicas: 3, update_config: { parallelism: 0, monitor: 1s } }
networks:
  back: { attachable: true, driver_opts: { encrypted: '' } }
secrets:
  token: { file: ./token }
volumes:
  data:
`
const DEPLOYMENT = `set -e
  cd /run/used
  tapmesh stack deploy --detach=false -c stack.yml used
  tapmesh service update --quiet --force used_web
  curl -sS --fail --retry 10 --retry-all-errors http://192.168.56.11:8080/
  docker run --detach --init --name guest --network used_back busybox sleep 600
  docker exec guest wget -qO- http://web/
  docker cp token guest:/token
  docker stats --no-stream
  docker service logs used_web
  tapmesh trace --what-if 'tcp guest > used_web:80'
  tapmesh flows --wait 1s
  tapmesh doctor || true
  tapmesh backup - >/dev/null
  docker rm --force guest
  docker stack rm --detach=false used`

async function run(tree: string, scaled: (size: number) => number): Promise<Figures> {
  const lab = new Lab({ nodes: 3, peers: 'cluster', timers: false, tree: await prepare(tree), bare: false })
  const sample = (): ReturnType<typeof memoryOf> => memoryOf(processesOf(lab, 'node1'))
  try {
    await lab.up()
    await startTasks(lab)
    await pause(WARM_UP_MS)
    const unused = sample()
    await lab.sh('node1', `mkdir /run/used; cd /run/used; echo secret >token; cat >stack.yml <<'END'${STACK}END`)
    let highest = 0
    for (let n = 0; n < scaled(DEPLOYMENTS); n += 1) {
      await lab.sh('node1', DEPLOYMENT)
      highest = Math.max(highest, sample().anonymous)
    }
    await pause(REST_MS)
    const used = sample()
    return {
      unusedMegabytes: unused.anonymous,
      highestMegabytes: highest,
      usedMegabytes: used.anonymous,
      fileMegabytes: used.file,
    }
  } finally {
    await lab.down()
  }
}

export const usedMemory: Measurement = {
  name: 'used-memory',
  about: `private memory of a packaged manager before, during and after ${DEPLOYMENTS} deployments of a stack`,
  run,
  targets: () => [],
}
