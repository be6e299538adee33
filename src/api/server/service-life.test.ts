// What the service manager is told, and when: how a slow daemon gets more time, and a stuck one none.
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { folderOf, listen } from '../../kernel/process/notify-socket.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { ServiceLife, type ServiceLifeOptions } from './service-life.ts'

const EXTEND = 'EXTEND_TIMEOUT_USEC=300000000'
const LOOK_MS = 5

function started(t: ExecutionContext, options: ServiceLifeOptions = {}, watchdogMicros = 0) {
  const path = join(folderOf(t), 'notify')
  const next = listen(t, path)
  const heard: string[] = []
  const life = new ServiceLife({ startLookMs: LOOK_MS, ...options,
    env: { NOTIFY_SOCKET: path, WATCHDOG_USEC: String(watchdogMicros) } })
  t.teardown(() => life.close())
  const hear = () => {
    for (let text = next(); text !== ''; text = next()) heard.push(text)
    return heard
  }
  return { life, hear }
}

test('a start is given more time as long as it gets on', async t => {
  let usedMs = 0
  let looks = 0
  const { life, hear } = started(t, { processorMs: () => {
    looks += 1
    return usedMs
  } })
  life.starting()
  t.deepEqual(hear(), [EXTEND], 'at once')
  usedMs += 50
  await until(() => hear().length === 2, 'more time')
  const before = looks
  await until(() => looks > before + 3, 'some looks')
  t.deepEqual(hear(), [EXTEND, EXTEND], 'it only waits')
  usedMs += 50
  await until(() => hear().length === 3, 'more time, for it gets on again')
  life.ready({ alive: async () => {}, statusText: () => 'waits\nfor an address' })
  t.deepEqual(hear().slice(3), ['READY=1', 'STATUS=waits for an address'])
})

test('a start that never comes to an end is given no more time', async t => {
  let looks = 0
  const { life, hear } = started(t, { processorMs: () => 290_000 + 1000 * looks++ })
  life.starting()
  await until(() => looks > 20, 'many looks')
  t.is(hear().length, 10)
})

test('signs of life, as long as the daemon answers for all of itself', async t => {
  let isStuck = false
  let asked = 0
  const { life, hear } = started(t, { nowMs: () => 0 }, 60_000)
  life.ready({ alive: () => {
    asked += 1
    return isStuck ? Promise.reject(new Error('no answer')) : Promise.resolve()
  } })
  await until(() => hear().length > 4, 'signs of life')
  isStuck = true
  const [before, heard] = [asked, hear().length]
  await until(() => asked > before + 4, 'it is asked again and again')
  t.is(hear().length, heard, 'and is silent')
  t.deepEqual(new Set(hear()), new Set(['READY=1', 'WATCHDOG=1']))
})

test('who takes long for a sign of life has a patient watchdog, until it is quick again', async t => {
  let nowMs = 0
  let tookMs = 20
  const { life, hear } = started(t, { nowMs: () => nowMs }, 60_000)
  life.ready({ alive: async () => { nowMs += tookMs } })
  await until(() => hear().includes('WATCHDOG_USEC=240000'), 'four times the time')
  tookMs = 0
  await until(() => hear().includes('WATCHDOG_USEC=60000'), 'the time that was set')
  t.deepEqual(hear().filter(text => text.startsWith('WATCHDOG_USEC')),
    ['WATCHDOG_USEC=240000', 'WATCHDOG_USEC=120000', 'WATCHDOG_USEC=60000'])
})

test('without a service manager nothing is polled and nothing is logged', async t => {
  const calls: string[] = []
  const life = new ServiceLife({ env: { WATCHDOG_USEC: '6000' }, startLookMs: 1, processorMs: () => calls.push('CPU') })
  t.teardown(() => life.close())
  life.warn = (_, message) => calls.push(message)
  // A supervised daemon with slower timers shows that the timers of `life` would have fired.
  const supervised = started(t, { nowMs: () => 0 }, 60_000)
  supervised.life.ready({ alive: async () => {} })
  const watchdogPings = (): number => supervised.hear().filter(text => text === 'WATCHDOG=1').length
  for (const step of [() => life.starting(), () => life.ready({ alive: async () => void calls.push('alive') })]) {
    step()
    const before = watchdogPings()
    await until(() => watchdogPings() > before + 1, 'two watchdog pings of the supervised daemon')
  }
  life.stopping()
  t.deepEqual(calls, [])
})
