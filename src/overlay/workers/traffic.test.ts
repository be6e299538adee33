// Whose row of traffic is whose, while VTEPs come and go.
import test from 'ava'
import { parseIpv4 } from '../../base/text.ts'
import { countTraffic, TRAFFIC_IN_FRAMES, TRAFFIC_OUT_FRAMES, TRAFFIC_ROWS } from '../../path/traffic.ts'
import { TrafficTable } from './traffic.ts'

const TWO = ['red two', 4097, parseIpv4('192.168.56.12')] as const
const THREE = ['blue three', 4098, parseIpv4('192.168.56.13')] as const

test('each network and VTEP has a row of its own, which all workers add to', t => {
  const table = new TrafficTable(2)
  const [two, three] = [table.take(...TWO), table.take(...THREE)]
  countTraffic(table.tables[0]!, two, TRAFFIC_IN_FRAMES, 1, 100)
  countTraffic(table.tables[1]!, two, TRAFFIC_IN_FRAMES, 2, 50)
  countTraffic(table.tables[1]!, two, TRAFFIC_OUT_FRAMES, 7, 700)
  t.not(two, three)
  t.deepEqual(table.rows(), [{ vni: 4097, address: '192.168.56.12', inFrames: 3, inOctets: 150, outFrames: 7,
    outOctets: 700 }])
})

test('a VTEP that comes back goes on counting; one of a removed network starts from zero', t => {
  const table = new TrafficTable(1)
  const two = table.take(...TWO)
  countTraffic(table.tables[0]!, two, TRAFFIC_IN_FRAMES, 1, 100)
  table.release(TWO[0])
  t.is(table.take(...TWO), two)
  t.is(table.rows()[0]!.inFrames, 1)
  table.forget(4097)
  table.take(...TWO)
  t.deepEqual(table.rows(), [])
})

test('when all rows are taken, the VTEP that left first gives up its row', t => {
  const table = new TrafficTable(1)
  const rows = Array.from({ length: TRAFFIC_ROWS - 1 }, (_, n) => table.take(String(n), 4097, n))
  for (const key of ['7', '3', '5']) table.release(key)
  table.take('7', 4097, 7)
  t.is(table.take(...TWO), rows[3])
})
