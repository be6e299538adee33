// Which of a device's drops are counted: none from before, all of a port that is gone.
import test from 'ava'
import { QueueDrops } from './queue-drops.ts'

const TASK = { id: 'a1', name: 'a' }
const PORT = { portId: 7, interface: 'eth0' }
const OTHER = { portId: 8, interface: 'eth1' }

function drops() {
  const devices = new Map<string, number>()
  let isGone = false
  const queueDrops = new QueueDrops(netns => {
    if (isGone) throw new Error(`no ${netns}`)
    return new Map([...devices].map(([name, sendDropped]) =>
      [name, { receivedOctets: 0, received: 0, sentOctets: 0, sent: 0, sendDropped }]))
  })
  return { devices, queueDrops, take: () => { isGone = true } }
}

test('what was dropped before the first look is not counted', t => {
  const { devices, queueDrops } = drops()
  devices.set('eth0', 100).set('eth1', 5).set('lo', 3)
  queueDrops.look(TASK, [PORT, OTHER])
  t.is(queueDrops.total, 0)
  devices.set('eth0', 140).set('eth1', 6).set('lo', 9)
  queueDrops.look(TASK, [PORT, OTHER])
  queueDrops.look(TASK, [PORT, OTHER])
  t.is(queueDrops.total, 41)
})

test('a port that ends is looked at once more, and stays counted', t => {
  const { devices, queueDrops } = drops()
  devices.set('eth0', 1)
  queueDrops.look(TASK, [PORT])
  devices.set('eth0', 4)
  queueDrops.end(TASK, [PORT])
  t.is(queueDrops.total, 3)
  devices.set('eth0', 1000)
  queueDrops.look(TASK, [{ ...PORT, portId: 9 }])
  t.is(queueDrops.total, 3)
})

test('a device that was made anew begins at zero', t => {
  const { devices, queueDrops } = drops()
  devices.set('eth0', 10)
  queueDrops.look(TASK, [PORT])
  devices.set('eth0', 14)
  queueDrops.look(TASK, [PORT])
  devices.set('eth0', 2)
  queueDrops.look(TASK, [PORT])
  t.is(queueDrops.total, 4 + 2)
})

test('a device or a namespace that is gone loses nothing', t => {
  const { devices, queueDrops, take } = drops()
  devices.set('eth0', 0)
  queueDrops.look(TASK, [PORT])
  devices.set('eth0', 5)
  queueDrops.look(TASK, [PORT])
  devices.delete('eth0')
  queueDrops.look(TASK, [PORT])
  take()
  queueDrops.end(TASK, [PORT])
  t.is(queueDrops.total, 5)
})

test('a routed pod is counted at its TAP on the host, and not at its veth', t => {
  const pod = { ...TASK, routed: true }
  const host = new Map([['tmta1', 2]])
  let veth = 0
  const queueDrops = new QueueDrops(() => new Map([['eth0', { sendDropped: veth += 100 }]]), name => host.get(name))
  queueDrops.look(pod, [PORT])
  host.set('tmta1', 9)
  queueDrops.look(pod, [PORT])
  host.clear()
  queueDrops.end(pod, [PORT])
  t.is(queueDrops.total, 7)
})
