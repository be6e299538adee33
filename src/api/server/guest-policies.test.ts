// The warnings about egress policies that select a task with `--network container:NAME`, but not its owner.
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { swarmLab } from '../docker/docker.test-kit.ts'
import { addWorker } from './daemon.test-kit.ts'

const LOCKED = { name: 'locked', targets: [{ labels: ['egress=none'] }], egress: [] }
const labels = { egress: 'none' }
const guestOf = (owner: string) => ({ command: ['app'], networks: [{ network: `container:${owner}` }], labels })
const warning = (guest: string): string =>
  `policy locked does not restrict ${guest}, which uses the network of vpn; select that task instead`

test('a change of a policy names the guests of every node that it does not restrict', async t => {
  const manager = await swarmLab(t)
  const { client } = await addWorker(t, manager)
  await until(async () => (await client.networks()).some(({ name }) => name === 'mynet'), 'the network')
  await client.runTask({ name: 'vpn', command: ['app'], networks: [{ network: 'mynet' }] })
  await client.runTask({ name: 'inner', command: ['app'], networks: [{ network: 'mynet' }], labels })
  await client.runTask({ name: 'loose', ...guestOf('vpn') })
  await client.runTask({ name: 'covered', ...guestOf('inner') })
  const ofGuests = ({ policy }: { policy: { warnings: string[] } }) =>
    policy.warnings.filter(text => /restrict/.test(text))
  t.deepEqual(ofGuests(await manager.client.createPolicy(LOCKED)), [`node2: ${warning('loose')}`])
  t.deepEqual(ofGuests(await manager.client.replacePolicy('locked', { ...LOCKED, egress: undefined, ingress: [] })), [])
})

test('a new guest gets the warning, from both APIs', async t => {
  const { client, control, docker } = await swarmLab(t)
  await control.tasks.images.pull('app:1')
  await client.createPolicy(LOCKED)
  await client.runTask({ name: 'vpn', command: ['app'], networks: [{ network: 'mynet' }] })
  t.like(await client.runTask({ name: 'task', ...guestOf('vpn') }), { warnings: [warning('task')] })
  t.like(await client.runTask({ name: 'chained', ...guestOf('task') }), { warnings: [warning('chained')] })
  t.like(await client.runTask({ name: 'plain', ...guestOf('vpn'), labels: {} }), { warnings: undefined })
  const { Warnings } = await docker.post('/containers/create?name=box',
    { Image: 'app:1', Labels: labels, HostConfig: { NetworkMode: 'container:vpn' } })
  t.deepEqual(Warnings, [warning('box')])
})
