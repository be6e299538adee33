// Starts each side of the comparison in a lab of its own, as a cluster of one manager and two workers.
import { Lab, type LabOptions } from '../harness/lab.ts'
import { LabSwarm, prepareEngine, SWARM_SOCKET } from '../harness/swarm.ts'
import { BOX, writeImages } from './images.ts'
import { Side } from './side.ts'

/** Work on a cluster. Each `Side` has its own results. */
type Work<T> = (newSide: () => Side) => Promise<T>

const HOSTS = { nodes: 3, ipv6: true } as const

/** Joins the workers with the command that the manager prints. */
async function formCluster(side: Side): Promise<void> {
  await side.sh(
    `for node in ${side.lab.nodes.join(' ')}; do on $node docker load -i ${await writeImages(side.lab)}; done
    docker swarm init --advertise-addr 192.168.56.11
    join=$(docker swarm join-token worker | grep -o 'swarm join --token.*')
    on node2 docker $join; on node3 docker $join`,
  )
  await side.reach('three nodes', () => side.sh('docker node ls --format {{.Status}}'), 'Ready; Ready; Ready')
}

async function inLab<T>(options: LabOptions, work: (lab: Lab) => Promise<T>): Promise<T> {
  const lab = new Lab(options)
  try {
    await lab.up()
    return await work(lab)
  } finally {
    await lab.down()
  }
}

export function onSwarm<T>(work: Work<T>): Promise<T> {
  return inLab({ ...HOSTS, daemons: false }, async lab => {
    const swarm = new LabSwarm(lab)
    await swarm.up(0)
    const engine = await prepareEngine()
    const side = new Side(lab, SWARM_SOCKET, engine)
    await formCluster(side)
    await side.sh(`docker run --detach --name confined ${BOX}`)
    const groups = swarm.containerGroups()
    await side.sh('docker rm --force confined')
    if (groups.processes === 0 || groups.outside.length > 0) {
      throw new Error(`the engine's containers are not inside the cgroups of this test: ${JSON.stringify(groups)}`)
    }
    return work(() => new Side(lab, SWARM_SOCKET, engine))
  })
}

export function onTapmesh<T>(work: Work<T>): Promise<T> {
  return inLab({ ...HOSTS, peers: 'none', timers: { failureDetectionMultiplier: 3 } }, async lab => {
    const engine = await prepareEngine()
    const newSide = () => new Side(lab, '/run/tapmesh/docker.sock', engine)
    await formCluster(newSide())
    return work(newSide)
  })
}
