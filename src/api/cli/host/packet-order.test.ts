import test from 'ava'
import { PacketOrder } from './packet-order.ts'

const at = (wallMs: number) => ({ wallMs })
const times = (packets: { wallMs: number }[]) => packets.map(({ wallMs }) => wallMs)

test('packets that arrive within the window are sorted, and later ones are not held up', t => {
  const order = new PacketOrder(200)
  order.add([at(10), at(30)], 1000)
  t.deepEqual(order.take(1100), [])
  order.add([at(20), at(40)], 1150)
  t.deepEqual(times(order.take(1200)), [10, 20, 30])
  order.add([at(5)], 1300)
  t.deepEqual(times(order.take(1350)), [5, 40])
  t.deepEqual(order.rest(), [])
})

test('the remaining packets are flushed in order', t => {
  const order = new PacketOrder(2000)
  order.add([at(3)], 0)
  order.add([at(1), at(2)], 1)
  t.deepEqual(times(order.rest()), [1, 2, 3])
})
