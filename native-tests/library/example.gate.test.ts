// examples/vip.ts on three hosts without daemons: namespaces, VXLAN, gossip and a round-robin VIP.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT, useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'
import { signalExample, startExample, untilRoundRobin } from './example.ts'

const EXAMPLE = join(ROOT, 'examples', 'vip.ts')
const lab = useLab({ nodes: 3, daemons: false, needs: { tools: ['curl', 'ping', 'tcpdump'] } })
let examples: Running[] = []

lab.test('a ping between hosts travels in VXLAN that tcpdump decodes', async t => {
  t.ok(readFileSync(EXAMPLE, 'utf8').split('\n').length < 60, 'the example has under 60 lines')
  examples = await startExample(lab, EXAMPLE)
  const tcpdump = lab.start('node2', 'tcpdump', '-i', 'eth1', '-nl', '--immediate-mode', '-Z', 'root', 'udp port 4789')
  await until('tcpdump listens', () => tcpdump.stderr.includes('listening on'))
  await until('node2 responds',
    async () => (await lab.run('node1', 'ip', 'netns', 'exec', 'client', 'ping', '-c1', '-W1', '10.9.1.12')).code === 0)
  await until('tcpdump has printed the reply', () => tcpdump.stdout.includes('echo reply'))
  await tcpdump.stop()
  t.match(tcpdump.stdout,
    /192\.168\.56\.11\.\d+ > 192\.168\.56\.12\.4789: VXLAN.* vni 4097\nIP 10\.9\.2\.11 > 10\.9\.1\.12: ICMP echo request/)
})

lab.test('requests to the VIP alternate between the backends, also from a backend', async t => {
  t.equal((await untilRoundRobin(lab, 'node1', 'client', lab.nodes)).length, 9)
  t.equal((await untilRoundRobin(lab, 'node3', 'web', lab.nodes)).length, 9)
})

lab.test('the backend of a killed host disappears', async t => {
  await signalExample(lab, 'node3', examples[2]!, 'KILL')
  await until('node1 has removed the backend',
    () => examples[0]!.stdout.match(/^VIP .*/gm)?.at(-1) === 'VIP 10.9.0.100 -> 10.9.1.11 10.9.1.12')
  t.match(examples[0]!.stdout, 'peer node3 is dead')
  t.equal((await untilRoundRobin(lab, 'node1', 'client', ['node1', 'node2'])).length, 6)
})

lab.test('on SIGTERM it deletes its namespaces and exits', async t => {
  t.equal(await signalExample(lab, 'node1', examples[0]!, 'TERM'), 0)
  t.equal(await lab.out('node1', 'ip', 'netns', 'list'), '')
  t.equal(examples[0]!.stderr, '')
})
