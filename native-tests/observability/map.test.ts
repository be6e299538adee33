// The service map in a browser, for a three-tier stack with a crashing service, a closed port and a denied client.
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Browser, Locator, Page } from 'playwright-core'
import t from 'tap'
import { untilBalanced, untilServing } from '../harness/deploy.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { placeOf, untilLed, untilSteered } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { barriersOf, openBrowser } from './browser.ts'
import { boxOf, coveredEdges, edgesOf, labelOf, openMap, positionsOf } from './map-page.ts'

const NETWORK = 'shop_default'
/** The lab's simulated internet. */
const INET = '198.51.100.8'
const DENIED = 'task:report>service:shop_db>5432/tcp'
const REFUSED = 'service:shop_web>service:shop_api>9090/tcp'
const PUBLISHED = 'client:192.168.56.1>service:shop_web>8080/tcp'
const OUTSIDE = `service:shop_api>outside:${INET}>443/tcp`

const server = (port: number, node: string): object => ({ command: ['tapmesh', 'whoami', '--port', String(port)],
  deploy: { placement: { constraints: [`node.hostname==${node}`] } } })
/** The web UI runs on node1, and both failing connections start on node2. */
const STACK = {
  services: { web: { ...server(80, 'node2'), ports: ['8080:80'] }, api: server(8000, 'node1'),
    db: server(5432, 'node1'), mailer: { command: ['sh', '-c', 'echo SMTP_HOST is not set; sleep 1; exit 3'] } },
  networks: { default: { attachable: true } },
  'x-tapmesh-policy': { db: { targets: ['service=db'], ingress: [{ from: ['service=api'], ports: [5432] }] } },
}

const EDGES = 6

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['chromium', 'curl', 'ss'] } })
const errors: string[] = []
const vips: Record<string, string> = {}, places: Record<string, string> = {}
let browser: Browser, page: Page, details: Locator

t.teardown(() => browser?.close())

const connect = (from: string, to: string) =>
  lab.start(from, 'sh', '-c', `while :; do curl -s -o /dev/null --connect-timeout 2 http://${to}/; sleep 1; done`)
const untilEdge = (edge: string): Promise<boolean> => until(edge, async () => (await edgesOf(page)).includes(edge))
const traced = (title: RegExp): Promise<void> =>
  page.locator('.way[data-simulated=false] h3', { hasText: title }).waitFor()
const simulated = (title: RegExp): Promise<void> =>
  page.locator('.way[data-simulated=true] h3', { hasText: title }).waitFor()

lab.test('the edges equal the traffic', async t => {
  await lab.sh('node1', `echo '${JSON.stringify(STACK)}' >/run/shop.yml`)
  await lab.tapmesh('node1', 'stack', 'deploy', '--detach', '-c', '/run/shop.yml', 'shop')
  lab.start('inet', 'tapmesh', 'whoami', '--port', '443')
  const ui = lab.start('node1', 'tapmesh', 'ui', '--listen', '127.0.0.1:0', '--token')
  for (const [name, port] of [['web', 80], ['api', 8000], ['db', 5432]] as const) {
    places[name] = await placeOf(lab, (await untilServing(lab, `shop_${name}`, 1, port))[0]!)
    vips[name] = await untilBalanced(lab, `shop_${name}`, NETWORK, 1)
  }
  await lab.tapmesh('node2', 'run', '-d', '--name', 'report', '--label', "team=Bob's $HOME; <b>", '--network', NETWORK,
    '--', 'sleep', 'infinity')
  await untilLed(lab, 'shop_web', 1)
  await untilSteered(lab, 'node1', 8080)
  await until('the outside server listens', async () => await lab.out('inet', 'ss', '-Hltn', 'sport = :443') !== '')
  connect('client', '192.168.56.11:8080')
  connect(places['web']!, `${vips['api']}:8000`)
  connect(places['web']!, `${vips['api']}:9090`)
  connect(places['api']!, `${vips['db']}:5432`)
  connect(places['api']!, `${INET}:443`)
  connect('node2/report', `${vips['db']}:5432`)
  browser = await openBrowser(lab, 'node1')
  page = await openMap(browser, await until('the address of the web UI', () => /^http:\S+/m.exec(ui.stdout)?.[0]),
    errors)
  details = page.getByRole('region', { name: 'Details' })
  const expected = [`${PUBLISHED} answered`, 'service:shop_web>service:shop_api>8000/tcp answered',
    `${REFUSED} refused`,
    'service:shop_api>service:shop_db>5432/tcp answered', `${OUTSIDE} answered`, `${DENIED} denied`].sort()
  let edges: string[] = []
  // After a timeout, the assertion shows the difference.
  await until('all edges', async () => isDeepStrictEqual(edges = await edgesOf(page), expected)).catch(() => {})
  t.same(edges, expected)
  await page.getByRole('button', { name: 'Rearrange' }).click()
})

