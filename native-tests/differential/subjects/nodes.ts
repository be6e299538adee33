// The life of a node: its description, availability, role, failure and return, leaving, removal and joining again.
import { BOX } from '../images.ts'
import type { Side } from '../side.ts'

const LIST = 'docker node ls --format "{{.Hostname}} {{.Status}} {{.Availability}} {{.ManagerStatus}}" | sort'
const INFO = 'docker info --format "{{.Swarm.LocalNodeState}} {{.Swarm.ControlAvailable}}"'
const EVERY_NODE = '1 node1, 1 node2, 1 node3'

const stateOf = async (side: Side, node: string) => (await side.get(`nodes/${node}`)).Status.State

async function description(side: Side): Promise<void> {
  await side.prints('node ls', LIST)
  await side.prints('info on a manager', `${INFO}; docker info --format '{{.Swarm.Nodes}} {{.Swarm.Managers}}'`)
  await side.prints('info on a worker', `on node2 ${INFO}`)
  await side.prints('nodes by role', 'docker node ls -f role=worker --format {{.Hostname}} | sort')
  await side.prints('self', 'docker node inspect -f {{.Description.Hostname}} self')
  await side.sh('docker node update --label-add rack=7 node2')
  const { Description, Spec, Status } = await side.get('nodes/node2')
  side.check('specification', Spec)
  side.check('address and platform', [Status.Addr, Description.Platform, Description.Resources.NanoCPUs])
  await side.prints('nodes by label', 'docker node ls -f node.label=rack=7 --format {{.Hostname}}')
  await side.exits('nodes on a worker', 'on node2 docker node ls')
  await side.exits('second init', 'docker swarm init --advertise-addr 192.168.56.11')
  await side.exits('demotion of the last manager', 'docker node demote node1')
  await side.exits('the last manager leaves', 'docker swarm leave')
  await side.exits('removal of a node that is up', 'docker node rm node2')
  await side.exits('limit of the task history', 'docker swarm update --task-history-limit 4')
}

async function availability(side: Side): Promise<void> {
  await side.sh(`docker node update --availability pause node1; docker node update --availability pause node2
    create --name app ${BOX}; create --name db --mount source=rows,target=/data ${BOX}
    docker node update --availability active node2; create -d --name agent --mode global ${BOX}`)
  side.check('paused nodes get no tasks', await side.placement('app'))
  await side.reach('the agents', () => side.placement('agent'), '1 node2, 1 node3')
  await side.sh('docker node update --availability active node1')
  await side.becomes('an activated node gets its global task', () => side.placement('agent'), EVERY_NODE)
  await side.keeps('a paused node keeps its tasks', 'agent',
    'docker node update --availability pause node1; update app')
  await side.prints('node ps', 'docker node ps node3 -f desired-state=running --format {{.Name}} | sort')

  await side.sh('docker node update --availability drain node3')
  await side.becomes('a drain moves a task', () => side.placement('app'), '1 node2')
  await side.becomes('a drain stops the global task', () => side.placement('agent'), '1 node1, 1 node2')
  await side.reach('the drain', async () => (await side.get<any[]>('containers/json', 'node3')).length, '0')
  await side.sh('update app')
  await side.becomes('a drain and a task with a volume', () => side.states('db'), /^1 (running|pending)$/)
  await side.prints('availability in node ls', LIST)
  await side.sh('docker node update --availability active node3')
  await side.becomes('the global task returns', () => side.placement('agent'), EVERY_NODE)
  side.check('other tasks do not return', await side.placement('app'))
  await side.remove('db')
}

/** node1 is paused, and app runs on node2. */
async function failure(side: Side): Promise<void> {
  await side.lab.setCable('node2', false)
  await side.becomes('a node that is cut off', () => stateOf(side, 'node2'), 'down')
  await side.becomes('its task is replaced', () => side.placement('app'), '1 node3')
  await side.prints('it keeps its containers', 'on node2 docker ps -q | wc -l')
  await side.lab.setCable('node2', true)
  await side.becomes('it returns', () => stateOf(side, 'node2'), 'ready')
  await side.becomes('it stops the replaced task', () => side.sh('on node2 task app | wc -l'), '0')
  await side.becomes('it has its global task', () => side.placement('agent'), EVERY_NODE)
  await side.becomes('one replica runs', () => side.states('app'), '1 running')
  await side.sh('docker node update --availability active node1')
}

async function roles(side: Side): Promise<void> {
  await side.sh('docker node promote node2')
  await side.becomes('a promoted node lists services',
    async () => (await side.run('on node2 docker service ls --format {{.Name}}')).stdout, 'agent; app')
  await side.prints('managers in node ls', 'docker node ls -f role=manager --format {{.ManagerStatus}} | sort')
  await side.exits('a manager leaves', 'on node2 docker swarm leave')
  await side.sh('docker node demote node2')
  await side.becomes('a demoted node', async () => (await side.run(`on node2 ${INFO}`)).stdout, 'active false')
}

async function membership(side: Side): Promise<void> {
  const joinCommand = () => side.sh("docker swarm join-token worker | grep -o 'docker swarm join --token.*'")
  const [oldJoin, { ID }] = [await joinCommand(), await side.get('nodes/node3')]
  await side.exits('a member joins again', `on node3 ${oldJoin}`)
  await side.prints('a worker leaves', `on node3 docker swarm leave; on node3 ${INFO}`)
  await side.becomes('its containers stop', () => side.sh('on node3 docker ps -q | wc -l'), '0')
  await side.becomes('it is listed as down', () => side.sh(`${LIST} | grep node3 || true`), /Down|^$/)
  await side.becomes('its task moves', async () => /^1 node[12]$/.test(await side.placement('app')), 'true')
  await side.exits('it leaves again', 'on node3 docker swarm leave')
  await side.exits('it is removed', `docker node rm ${ID}`)
  await side.prints('nodes after the removal', LIST)
  await side.sh('docker swarm join-token --rotate worker')
  await side.exits('join with a rotated token', `on node3 ${oldJoin}`)
  await side.prints('join with the new token', `on node3 ${await joinCommand()}`)
  await side.becomes('the new node gets the global task', () => side.placement('agent'), EVERY_NODE)
  side.check('it has a new ID', (await side.get('nodes/node3')).ID !== ID)
  await side.sh('docker node rm --force node3')
  await side.becomes('global tasks after a forced removal',
    () => side.sh('docker service ls -f name=agent --format {{.Replicas}}'), '2/2')
}

export async function scenario(side: Side): Promise<void> {
  for (const step of [description, availability, failure, roles, membership]) await step(side)
}
