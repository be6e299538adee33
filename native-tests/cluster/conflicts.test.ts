// With --on-partition continue, changes on a cut-off manager undo no revocation, removal or drain, and no secret in use.
import { cut, nodesOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { serviceOutput, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster' })
const on = (node: string, line: string): Promise<string> => lab.tapmesh(node, ...line.split(' '))
const createSecret = (node: string, name: string, text: string) =>
  lab.client(node).createSecret({ name, data: Buffer.from(text).toString('base64') })

lab.test('both sides of a partition change the same objects', async () => {
  await on('node1', 'cluster update --on-partition continue')
  for (const name of ['db', 'temporary']) await on('node1', `policy create ${name} --to label=db --from label=who`)
  await createSecret('node1', 'keep', 'KKK')
  await untilEqual(lab)
  await cut(lab, 'node3', true)
  await Promise.all([on('node1', 'policy update db --from label=who=admin'), on('node1', 'policy rm temporary'),
    on('node1', 'node update --availability drain node2'), createSecret('node1', 'pw', 'AAA')])
  await lab.client('node1').createService({ name: 'app', secrets: [{ name: 'pw' }, { name: 'keep' }],
    command: ['sh', '-c', 'echo "$ROUND $(cat /run/secrets/pw /run/secrets/keep)"; exec sleep 100000'] })
  await Promise.all([on('node3', 'policy update db --label-add owner=ops'),
    on('node3', 'policy update temporary --label-add owner=ops'),
    on('node3', 'node update --label-add owner=ops node2'),
    createSecret('node3', 'pw', 'BBB'), on('node3', 'secret rm keep')])
  await cut(lab, 'node3', false)
  await untilWhole(lab)
  await untilEqual(lab)
})

lab.test('the revocation, the removal and the drain stay', async t => {
  t.match(await lab.client('node3').policies(), { length: 1,
    0: { spec: { ingress: [{ peers: [{ labels: ['who=admin'] }] }] } } })
  t.equal((await nodesOf(lab, 'node3')).find(({ name }) => name === 'node2')!.availability, 'Drain')
})

lab.test('a new task reads the same secrets, even on the manager that replaced and removed them', async t => {
  await on('node1', 'service update -d --env-add ROUND=second --constraint-add node.hostname==node3 app')
  await untilRunning(lab, 'node1', 'app', 1)
  const line = await until('the new task has printed its secrets',
    async () => (await serviceOutput(lab, 'node1', 'app')).find(one => one.startsWith('second')))
  t.equal(line, 'second AAAKKK')
})

lab.test('the doctor and the log report every loss', async t => {
  const { stdout } = await lab.run('node2', 'tapmesh', 'doctor')
  for (const object of ['policy db', 'policy temporary', 'node node2', 'secret pw']) {
    t.match(stdout, `the change to ${object} on node3`)
  }
  t.match(stdout, 'secret keep was removed')
  // The manager that first has both changes resolves them, and the others may receive only its result.
  const logs = await Promise.all(lab.nodes.map(node => lab.log(node)))
  t.match(logs.join(''), 'change overwritten by a concurrent change')
})
