// Echoes to nodes, as they always were, and through the overlay to all else.
import test from 'ava'
import { lab } from '../cli.test-kit.ts'

test('a node comes first, and what it says is as it was', async t => {
  const { client, run } = await lab(t)
  await client.initCluster({})
  const { code, stdout } = await run('ping', '-c', '2', 'node2')
  t.is(code, 0)
  t.regex(stdout, /^PATH +LOSS +MIN +AVG +MAX\nunderlay +.*\nmesh +.*\n\nPath MTU: /)
})

test('a task or service, from a task of this node', async t => {
  const { client, run } = await lab(t)
  await client.initCluster({})
  t.deepEqual(await run('ping', '-c', '2', 'web'), { code: 0, stderr: '', stdout:
    'PATH      LOSS   MIN       AVG       MAX\noverlay   0 %    1.00 ms   2.00 ms   3.00 ms\n\n'
    + 'From one to web (10.0.1.3, network mynet)\n' })
  t.is((await run('ping', '-c', '2', '--from', 'two', 'web', '-f', '{{.from}} {{.sent}}')).stdout, 'two 2\n')
})

test('no answer is exit code 1', async t => {
  const { run } = await lab(t)
  const { code, stdout } = await run('ping', '-c', '1', 'silent')
  t.is(code, 1)
  t.regex(stdout, /^overlay +100 % +- +- +-$/m)
})

test('without a task in the network there is one for the time', async t => {
  const { asked, client, run } = await lab(t)
  const { code, stdout } = await run('ping', '-c', '1', 'db')
  t.is(code, 0)
  t.regex(stdout, /^From ping-\d+ to db /m)
  t.regex(asked.join('\n'), /run .*"command":\["sleep","13"\].*"remove":true/)
  t.deepEqual((await client.tasks()).map(({ name }) => name), ['web'])
})

test('what is nowhere is named', async t => {
  const { run } = await lab(t)
  const { code, stderr } = await run('ping', 'none')
  t.is(code, 1)
  t.regex(stderr, /^tapmesh: node "none" not found; nothing in a network is called "none"\n$/)
})
