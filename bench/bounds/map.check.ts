// The service map with 100 services and 300 edges in Chromium: the time from an input to the end of the next frame.
import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { lacking } from '../../native-tests/harness/needs.ts'
import { openMap, serveMap } from '../../native-tests/observability/map-page.ts'
import { makeLargeMap } from '../../src/api/ui/map.test-kit.ts'
import { median } from '../common/statistics.ts'
import { checkBound } from './bound.ts'

const ROUNDS = 11
const PAUSE_MS = 200
const ACTIONS: readonly Readonly<{ name: string; maxMs: number; key?: string; query?: string }>[] = [
  { name: 'layout', maxMs: 500 },
  { name: 'pan', maxMs: 50, key: 'ArrowLeft' },
  { name: 'zoom', maxMs: 100, key: '+' },
  { name: 'select', maxMs: 200, query: 'select=service:shop_api' },
  { name: 'focus on a stack', maxMs: 200, query: 'stack=shop' },
  { name: 'back to the whole map', maxMs: 200, query: '' },
]

void t.test('a large service map', { skip: lacking({ tools: ['chromium'] }), timeout: 600_000 }, async t => {
  const { browser, close, url } = await serveMap(makeLargeMap())
  t.teardown(close)
  const page = await openMap(browser, url, [])
  const session = await page.context().newCDPSession(page)
  await session.send('Performance.enable')
  const cpuMs = async (): Promise<number> =>
    1000 * (await session.send('Performance.getMetrics')).metrics.find(({ name }) => name === 'ThreadTime')!.value
  const results = ACTIONS.map(action => ({ action, elapsed: [] as number[], cpu: [] as number[] }))
  for (let round = 0; round < ROUNDS; round++) {
    for (const { action, cpu, elapsed } of results) {
      await delay(PAUSE_MS)
      const beforeMs = await cpuMs()
      elapsed.push(await page.evaluate(async ({ key, query }) => {
        const startMs = performance.now()
        if (key !== undefined)
          document.querySelector('.map-canvas')!.dispatchEvent(new KeyboardEvent('keydown', { key }))
        else if (query === undefined) document.querySelector<HTMLElement>('.map-toolbar button:last-child')!.click()
        else {
          location.assign(`#/map?${query}`)
          await new Promise(resolve => addEventListener('hashchange', resolve, { once: true }))
        }
        await new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve)))
        return performance.now() - startMs
      }, action))
      cpu.push(await cpuMs() - beforeMs)
    }
  }
  for (const { action: { maxMs, name }, cpu, elapsed } of results) {
    t.comment(`measured ${name}, CPU time of the main thread: ${median(cpu).toFixed(0)} ms`)
    checkBound(t, name, median(elapsed), { max: maxMs, unit: 'ms' })
  }
})
