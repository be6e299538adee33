import type { IncomingMessage } from 'node:http'
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { swarmLab } from './docker.test-kit.ts'

const networks = [{ network: 'mynet' }]

/** "1:text" for each whole frame. */
function framesIn(bytes: Buffer): string[] {
  const frames: string[] = []
  for (let at = 0; at + 8 <= bytes.length;) {
    const end = at + 8 + bytes.readUInt32BE(at + 4)
    if (end <= bytes.length) frames.push(`${bytes[at]}:${bytes.toString('utf8', at + 8, end)}`)
    at = end
  }
  return frames
}

function collect(response: IncomingMessage): () => string[] {
  const parts: Buffer[] = []
  response.on('data', part => parts.push(part)).on('error', () => {})
  return () => framesIn(Buffer.concat(parts))
}

test('the log of a container has one frame for each line, selected by stream, tail and time', async t => {
  const { client, docker, processOf } = await swarmLab(t)
  await client.runTask({ name: 'a', networks, command: ['sleep', '60'] })
  const process = await processOf('a')
  process.write('one\ntwo\n')
  process.write('oops\n', 'stderr')
  const read = async (query: string) => framesIn((await docker.call('GET', `/containers/a/logs?${query}`)).bytes)
  t.deepEqual(await read('stdout=1&stderr=1&tail=all&since=0&until='), ['1:one\n', '1:two\n', '2:oops\n'])
  t.deepEqual(await read('stderr=true'), ['2:oops\n'])
  t.deepEqual(await read('stdout=1&stderr=1&tail=2'), ['1:two\n', '2:oops\n'])
  const [, time = '', decimals] = /^2:(.{19})\.(\d{9})Z oops\n$/.exec((await read('stderr=1&timestamps=1'))[0]!)!
  const seconds = Date.parse(`${time}Z`) / 1000
  t.deepEqual(await read(`stderr=1&since=${seconds}.${decimals}&until=${seconds}.${decimals}`), ['2:oops\n'])
  t.deepEqual(await read(`stderr=1&since=${seconds + 1}`), [])
  t.deepEqual(await read('stdout=1&tail=x'), ['1:one\n', '1:two\n'])
  for (const query of ['', 'stdout=1&tail=99999999999', 'stdout=1&since=yesterday']) {
    t.is((await docker.call('GET', `/containers/a/logs?${query}`)).status, 400, query)
  }

  const followed = await docker.open('GET', '/containers/a/logs?stdout=1&follow=1&tail=2')
  const frames = collect(followed)
  await until(() => frames().length === 1, 'the tail')
  process.write('last\n')
  process.exit(0)
  await until(() => followed.readableEnded, 'the end of the log')
  t.deepEqual(frames(), ['1:two\n', '1:last\n'])
})

test('service logs carry the details that the docker CLI parses, and follow new tasks', async t => {
  const { client, docker, processOf, readOnly } = await swarmLab(t)
  const { service } = await client.createService({ name: 'web', command: ['sleep', '60'] })
  ;(await processOf('web.1')).write('first\n')
  const [task] = await client.serviceTasks('web')
  const details = `com.docker.swarm.node.id=${task!.node!.id},com.docker.swarm.service.id=${service.id},com.docker.swarm.task.id=`
  const read = async (path: string) => framesIn((await readOnly.call('GET', path)).bytes)
  t.deepEqual(await read('/services/web/logs?stdout=1'), ['1:first\n'])
  t.deepEqual(await read(`/tasks/${task!.id}/logs?stdout=1&details=1`), [`1:${details}${task!.id} first\n`])
  t.regex((await read('/services/web/logs?stdout=1&details=1&timestamps=1'))[0]!, /^1:\S{29}Z com\.docker\S+ first\n$/)
  for (const path of ['/services/nope', `/services/${task!.id}`, '/tasks/web']) {
    t.is((await docker.call('GET', `${path}/logs?stdout=1`)).status, 404, path)
  }

  const followed = await docker.open('GET', '/services/web/logs?stderr=1&details=1&follow=1')
  const frames = collect(followed)
  await client.updateService('web', { replicas: 2 })
  ;(await processOf('web.2')).write('second\n', 'stderr')
  await until(() => frames().length > 0, 'the line of the new task')
  const second = (await client.serviceTasks('web')).find(({ slot }) => slot === '2')!
  t.deepEqual(frames(), [`2:${details}${second.id} second\n`])
  await client.removeService('web')
  await until(() => followed.readableEnded, 'the end of the log')
})
