// The service map in a browser, for a made-up cluster with 100 services and 300 edges.
import t from 'tap'
import { makeFlow, makeLargeMap } from '../../src/api/ui/map.test-kit.ts'
import { lacking } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'
import { barriersOf } from './browser.ts'
import { boxOf, coveredEdges, DESKTOP, edgesOf, labelOf, openMap, PHONE, positionsOf, serveMap } from './map-page.ts'

const MARKUP = '<img src=x onerror=alert(1)>'

void t.test('a large service map', { skip: lacking({ tools: ['chromium'] }), timeout: 600_000 }, async t => {
  const { browser, close, state, url } = await serveMap(makeLargeMap())
  t.teardown(close)
  const errors: string[] = []
  const page = await openMap(browser, url, errors)
  const details = page.locator('.map-details')
  const untilEdges = (count: number) => until(`${count} edges`, async () => (await edgesOf(page)).length === count)
  const untilCamera = (what: string, holds: (transform: string) => boolean) => until(what, async () => {
    const transform = (await page.locator('.map-scene').getAttribute('transform'))!
    return holds(transform) && transform
  })

  await untilEdges(300)
  const names = await page.locator('[data-id^="service:"] .map-name').evaluateAll(all =>
    (all as SVGTextElement[]).map(name => Number(name.getAttribute('font-size')) * name.getScreenCTM()!.a)
  )
  t.equal(names.filter(pixels => pixels >= 10).length, 100, 'every service has a name of at least 10 pixels')
  t.same(await barriersOf(page), [], 'axe: the overview')
  t.equal(await page.locator('.map-label').count(), 3, 'every failure has a label')
  t.same(await coveredEdges(page, '.map-edge:not(.is-answered)'), [], 'no label covers a failed edge')

  const fitted = await untilCamera('a camera', () => true)
  const drag = async (): Promise<void> => {
    await boxOf(page, 'service:shop_api').hover()
    await page.mouse.down()
    await page.mouse.move(100, 400, { steps: 3 })
    await page.mouse.up()
  }
  const pinch = async (): Promise<void> => {
    const session = await page.context().newCDPSession(page)
    for (const [type, xs] of [['touchStart', [600, 700]], ['touchMove', [550, 750]], ['touchEnd', []]] as const) {
      await session.send('Input.dispatchTouchEvent', { type, touchPoints: xs.map((x, id) => ({ id, x, y: 500 })) })
    }
  }
  for (const move of [drag, pinch, () => page.mouse.wheel(0, -100), () => page.keyboard.press('ArrowLeft'),
    () => page.keyboard.press('+')]) {
    await move()
    await untilCamera('the map moves', now => now !== fitted)
    await page.locator('.map-canvas').press('0')
    await untilCamera('the map fits again', now => now === fitted)
  }
  t.notMatch(page.url(), /select/, 'dragging selects nothing')

  await boxOf(page, 'service:shop_api').press('Enter')
  await details.and(page.locator(':focus')).waitFor()
  await page.mouse.move(0, 0)
  await boxOf(page, 'service:shop_api').and(page.locator('.lit')).waitFor()
  t.same(await coveredEdges(page, '.map-edge.lit'), [], 'no label covers an edge of the selected box')
  await page.keyboard.press('Escape')
  await boxOf(page, 'service:shop_api').and(page.locator(':focus')).waitFor()

  const positions = await positionsOf(page)
  await page.getByRole('button', { name: 'Problems only' }).click()
  await untilEdges(3)
  await page.goBack()
  await untilEdges(300)
  await page.locator('[data-id="stack:shop"]').click()
  await untilEdges(
    state.flows.filter(({ destination, source }) => [source.stack, destination.stack].includes('shop')).length,
  )
  await page.goBack()
  state.flows = [...state.flows.slice(10).map(flow => ({ ...flow, ratePerSecond: 7 })),
    makeFlow(`${MARKUP}_${MARKUP}`, `outside:${MARKUP}`, 1, { verdict: 'denied', policies: [MARKUP], network: MARKUP }),
    makeFlow('pod:prod/web', 'pod:prod/db', 5432, { verdict: 'denied', direction: 'ingress',
      policies: ['prod/closed'] })]
  await untilEdges(292)
  t.has(await positionsOf(page), positions, 'filters and new data move no box')

  await labelOf(page, 'pod:prod/web>pod:prod/db>5432/tcp').press('Enter')
  await details.getByText('Kubernetes NetworkPolicy prod/closed').waitFor()
  t.match(await details.innerText(), 'suggest --format kubernetes --denied prod/closed')
  await page.locator('.map-problems a', { hasText: MARKUP }).click()
  await details.getByRole('heading', { name: MARKUP }).waitFor()
  t.equal(await page.locator('img[onerror]').count(), 0, 'markup stays text')

  await page.getByRole('button', { name: 'Problems only' }).click()
  await untilEdges(5)
  await page.emulateMedia({ colorScheme: 'dark' })
  await page.getByRole('button', { name: '简体中文' }).click()
  await details.getByText('策略拒绝').first().waitFor()
  t.same(await barriersOf(page), [], 'axe: details, dark, Chinese')
  await details.press('Escape')
  await details.waitFor({ state: 'detached' })
  await page.setViewportSize(PHONE)
  await page.getByRole('button', { name: '列表' }).click()
  await page.getByRole('row', { name: 'shop_api → search_api 9200/tcp' }).waitFor()
  t.same(await barriersOf(page), [], 'axe: the list on a phone')
  t.equal(await page.evaluate(() => document.documentElement.scrollWidth), PHONE.width, 'nothing overflows')
  await page.setViewportSize(DESKTOP)

  // The loop that polls has one signal, and ends when that is aborted.
  const polls = await page.evaluateHandle(() => {
    const signals: AbortSignal[] = []
    const original = fetch
    globalThis.fetch = (path, options) => {
      if (path === 'flows') signals.push(options!.signal!)
      return original(path, options)
    }
    return signals
  })
  const untilPolling = (isPolling: boolean) =>
    until(`polling is ${isPolling}`,
      async () => await polls.evaluate(signals => signals.some(({ aborted }) => !aborted)) === isPolling)
  for (const isHidden of [false, true, false]) {
    await page.evaluate(value =>
      Object.defineProperty(document, 'hidden', { value, configurable: true })
        .dispatchEvent(new Event('visibilitychange')), isHidden)
    await untilPolling(!isHidden)
  }
  t.same(errors, [])
})
