// What tasks see of a daemon that stops.
import test from 'ava'
import dnsPacket from 'dns-packet'
import { until } from '../../base/until.test-kit.ts'
import { replacements } from '../../daemon/fake-kernel/loader.test-kit.ts'
import { startTestDaemon } from './daemon.test-kit.ts'

const QUERY = dnsPacket.encode({ id: 7, questions: [{ name: 'web', type: 'A' }] })

/** The open resolvers of tasks. Each returns its addresses for "web". */
const resolvers = new Set<() => Promise<string[]>>()
const lastAnswers: Promise<string[]>[] = []
replacements.set('daemon/network/dns/sockets.ts', { removeNameRules() {}, DnsSockets: { open(_netns, { answer }) {
  const resolve = async () => dnsPacket.decode(await answer(QUERY, false)).answers.map(({ data }) => data)
  resolvers.add(resolve)
  return { look() {}, close: () => resolvers.delete(resolve) && lastAnswers.push(resolve()) }
} } })

test('a service name resolves for as long as the resolver responds at all', async t => {
  const { client, stop } = await startTestDaemon(t)
  await client.initCluster({})
  await client.createNetwork({ name: 'red' })
  await client.createService({ name: 'web', command: ['sleep', '9'], networks: [{ network: 'red' }] })
  let addresses: string[] = []
  await until(async () => (addresses = await [...resolvers][0]?.() ?? []).length > 0, 'the name of the service')
  await stop()
  t.deepEqual(await Promise.all(lastAnswers), [addresses])
})
