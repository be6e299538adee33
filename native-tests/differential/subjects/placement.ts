// Where tasks run: constraints, preferences, limits, reservations and host-mode ports.
import { BOX } from '../images.ts'
import type { Side } from '../side.ts'

/** A global service shows every node that a constraint admits. */
async function constraints(side: Side): Promise<void> {
  const cases = {
    'node.role==worker': '1 node2, 1 node3',
    'node.labels.zone==a': '1 node1, 1 node2',
    'node.labels.disk!=ssd': '1 node1, 1 node2',
    'node.hostname==NODE2': '1 node2',
    'node.id==$(docker node inspect -f {{.ID}} node3)': '1 node3',
    'node.platform.os==linux --constraint node.role!=worker': '1 node1',
  }
  for (const [constraint, nodes] of Object.entries(cases)) {
    await side.sh(`create -d --name chosen --mode global --constraint ${constraint} ${BOX}`)
    await side.becomes(constraint.replace(/\$.*/, 'ID'), () => side.placement('chosen'), nodes)
    await side.remove('chosen')
  }
  for (const constraint of ['node.ip==192.168.56.12', 'engine.labels.a!=b']) {
    await side.exits(constraint, `create -d --name chosen --replicas 0 --constraint ${constraint} ${BOX}
      docker service rm chosen`)
  }
}

async function limits(side: Side): Promise<void> {
  await side.sh(`create -d --name limited --replicas 4 --replicas-max-per-node 1 ${BOX}
    create -d --name huge --reserve-memory 4000g ${BOX}
    create -d --name labelled --constraint node.labels.late==yes ${BOX}`)
  await side.becomes('limit per node', () => side.states('limited'), '1 pending, 3 running')
  await side.prints('replicas with a limit', 'docker service ls -f name=limited --format {{.Replicas}}')
  await side.becomes('reservation that no node has', () => side.states('huge'), '1 pending')
  await side.becomes('constraint that no node meets', () => side.states('labelled'), '1 pending')
  await side.prints('reason of a pending task',
    'docker service ps labelled --no-trunc --format {{.Error}} | cut -c2-17')
  await side.sh('docker node update --label-add late=yes node2')
  await side.becomes('a node gets the label', () => side.placement('labelled'), '1 node2')
  await side.sh('docker node update --label-rm late node2')
  await side.becomes('a node loses the label', () => side.states('labelled'), '1 pending')
  await side.sh('update --constraint-rm node.labels.late==yes --constraint-add node.hostname==node3 labelled')
  await side.keeps('constraint that the node does not meet', 'labelled',
    'update --constraint-rm node.hostname==node3 --constraint-add node.hostname==node1 labelled')
  side.check('node after that change', await side.placement('labelled'))
  await side.remove('limited', 'huge', 'labelled')
}

async function spreading(side: Side): Promise<void> {
  await side.sh(`create --name zoned --replicas 4 --placement-pref spread=node.labels.zone ${BOX}`)
  side.check('spread over zones', await side.placement('zoned'))
  await side.remove('zoned')
  await side.sh(`create -d --name port --replicas 4 -p mode=host,published=8083,target=80 ${BOX}`)
  await side.becomes('more replicas than nodes with a host-mode port', () => side.states('port'),
    /^(1 pending, 3|4) running$/)
  await side.becomes('request to a host-mode port',
    async () => (await side.lab.run('client', 'curl', '-sm', '5', 'node2:8083')).stdout, 'page')
  await side.remove('port')
}

export async function scenario(side: Side): Promise<void> {
  await side.sh(`docker node update --label-add zone=a node1; docker node update --label-add zone=a node2
    docker node update --label-add zone=b --label-add disk=ssd node3`)
  await Promise.all([constraints(side), limits(side), spreading(side)])
  await side.sh(`docker node update --label-rm zone node1; docker node update --label-rm zone node2
    docker node update --label-rm zone --label-rm disk node3`)
}
