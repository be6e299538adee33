// The page of `tapmesh ui` in a browser, before a cluster that lives.
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import t from 'tap'
import { barriersOf, openBrowser } from './browser.ts'
import { deployNetwork, untilBalanced, untilServing, WHOAMI } from '../harness/deploy.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { untilLed, untilRunning, untilSteered } from '../harness/services.ts'
import { untilReached } from '../harness/traffic.ts'
import { DEADLINE_MS, until, within } from '../harness/wait.ts'

const NODE = 'node1'
const URL = 'http://127.0.0.1:4780/'
const TOKEN = 'a token that nobody guesses'.replaceAll(' ', '-')
const IN_MYNET = [{ network: 'mynet' }]
const MARKUP = '<img src=x onerror=document.title=1>'

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['chromium', 'curl', 'ping', 'pgrep', 'ss'] } })
let browser: Awaited<ReturnType<typeof openBrowser>>
let page: Page
/** What the browser complained of. */
const complaints: string[] = []

t.teardown(() => browser?.close())

async function openPage(url = URL, options: Parameters<typeof browser.newPage>[0] = {}): Promise<Page> {
  const opened = await browser.newPage({ viewport: { width: 1440, height: 1000 }, locale: 'en-US', ...options })
  opened.setDefaultTimeout(DEADLINE_MS)
  opened.on('console', message => {
    if (message.type() === 'error' || message.type() === 'warning') complaints.push(message.text())
  })
  opened.on('pageerror', error => complaints.push(String(error)))
  await opened.goto(url)
  return opened
}

const answering = (running: { stdout: string; stderr: string }): Promise<string> =>
  until(`an address: ${running.stderr}`, () => /^http:\S+/m.exec(running.stdout)?.[0])

lab.test('it shows nodes and tasks, and a new service', async t => {
  await deployNetwork(lab, 'mynet')
  await lab.runTask(NODE, 'a', 'mynet', 'sleep', 'infinity')
  await lab.runTask('node2', 'b', 'mynet', 'sleep', 'infinity')
  const ui = lab.start(NODE, 'tapmesh', 'ui')
  t.equal(await answering(ui), URL)
  browser = await openBrowser(lab, NODE)
  page = await openPage()
  await page.locator('.card', { hasText: 'node2' }).getByRole('button', { name: /^b / }).waitFor()
  await lab.client(NODE).createService(
    { name: 'web', networks: IN_MYNET, replicas: 2, ports: [{ published: 8080, target: 80 }], command: WHOAMI })
  await page.locator('.services', { hasText: 'web' }).waitFor()
  await page.locator('.services', { hasText: '2/2 running' }).waitFor()
})

lab.test('what flows between the nodes moves', async () => {
  const traffic = lab.start(`${NODE}/a`, 'ping', '-q', '-i', '0.01', '-s', '1000', await addressOf('b'))
  await page.locator('.cables path.flow').first().waitFor({ state: 'attached' })
  await page.locator('.card', { hasText: NODE }).getByText(/out [1-9]\S* [kM]bit\/s/).waitFor()
  await traffic.stop()
})

lab.test('a packet of each of the three ways is sent and drawn', async t => {
  await untilServing(lab, 'web', 2, 80)
  await untilBalanced(lab, 'web', 'mynet', 2)
  await untilLed(lab, 'web', 2)
  for (const node of lab.nodes) await untilSteered(lab, node, 8080)
  await untilReached(lab, `${NODE}/a`, await addressOf('b'))
  const ways: [title: string, way: RegExp, steps: number][] = [
    ['Task to task', /ping a → b · answered in/, 8],
    ['To a service', /tcp a → web:80 · answered in/, 4],
    ['To a published port', /tcp .*:8080 · answered in/, 4],
  ]
  for (const [title, verdict, steps] of ways) {
    await page.getByRole('button', { name: `Trace: ${title}` }).click()
    await page.locator('.way h3', { hasText: verdict }).waitFor()
    t.ok(await page.locator('.way circle').count() >= steps, title)
    t.match(await page.locator('.way ol').innerText(), /\d µs/)
  }
  await page.locator('.traced').getByText(ways[0]![1]).click()
  await page.locator('.way ol').getByText('through the tunnel to node2').waitFor()
  if (process.env['DOCS'] === 'write') await writePicture()
})

lab.test('a drop turns red, says why in words, and is no barrier: by axe-core, light and dark, in both languages', async t => {
  await lab.client(NODE).createService({ name: 'db', networks: IN_MYNET, replicas: 0, command: ['sleep', 'infinity'] })
  const vip = await untilBalanced(lab, 'db', 'mynet', 0)
  const hurt = page.locator('.card.hurt', { hasText: NODE })
  for (const [colorScheme, language, words] of [
    ['light', '简体中文', /frames?: the service has no available backend/],
    ['dark', 'English', /帧：服务没有可用的后端/],
  ] as const) {
    // Drops are shown for a minute, which a busy machine may need for the first half of this.
    await lab.run(`${NODE}/a`, 'curl', '-s', '--max-time', '60', `http://${vip}:5432/`)
    await page.emulateMedia({ colorScheme })
    await hurt.getByText(words).waitFor()
    await page.locator('.drops').getByText(words).waitFor()
    t.same(await barriersOf(page), [], colorScheme)
    await page.getByRole('button', { name: language }).click()
  }
  await page.emulateMedia({ colorScheme: 'light' })
})

