// Larger clusters that are short of CPU, small socket buffers, and failures under load.
import test from 'ava'
import { SOCKET_DATAGRAMS } from '../../simulation/processor.test-kit.ts'
import { BusyCluster } from './overload.test-kit.ts'

for (const [nodes, cores, buffer] of [[9, 1, 'linuxDefault'], [9, 0.5, 'requested'], [25, 1, 'requested']] as const) {
  for (const seed of [1, 2]) {
    test.serial(`${nodes} nodes on ${cores} of a core with the ${buffer} buffer replace only lost tasks, seed ${seed}`, t => {
      const cluster = new BusyCluster(seed, nodes, cores)
      cluster.processor.socketDatagramsMax = SOCKET_DATAGRAMS[buffer]
      t.like(cluster.create(200), { starts: 200, stops: 0 })
      const victim = cluster.hosts.at(-1)!
      const lost = cluster.running('web', [victim]).length
      cluster.kill(victim, true)
      t.like(cluster.settle(200), { starts: 200 + lost, stops: 0 })
    })
  }
}
