// The network layer by itself: the store below it, no task runtime and no orchestrator.
import { registerHooks } from 'node:module'
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'

const loaded: string[] = []
registerHooks({ load: (url, context, next) => (loaded.push(url), next(url, context)) })
const { describeNetwork, fakeTap, TestNode } = await import('./dataplane/node.test-kit.ts')
const { DataPlane } = await import('./dataplane/plane.ts')
const { Vteps } = await import('./underlay/vteps.ts')
const { Networks } = await import('./networks/networks.ts')

test('a network, a VTEP and an endpoint reach the forwarding tables and DNS, and leave them again', async t => {
  const node = new TestNode()
  const { state } = node
  const config = { plane: {}, underlay: { port: 4789 }, addresses: { restSeconds: 0 } }
  const log = pino({ level: 'silent' })
  const tunnel = { ...node.tunnel, datapath: new node.tunnel.datapath.constructor() }
  const parts = { clock: new FakeClock(), config, log, state, plane: new DataPlane({ config, log, state, tunnel }) }
  const networks = new Networks(parts, { dump: async () => [] }, async () => {})
  /** What the packet worker has once the current run has ended. Nothing here asks for a publication. */
  const forwarding = async () => {
    await Promise.resolve()
    return describeNetwork(tunnel.datapath.tables, 77, ['10.7.0.2'])
  }

  const { id } = await networks.create({ name: 'mynet', subnet: '10.7.0.0/24', vni: 77, labels: {} })
  await new Vteps(parts).add({ address: '192.168.56.20' })
  const { address } = networks.takeAddress(networks.find('mynet'), {})
  const { portId, slot } = state.nextPort()
  node.run(portId, slot, id, address, { name: 'web' })
  state.taps.set(portId, fakeTap())
  t.like(await forwarding(), { members: ['192.168.56.20:4789 p'], byAddress: ['slot 0'] })
  t.is(node.resolve(id, 'web')?.length, 1)
  await t.throwsAsync(networks.remove('mynet'), { message: /in use by web/ })

  state.tasks.delete(state.tasks.find('web'))
  state.taps.delete(portId)
  t.like(await forwarding(), { byAddress: [null] })
  await networks.remove('mynet')
  t.is(await forwarding(), null)

  t.true(loaded.some(url => url.endsWith('/network/networks/networks.ts')))
  t.deepEqual(loaded.filter(url => /\/src\/daemon\/(?!common\/|store\/|network\/)/.test(url)), [])
})
