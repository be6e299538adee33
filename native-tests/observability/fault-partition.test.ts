// Injected partitions, as ping and the list of peers show them.
// job: node-failure 1
import { aliveFor, peersOf, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { A, B, B_ADDRESS, C_ADDRESS, setUpQuietTasks, withFault } from './fault-lab.ts'

/** A node that hears from no peer suspects itself first, and then takes several times longer. */
const DEAD_DEADLINE_MS = 240_000

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 2 },
  needs: { tools: ['ping', 'ip'] } })

lab.test('a cable between two nodes is pulled, and the third reaches both', async t => {
  await setUpQuietTasks(lab)
  const { lost } = await withFault(lab, '--partition --to node2', async () => {
    t.equal((await ping(lab, A, B_ADDRESS, '-c2', '-i0.1', '-W1')).received, 0)
    t.equal((await ping(lab, B, '10.0.1.11', '-c2', '-i0.1', '-W1')).received, 0)
    await untilReached(lab, 'node3/c', B_ADDRESS)
    await until('both doubt their tunnel', async () => {
      const [one, two] = await Promise.all(['node1', 'node2'].map(node => peersOf(lab, node)))
      return one!.find(({ name }) => name === 'node2')!.doubtful && two!.find(({ name }) => name === 'node1')!.doubtful
    })
  })
  t.ok(lost >= 4)
  await untilReached(lab, A, B_ADDRESS)
})

lab.test('a node that is cut off is dead for the others, serves its own user, and comes back', async t => {
  await lab.tapmesh('node3', 'fault', 'add', '--partition')
  await until('node1 sees node3 dead', async () =>
    (await peersOf(lab, 'node1')).find(({ name }) => name === 'node3')?.state === 'dead', DEAD_DEADLINE_MS)
  await until('node3 sees nobody', async () => await aliveFor(lab, 'node3') === 0, DEAD_DEADLINE_MS)
  t.match(await lab.tapmesh('node3', 'status'), /^Faults +1 injected; run `tapmesh fault ls`$/m)
  t.match(await lab.tapmesh('node3', 'fault', 'rm', '--all'), /^1$/m)
  await untilWhole(lab)
  await untilReached(lab, A, C_ADDRESS)
})
