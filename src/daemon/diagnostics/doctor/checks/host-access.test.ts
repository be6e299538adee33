import test from 'ava'
import { hostAccess } from './host-access.ts'

const findings = (labels: object, exposure?: object) => hostAccess.run({
  config: { node: { name: 'node1' } },
  status: { networks: [{ id: 'id', name: 'pods', exposure }] },
  state: { endpointsIn: () => new Map([[1, { task: { labels } }]]) },
})

test('only a network with CNI containers needs host access', async t => {
  t.deepEqual(await findings({}), [])
  t.deepEqual(await findings({ 'tapmesh.cni': 'pods' }, { error: null }), [])
  t.like(await findings({ 'tapmesh.cni': 'pods' }), [{ severity: 'warning', mend: 'tapmesh network expose pods' }])
})

test('a failed exposure is an error, and its fix keeps --route', async t => {
  t.like(await findings({}, { error: 'no nft', route: true }), [{ severity: 'error',
    text: 'host access to network pods does not work: no nft', mend: 'tapmesh network expose --route pods' }])
})
