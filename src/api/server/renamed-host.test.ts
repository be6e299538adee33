import test from 'ava'
import { startTestDaemon } from './daemon.test-kit.ts'

test('a member keeps its name after the host is renamed, and takes the new one when it joins again', async t => {
  const { client, config, restart } = await startTestDaemon(t)
  await client.initCluster({})
  await restart(() => {
    config.node = { name: 'renamed' }
  })
  const names = async () => [(await client.status()).node, (await client.nodes())[0].name]
  t.deepEqual(await names(), ['node1', 'node1'])
  t.regex((await client.doctor()).notes.join(), /node node1 keeps the name under which it joined, .* is now renamed;/)
  await client.leaveCluster(true)
  await client.initCluster({})
  t.deepEqual(await names(), ['renamed', 'renamed'])
  t.notRegex((await client.doctor()).notes.join(), /keeps the name/)
})
