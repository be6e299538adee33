import test from 'ava'
import { addWorker } from '../server/daemon.test-kit.ts'
import { filters, swarmLab } from './docker.test-kit.ts'

test('nodes are listed, filtered and inspected', async t => {
  const { docker, readOnly, address } = await swarmLab(t)
  const [node] = await readOnly.get('/nodes')
  t.like(node, { Version: { Index: 1 }, Spec: { Role: 'manager', Availability: 'active' },
    Description: { Hostname: 'node1', Platform: { OS: 'linux' } }, Status: { State: 'ready', Addr: address },
    ManagerStatus: { Leader: true } })
  t.deepEqual(await docker.get(`/nodes/${node.ID.slice(0, 8)}`), node)
  t.is((await docker.get(`/nodes?${filters({ role: ['worker'] })}`)).length, 0)
  t.is((await docker.get(`/nodes?${filters({ name: { node: true } })}`)).length, 1)
  t.is((await docker.call('GET', '/nodes/absent')).status, 404)
  t.like((await docker.get('/info')).Swarm, { NodeID: node.ID, ControlAvailable: true, Nodes: 1, Managers: 1 })
})

test('of concurrent updates with one version, only one is applied', async t => {
  const { docker } = await swarmLab(t)
  const { Spec } = await docker.get('/nodes/node1')
  const results = await Promise.all(['a', 'b', 'c'].map(key =>
    docker.call('POST', '/nodes/node1/update?version=1', { ...Spec, Labels: { [key]: '' } })))
  t.deepEqual(results.map(({ status }) => status).sort(), [200, 500, 500])
  t.regex(results.find(({ status }) => status === 500)!.body.message, /^update out of sequence: .* version 2, not 1/)
  t.deepEqual(Object.keys((await docker.get('/nodes/node1')).Spec.Labels),
    ['abc'[results.findIndex(({ status }) => status === 200)]])
  await docker.post('/nodes/node1/update?version=2', { role: 'manager', availability: 'Drain', labels: null })
  t.deepEqual((await docker.get('/nodes/node1')).Spec, { Labels: {}, Role: 'manager', Availability: 'drain' })
  t.regex((await docker.post('/nodes/node1/update?version=3', { ...Spec, Name: 'other' })).Warnings[0], /^Name is ignored/)
  t.is((await docker.call('POST', '/nodes/node1/update', Spec)).status, 400)
})

test('a node that is ready is removed only by force', async t => {
  const lab = await swarmLab(t)
  await addWorker(t, lab)
  t.is((await lab.docker.call('DELETE', '/nodes/node2')).status, 400)
  t.is((await lab.docker.call('DELETE', '/nodes/node2?force=True')).status, 200)
  t.is((await lab.docker.get('/nodes')).length, 1)
})
