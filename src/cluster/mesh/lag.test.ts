import test from 'ava'
import { SimulatedCluster } from '../simulation/mesh.test-kit.ts'
import { Lag, LAG_MS, RECOVERY_MS } from './lag.ts'

test('a single delay counts for its length, and delays that follow each other for the whole time', t => {
  const lag = new Lag()
  lag.note(1000, LAG_MS)
  t.deepEqual(lag.stateAt(1000), { isLagging: false, totalMs: 0 })
  lag.note(5000, 300)
  t.deepEqual(lag.stateAt(5000), { isLagging: true, totalMs: 300 })
  lag.note(5000, 4000)
  lag.note(5900, 300)
  t.deepEqual(lag.stateAt(5900 + RECOVERY_MS), { isLagging: false, totalMs: 1200 })
})

test('a member lags after its process was paused, and not while it is idle', t => {
  const cluster = new SimulatedCluster({ seed: 1 })
  const [paused, other] = cluster.grow(2)
  paused!.pause()
  cluster.run(2000)
  paused!.resume()
  const { isLagging, totalMs } = paused!.mesh.lag.stateAt(cluster.time.nowMs())
  t.true(isLagging && totalMs >= 1700 && totalMs <= 2000, `${totalMs} ms`)
  t.deepEqual(other!.mesh.lag.stateAt(cluster.time.nowMs()), { isLagging: false, totalMs: 0 })
})