lab.test('no label covers an edge', async t => {
  t.equal(await page.locator('.map-label').count(), EDGES)
  t.same(await coveredEdges(page), [])
})

lab.test('a crash loop is one steady problem, and one click shows its cause', async t => {
  await page.locator('.top .status', { hasText: /2 problems.*shop_mailer keeps restarting.*9090/ }).waitFor()
  const seen = await page.locator('.top .status').evaluateHandle(status => {
    const states = new Set([status.textContent + status.firstElementChild!.className])
    new MutationObserver(() => states.add(status.textContent + status.firstElementChild!.className))
      .observe(status, { subtree: true, childList: true, characterData: true, attributes: true })
    return states
  })
  const lastCrash = async () => (await lab.client('node1').service('shop_mailer')).restarting!.last.id
  const before = await lastCrash()
  await boxOf(page, 'service:shop_mailer').and(page.locator('.failing')).click()
  await details.getByText(/exit.*3/).first().waitFor()
  await details.getByText('SMTP_HOST is not set').waitFor()
  await until('another crash', async () => await lastCrash() !== before)
  t.equal(await seen.evaluate(states => states.size), 1)
  t.equal(await page.locator('.map-problems a', { hasText: 'shop_mailer' }).count(), 1)
})

lab.test('one click shows a closed port, with a trace from the other node', async t => {
  await labelOf(page, REFUSED).click()
  await details.getByText('Check that a process listens on port 9090/tcp').waitFor()
  await traced(/tcp shop_web.1 → shop_api:9090 · refused/)
  t.match(await details.locator('.way li').first().innerText(), /node2/)
  await details.getByText('Next step, on node1:').waitFor()
  t.match(await lab.sh('node1', await details.locator('.way .command code').innerText()), /LISTEN.*:8000/)
  if (process.env['DOCS'] === 'write') {
    await page.setViewportSize({ width: 1500, height: 780 })
    await page.mouse.move(0, 0)
    await page.screenshot({ path: join(ROOT, 'docs/ui.png') })
  }
})

lab.test('the closed port is listed in Health, which links back to its edge', async () => {
  await page.evaluate(() => location.assign('#/health'))
  await page.locator('.findings').getByRole('link', { name: 'shop_web → shop_api 9090/tcp: refused' }).click()
  await details.getByText('Check that a process listens on port 9090/tcp').waitFor()
})

lab.test('a published port is traced, and an outside destination is simulated', async () => {
  await labelOf(page, PUBLISHED).click()
  await traced(/:8080 · answered/)
  await labelOf(page, OUTSIDE).click()
  await simulated(/would leave through egress on node1/)
})

lab.test('in the node view, two clicks trace the TCP connections of a task on another node', async () => {
  await page.evaluate(() => location.assign('#/nodes'))
  await page.getByRole('button', { name: /^report / }).click()
  await page.getByRole('button', { name: /^shop_db.1 / }).click()
  await traced(/tcp report → shop_db:5432 · denied by policy shop_db/)
})

lab.test('one click shows the denying policy, and a command that turns the edge to "answered"', async t => {
  await page.evaluate(() => location.assign('#/map'))
  await labelOf(page, DENIED).click()
  await details.locator('a[href="#/policies/shop_db"]').waitFor()
  await traced(/tcp report → shop_db:5432 · denied by policy shop_db/)
  const command = await details.locator('.map-cause code').innerText()
  t.match(command, /--from 'label=team=Bob/)
  t.same(await barriersOf(page), [])
  // A node that responds late is missing from the map for a moment, with its boxes.
  const positionsOfWholeMap = async () => {
    await until('all edges', async () => (await edgesOf(page)).length === EDGES)
    return positionsOf(page)
  }
  const positions = await positionsOfWholeMap()
  await lab.sh('node1', command)
  await untilEdge(`${DENIED} answered`)
  t.same(await positionsOfWholeMap(), positions)
})

lab.test('an edge without traffic is simulated, also when opened from a link', async t => {
  const id = 'service:shop_web>service:shop_db>5432/tcp'
  await until('a denied connection', async () => {
    await lab.run(places['web']!, 'curl', '-s', '--connect-timeout', '2', `http://${vips['db']}:5432/`)
    return (await edgesOf(page)).includes(`${id} denied`)
  })
  await page.locator('.map-problems a', { hasText: 'shop_web → shop_db' }).click()
  await page.reload()
  await simulated(/tcp shop_web.1 → shop_db:5432 · .*denied by policy/)
  t.equal((await edgesOf(page)).length, 7, 'traces and the checks of the web UI add no edge')
  t.same(errors, [])
  await browser.close()
})
