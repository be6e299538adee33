// A task with data fails at its start during a rollback, as a client does before its database is up. Swarm chooses another
// node for its successor, and the rollback must return the slot to its data.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { useLab } from '../harness/lab.ts'
import { SWARM_NEEDS } from '../harness/swarm.ts'
import { until } from '../harness/wait.ts'
import { AgedSwarm } from './aged-swarm.ts'
import { IMAGES, NODES } from './history.ts'

const lab = useLab({ nodes: NODES.length, daemons: false,
  needs: { ...SWARM_NEEDS, tools: [...SWARM_NEEDS.tools!, 'busybox', 'crun', 'flock', 'podman'] } })
const aged = new AgedSwarm(lab)
const { evidence } = aged
t.teardown(() => evidence.close())

const create = (name: string, ...words: string[]): Promise<void> =>
  aged.docker('service', 'create', '--detach', '--no-resolve-image', '--name', name, '--restart-delay', '3s',
    '--env=TASK={{.Task.Name}}', '--env=NODE_ID={{.Node.ID}}', '--env=VERSION=1',
    `--mount=type=bind,source=${evidence.mounted},target=/evidence,ro`, '--mount=type=bind,source=/usr,target=/usr,ro',
    ...words, IMAGES[0]!, 'sh', '-c', `test ! -e /evidence/${name}-fails && exec sh /task.sh`)

lab.test('a slot that fails at its start in Swarm returns to its data', async t => {
  await aged.up()
  for (const node of NODES) evidence.addLock('files', node)
  await create('app', '--env=DATA=files', '--env=LOCK=--exclusive', '--mount=type=volume,source=files,target=/data')
  const { identity, node } = (await aged.settled()).get('app')!.slots[0]!.start!
  // Swarm prefers the node with the fewest tasks.
  await create('load', '--replicas=2', `--constraint=node.hostname==${node}`)
  await aged.settled()
  t.equal((await aged.tapmesh('node1', 'migrate', '--force', 'app')).code, 0)

  const fault = join(evidence.mounted, 'app-fails')
  writeFileSync(fault, '')
  const rollback = lab.start('node1', 'tapmesh', 'migrate', '--rollback', '--force', 'app')
  await until('the slot leaves its node', () => rollback.stdout.includes('Stopping app in Swarm, because a task'))
  rmSync(fault)
  t.equal(await rollback.exited(), 0, rollback.stderr)
  t.match((await aged.settled()).get('app')!.slots, [{ state: 'running', start: { identity, node } }])
  t.strictSame(evidence.events().filter(event => event.service === 'app' && event.identity !== identity), [],
    'no task has run on an empty volume')
})
