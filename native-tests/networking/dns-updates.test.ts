// A new name is answered on every node, also to clients that have asked for it before it existed.
// job: dns-and-ingress 1
import { useLab } from '../harness/lab.ts'
import { DnsLab } from './dns-lab.ts'
import { firstAnswerTimes } from './name-arrival.ts'

const CHANGES = 3

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { reconcileSeconds: 3 }, needs: { tools: ['python3'] } })

lab.test('a network, and a task on each node', () => new DnsLab(lab).setUp())

lab.test('a change is answered by on every node', async t => {
  for (let n = 0; n < CHANGES; n++) {
    const times = await firstAnswerTimes(lab, `new${n}`)
    t.same(times.map(ms => ms > 0), lab.nodes.map(() => true))
  }
})
