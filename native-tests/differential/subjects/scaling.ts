// Which tasks a change of the number of replicas starts, keeps and stops.
import { BOX } from '../images.ts'
import type { Side } from '../side.ts'

const scaled = (side: Side, service: string, replicas: number) => async () => {
  await side.sh(`scale ${service} ${replicas} -d`)
  await side.reach(`${replicas} tasks`, () => side.states(service), replicas === 0 ? 'none' : `${replicas} running`)
}

async function upAndDown(side: Side): Promise<void> {
  await side.sh(`create --name pool --replicas 2 ${BOX}`)
  await side.keeps('scaling up', 'pool', scaled(side, 'pool', 4))
  side.check('spread after scaling up', await side.spread('pool'))
  side.check('slots after scaling up', (await side.running('pool')).map(task => task.Slot))
  await side.keeps('scaling down', 'pool', scaled(side, 'pool', 3))
  side.check('spread after scaling down', await side.spread('pool'))
  await side.keeps('scaling to 0', 'pool', scaled(side, 'pool', 0))
  await side.prints('replicas after scaling to 0', 'docker service ls -f name=pool --format {{.Replicas}}')
  await side.keeps('scaling from 0', 'pool', scaled(side, 'pool', 1))
  await side.remove('pool')
}

/** Slots 1 and 2 share a node, so removing the highest slots would leave both tasks there. */
async function unevenStart(side: Side): Promise<void> {
  await side.sh(`docker node update --availability pause node2; docker node update --availability pause node3
    create --name uneven --replicas 2 ${BOX}
    docker node update --availability active node2; docker node update --availability active node3
    scale uneven 4`)
  side.check('new tasks go to the empty nodes', await side.placement('uneven'))
  await side.keeps('scaling down from an uneven spread', 'uneven', scaled(side, 'uneven', 2))
  side.check('spread after it', await side.spread('uneven'))
  await side.remove('uneven')
}

/** Slot 1 of both services is pending, because its node is drained and the others have their one task. */
async function withPendingSlot(side: Side): Promise<void> {
  const options = '--replicas-max-per-node 1'
  await side.sh(`docker node update --availability pause node1; docker node update --availability pause node2
    create --name stateless ${options} ${BOX}
    create --name stateful ${options} --mount source=scaled,target=/data ${BOX}
    docker node update --availability active node1; docker node update --availability active node2
    scale stateless 3; scale stateful 3; docker node update --availability drain node3`)
  for (const service of ['stateless', 'stateful']) {
    await side.becomes(`${service} service after a drain`, () => side.states(service), '1 pending, 2 running')
  }
  await side.keeps('scaling down removes the pending task', 'stateless', scaled(side, 'stateless', 2))
  await side.keeps('the same with a volume', 'stateful', scaled(side, 'stateful', 1))
  await side.remove('stateless', 'stateful')
  await side.sh(`docker node update --availability active node3
    for node in node1 node2 node3; do on $node docker volume rm scaled; done`)
}

export async function scenario(side: Side): Promise<void> {
  await side.sh(`create -d --name everywhere --mode global --constraint node.hostname==none ${BOX}`)
  await side.exits('scaling a global service', 'docker service scale -d everywhere=2')
  await side.remove('everywhere')
  await upAndDown(side)
  await unevenStart(side)
  await withPendingSlot(side)
}
