// Metrics over TCP: one read-only route, on an address that may appear later.
import { request } from 'node:http'
import { createServer } from 'node:net'
import test from 'ava'
import { pino } from 'pino'
import { systemClock } from '../../base/clock.ts'
import { OWN_HOST, unusedPort } from '../../base/own-address.test-kit.ts'
import { stopTime, untilReal } from '../../base/virtual-time.test-kit.ts'
import { MetricsListener } from './metrics-listener.ts'

function make() {
  const logged: string[] = []
  let made = 0
  const listener = new MetricsListener({ clock: { ...systemClock, nowMs: () => 0 }, metrics: async () => `made ${++made}\n`,
    log: pino({ level: 'debug' }, { write: (line: string) => void logged.push(line) }) })
  return { listener, logged }
}

const HERE = { text: 'localhost:0', host: '127.0.0.1', port: 0 }

function ask(port: number, method: string, path: string): Promise<{ status: number; type: string; text: string }> {
  return new Promise((resolve, reject) => {
    request({ host: '127.0.0.1', port, method, path, agent: false }, response => {
      let text = ''
      response.setEncoding('utf8').on('data', part => (text += part)).on('error', reject)
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text,
        type: response.headers['content-type'] ?? '' }))
    }).on('error', reject).end()
  })
}

test('it serves one route, and reuses a recent result', async t => {
  const { listener } = make()
  t.teardown(() => listener.close())
  t.is(listener.view(), null)
  await listener.use(HERE)
  t.deepEqual(listener.view(), { listen: 'localhost:0', fault: null })
  const port = listener.port!
  t.deepEqual(await ask(port, 'GET', '/metrics'),
    { status: 200, text: 'made 1\n', type: 'text/plain; version=0.0.4; charset=utf-8' })
  t.is((await ask(port, 'GET', '/v1/metrics?x')).text, 'made 1\n')
  t.is((await ask(port, 'POST', '/metrics')).status, 405)
  for (const path of ['/', '/v1/status', '/v1/tasks', '/metrics/']) t.is((await ask(port, 'GET', path)).status, 404, path)
  await listener.close()
  t.is(listener.view(), null)
  await t.throwsAsync(ask(port, 'GET', '/metrics'), { code: 'ECONNREFUSED' })
})

test.serial('an address that another program uses is reported', async t => {
  const clock = stopTime(t)
  const port = unusedPort()
  const other = createServer().listen(port, OWN_HOST)
  await new Promise(resolve => other.on('listening', resolve))
  t.teardown(() => void other.close())
  const { listener, logged } = make()
  t.teardown(() => listener.close())
  await listener.use({ text: `${OWN_HOST}:${port}`, host: OWN_HOST, port })
  t.deepEqual(listener.view(), { listen: `${OWN_HOST}:${port}`, fault: 'address already in use' })
  t.is(logged.length, 1)
  await new Promise(resolve => other.close(resolve))
  clock.advance(5000)
  await untilReal(() => listener.port === port)
  t.is(listener.view()?.fault, null)
})
