// Ingress applies the latest ports, however changes and slow kernel requests interleave.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { pino } from 'pino'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { leaseKey } from '../../../cluster/services/rows.ts'
import { Exclusive } from '../../common/exclusive.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { Ingress } from './ingress.ts'

/** Without sockets or devices. Each request to the kernel lasts until finish() is called. */
function bench() {
  const records = new ClusterRecords()
  records.leases.set(leaseKey('net', { kind: 'node', node: 'n1' }), { address: '10.0.0.2', state: 'held' })
  const plane = { balancing: { published: new Map() },
    networksInUse: () => [{ id: 'net', vni: VNI_INGRESS, scope: 'swarm' }] }
  const state = memoryState({ link: { nodeId: 'n1', records } })
  state.set({ host: { portId: 1 } })
  state.taps.set(1, {})
  let request = Promise.withResolvers()
  const device = { isForwarding: () => true, steer: () => (request = Promise.withResolvers()).promise }
  const ingress = new Ingress({ plane, state, changes: new Exclusive(), log: pino({ level: 'silent' }) }, device)
  const applied = []
  ingress.ports.take = ports => {
    applied.push(ports[0].hostIp)
    return []
  }
  const settle = async () => {
    for (let turn = 0; turn < 3; turn++) await nextTurn()
  }
  const publishOn = hostIp => {
    plane.balancing.published.set('web', { service: 'web', ports: [{ protocol: 'tcp', published: 9001, hostIp }] })
    ingress.follow()
    return settle()
  }
  const finish = () => {
    request.resolve()
    return settle()
  }
  return { applied, finish, publishOn }
}

test('a port that returns to its first address while the second is being applied ends on the first', async t => {
  const { applied, finish, publishOn } = bench()
  await publishOn('127.0.0.1')
  await finish()
  await publishOn('192.168.56.11')
  await publishOn('127.0.0.1')
  await finish()
  await finish()
  t.deepEqual(applied, ['127.0.0.1', '192.168.56.11', '127.0.0.1'])
})