lab.test('what others have written stays text', async t => {
  await lab.client(NODE).createService({ name: 'odd', networks: IN_MYNET, command: [MARKUP] })
  const odd = page.locator('details', { hasText: 'odd' })
  await odd.locator('summary').click()
  await odd.getByText(MARKUP).first().waitFor()
  t.equal(await page.locator('img[onerror]').count(), 0)
  t.equal(await page.title(), 'tapmesh')
  await lab.client(NODE).removeService('odd')
  await odd.waitFor({ state: 'detached' })
})

lab.test('who is foreign is refused: another name, another page', async t => {
  const statusOf = (...words: string[]): Promise<string> =>
    lab.out(NODE, 'curl', '-s', '-o', '/dev/null', '-w', '%{http_code}', '--max-time', '60', ...words)
  t.equal(await statusOf('-H', 'Host: evil.example', URL), '403')
  t.equal(await statusOf('-H', 'Origin: http://evil.example', `${URL}events`), '403')
  t.equal((await lab.run('client', 'curl', '-s', '--max-time', '60', 'http://192.168.56.11:4780/')).code, 7)
  const second = await lab.run(NODE, 'tapmesh', 'ui')
  t.match(second, { code: 1,
    stderr: 'tapmesh: 127.0.0.1:4780 is already in use; specify another port with --listen\n' })
})

lab.test('beyond the host it wants a token; with it services are scaled', async t => {
  t.same(complaints, [], 'so far the browser had nothing to complain of')
  await lab.sh('node2', `echo ${TOKEN} >/run/token`)
  const ui = lab.start('node2', 'tapmesh', 'ui', '--listen', '192.168.56.12:4780', '--token-file', '/run/token')
  const url = await answering(ui)
  t.equal(url, 'http://192.168.56.12:4780/')
  const other = await openPage(url)
  await other.getByLabel('Token').fill('a-wrong-one')
  await other.getByRole('button', { name: 'Open' }).click()
  await other.getByText('invalid token').waitFor()
  await other.getByLabel('Token').fill(TOKEN)
  await other.getByRole('button', { name: 'Open' }).click()
  await other.locator('details', { hasText: 'web' }).locator('summary').click()
  await other.getByRole('button', { name: 'Scale up web' }).click()
  await untilRunning(lab, NODE, 'web', 3)
  await page.locator('.services', { hasText: '3/3 running' }).waitFor()
  t.notOk((await lab.sh('node2', 'cat /proc/[0-9]*/cmdline 2>/dev/null || true')).includes(TOKEN))
  await ui.stop('SIGINT')
})

lab.test('Ctrl-C ends it, also while its page is open', async t => {
  const ui = lab.start(NODE, 'tapmesh', 'ui', '--listen', '127.0.0.1:0', '--token')
  const url = await answering(ui)
  t.match(url, /^http:\/\/127\.0\.0\.1:\d+\/#token=[\w-]{32}$/)
  const other = await openPage(url)
  await other.locator('.card').first().waitFor()
  t.notMatch(other.url(), /token/)
  const pid = (await lab.out(NODE, 'pgrep', '-f', 'ui --listen 127.0.0.1:0')).trim().split('\n')[0]!
  await lab.out(NODE, 'kill', '-INT', pid)
  t.equal(await within('its end', ui.ended), 0)
  await other.getByText('Cannot reach the web UI server').waitFor()
  await browser.close()
})

/** For README and tour, with something to see. */
async function writePicture(): Promise<void> {
  await lab.tapmesh(NODE, 'service', 'create', '-d', '--name', 'api', '--network', 'mynet', '--replicas', '3', '--',
    'tapmesh', 'whoami')
  await untilRunning(lab, NODE, 'api', 3)
  const { vips } = await lab.api<{ vips: { address: string }[] }>(NODE, 'services/api')
  const asks = `while curl -s http://${vips[0]!.address.split('/')[0]}/ >/dev/null; do :; done`
  const traffic = [lab.start(`${NODE}/a`, 'ping', '-q', '-i', '0.002', '-s', '1400', await addressOf('b')),
    lab.start('node2/b', 'sh', '-c', asks), lab.start(`${NODE}/a`, 'sh', '-c', asks)]
  await until('the chart has a history, and drops are forgotten', async () =>
    await page.locator('.drops').count() === 0
      && (await page.locator('.chart polyline').first().getAttribute('points'))!.split(' ').length > 60, 150_000)
  await page.setViewportSize({ width: 1200, height: 1000 })
  await page.evaluate(() => scrollTo(0, 0))
  const { height, y } = (await page.locator('.packet').boundingBox())!
  await page.screenshot({ path: join(ROOT, 'docs/ui.png'), fullPage: true,
    clip: { x: 0, y: 0, width: 1200, height: Math.ceil(y + height) + 14 } })
  await page.setViewportSize({ width: 1440, height: 1000 })
  await Promise.all(traffic.map(one => one.stop('SIGKILL')))
  await lab.tapmesh(NODE, 'service', 'rm', 'api')
}

async function addressOf(task: string): Promise<string> {
  const { endpoints } = await lab.task('node2', task)
  return endpoints[0]!.address
}
