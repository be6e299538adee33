// The web UI of `tapmesh ui` in a browser, against a live cluster.
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import t from 'tap'
import { sized } from '../../src/base/sizes.test-kit.ts'
import { barriersOf, openBrowser } from './browser.ts'
import { DEATH_DEADLINE_MS } from '../harness/cluster.ts'
import { deployNetwork, untilBalanced, untilServing, WHOAMI } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { untilLed, untilRunning, untilSteered } from '../harness/services.ts'
import { typedAt } from '../harness/typed.ts'
import { untilReached } from '../harness/traffic.ts'
import { DEADLINE_MS, until, within } from '../harness/wait.ts'

const NODE = 'node1'
const URL = 'http://127.0.0.1:4780/'
const TOKEN = 'a token that nobody guesses'.replaceAll(' ', '-')
const IN_MYNET = [{ network: 'mynet' }]
const MARKUP = '<img src=x onerror=document.title=1>'

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 3 },
  needs: { tools: ['chromium', 'curl', 'ping', 'pgrep', 'script', 'ss'] } })
let browser: Awaited<ReturnType<typeof openBrowser>>
let page: Page
/** Errors and warnings from the browser. */
const complaints: string[] = []

t.teardown(() => browser?.close())

async function openPage(url = URL, options: Parameters<typeof browser.newPage>[0] = {}): Promise<Page> {
  // Without a GPU, animations keep a CPU busy.
  const opened = await browser.newPage({ viewport: { width: 1440, height: 1000 }, locale: 'en-US',
    reducedMotion: sized('reduce', 'no-preference'), ...options })
  opened.setDefaultTimeout(DEADLINE_MS)
  opened.on('console', message => {
    const { url } = message.location()
    // The view of a service may ask for its tasks once more before it learns of the removal.
    if (url.endsWith('/tasks') && message.text().includes('404')) return
    if (message.type() === 'error' || message.type() === 'warning') complaints.push(`${url}: ${message.text()}`)
  })
  opened.on('pageerror', error => complaints.push(String(error)))
  await opened.goto(url)
  return opened
}

const show = (view: string, on = page) => on.locator('.top nav').getByRole('link', { name: view }).click()
/** If doctor finds a transient error on a busy machine, it runs again only after a minute. */
const untilHealthy = () => page.locator('header').getByRole('link', { name: 'Healthy' }).waitFor({ timeout: 3 * DEADLINE_MS })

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
  await page.locator('nav [aria-current]', { hasText: 'Map' }).waitFor()
  await show('Nodes')
  await page.locator('.card', { hasText: NODE }).getByText('manager').waitFor()
  await page.locator('.card', { hasText: 'node2' }).getByRole('button', { name: /^b / }).waitFor()
  await lab.client(NODE).createService(
    { name: 'web', networks: IN_MYNET, replicas: 2, ports: [{ published: 8080, target: 80 }], command: WHOAMI })
  await show('Services')
  await page.locator('.services', { hasText: 'web' }).waitFor()
  await page.locator('.services', { hasText: '2/2 running' }).waitFor()
})

lab.test('traffic between the nodes is animated', async () => {
  await show('Nodes')
  const traffic = lab.start(`${NODE}/a`, 'ping', '-q', '-i', '0.01', '-s', '1000', await addressOf('b'))
  await page.locator('.cables path.flow').first().waitFor({ state: 'attached' })
  await page.locator('.card', { hasText: NODE }).getByText(/out [1-9]\S* [kM]bit\/s/).waitFor()
  await traffic.stop()
})

lab.test('a packet is sent and drawn for each of the three paths', async t => {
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
  await show('Trace')
  for (const [title, verdict, steps] of ways) {
    await page.getByRole('button', { name: `Trace: ${title}` }).click()
    await page.locator('.way h3', { hasText: verdict }).waitFor()
    t.ok(await page.locator('.way circle').count() >= steps, title)
    t.match(await page.locator('.way ol').innerText(), /\d µs/)
  }
  await page.locator('.traced').getByText(ways[0]![1]).click()
  await page.locator('.way ol').getByText('through the tunnel to node2').waitFor()
})

lab.test('a denial is no alarm, and its row disappears once the connection is allowed', async t => {
  const vip = await untilBalanced(lab, 'web', 'mynet', 2)
  const connect = () => lab.run(`${NODE}/a`, 'curl', '-s', '--max-time', '2', `http://${vip}/`)
  await show('Nodes')
  await lab.tapmesh(NODE, 'policy', 'create', 'to-web', '--to', 'service=web', '--from', 'network=ingress', '--port', '80')
  await until('the drop', () => connect().then(() => page.locator('.drops').getByText('no network policy').count()).then(Boolean))
  t.equal(await page.locator('.card, .drops .bad').getByText('no network policy').count(), 0)
  await untilHealthy()
  await show('Policies')
  await page.getByRole('row', { name: 'to-web' }).getByText('network=ingress on 80/tcp').waitFor()
  const denied = page.getByRole('row', { name: 'denied a web 80/tcp' })
  await denied.getByRole('button', { name: 'Trace' }).click()
  await page.locator('.way').getByText('policy to-web').first().waitFor()
  await page.goBack()
  await denied.waitFor()
  await lab.tapmesh(NODE, 'policy', 'create', 'inside', '--to', 'service=web', '--from', 'network=mynet', '--port', '80')
  await until('the row to disappear', async () => (await connect()).code === 0 && await denied.count() === 0)
})

lab.test('search leads to a network, whose link can be shared', async t => {
  const { subnet, vni } = await lab.client(NODE).network('mynet')
  await page.getByRole('searchbox').pressSequentially(`vni ${vni}`)
  await page.getByRole('heading', { name: '1 result' }).waitFor()
  await page.keyboard.press('Enter')
  await page.waitForURL(`${URL}#/networks/mynet`)
  await page.reload()
  t.match(await page.locator('.properties').innerText(), new RegExp(`${subnet}.*${vni}.*not encrypted`, 's'))
})

lab.test('a drop is explained in both languages and themes, accessibly, and does not blame a healthy node', async t => {
  await lab.client(NODE).createService({ name: 'db', networks: IN_MYNET, replicas: 0, command: ['sleep', 'infinity'] })
  const vip = await untilBalanced(lab, 'db', 'mynet', 0)
  await show('Nodes')
  for (const [colorScheme, language, words] of [
    ['light', '简体中文', /frames?: the service has no available backend/],
    ['dark', 'English', /帧：服务没有可用的后端/],
  ] as const) {
    // Drops are shown for a minute, which a busy machine may need for the first half of this.
    await lab.run(`${NODE}/a`, 'curl', '-s', '--max-time', '60', `http://${vip}:5432/`)
    await page.emulateMedia({ colorScheme })
    await page.locator('.drops .bad').getByText(words).waitFor()
    t.equal(await page.locator('.card').getByText(words).count(), 0)
    t.same(await barriersOf(page), [], colorScheme)
    await page.getByRole('button', { name: language }).click()
  }
  await page.emulateMedia({ colorScheme: 'light' })
})

lab.test('user-supplied text is shown as text', async t => {
  await lab.client(NODE).createService({ name: 'odd', networks: IN_MYNET, command: [MARKUP] })
  await page.locator('header').getByRole('link', { name: 'odd: 0/1 running' }).click()
  await page.getByRole('row', { name: 'odd.1' }).getByText(MARKUP).first().waitFor()
  await page.getByText('only with tapmesh ui --token').waitFor()
  t.equal(await page.locator('img[onerror]').count(), 0)
  t.equal(await page.title(), 'tapmesh')
  await lab.client(NODE).removeService('odd')
  await page.getByText('It may have been removed').waitFor()
  await untilHealthy()
})

lab.test('requests with a foreign host name or origin are refused', async t => {
  const statusOf = (...words: string[]): Promise<string> =>
    lab.out(NODE, 'curl', '-s', '-o', '/dev/null', '-w', '%{http_code}', '--max-time', '60', ...words)
  t.equal(await statusOf('-H', 'Host: evil.example', URL), '403')
  t.equal(await statusOf('-H', 'Origin: http://evil.example', `${URL}events`), '403')
  t.equal((await lab.run('client', 'curl', '-s', '--max-time', '60', 'http://192.168.56.11:4780/')).code, 7)
  const second = await lab.run(NODE, 'tapmesh', 'ui')
  t.match(second, { code: 1,
    stderr: 'tapmesh: 127.0.0.1:4780 is already in use; specify another port with --listen\n' })
})

lab.test('the nodes view shows who holds a floating address', async t => {
  const { address, node } = await lab.client(NODE).createFloatingAddress({ address: '192.168.56.10' })
  await show('Nodes')
  const box = page.locator('section', { hasText: 'Floating addresses' })
  await box.getByRole('link', { name: node!.name }).waitFor()
  t.match(await box.innerText(), address)
  t.same(await barriersOf(page), [])
  await lab.client(NODE).removeFloatingAddress(address)
  await box.waitFor({ state: 'detached' })
})

lab.test('remote access needs a token, with which services can be scaled', async t => {
  t.same(complaints, [], 'so far the browser had nothing to complain of')
  await lab.sh('node2', `echo ${TOKEN} >/run/token`)
  const ui = lab.start('node2', 'tapmesh', 'ui', '--listen', '192.168.56.12:4780', '--token-file', '/run/token')
  const url = await answering(ui)
  t.equal(url, 'http://192.168.56.12:4780/')
  const other = await openPage(`${url}#/services/web`)
  await other.getByLabel('Token').fill('a-wrong-one')
  await other.getByRole('button', { name: 'Open' }).click()
  await other.getByText('invalid token').waitFor()
  await other.getByLabel('Token').fill(TOKEN)
  await other.getByRole('button', { name: 'Open' }).click()
  await show('Services')
  await other.getByRole('button', { name: 'Scale up web' }).click()
  await untilRunning(lab, NODE, 'web', 3)
  await page.locator('.services', { hasText: '3/3 running' }).waitFor()
  t.notOk((await lab.sh('node2', 'cat /proc/[0-9]*/cmdline 2>/dev/null || true')).includes(TOKEN))
  await other.close()
  await ui.stop('SIGINT')
})

lab.test('a crash on another node leads to its logs, and the views fit a phone and are accessible', async t => {
  await lab.tapmesh(NODE, 'service', 'create', '-d', '--name', 'shop_report', '--network', 'mynet', '--label',
    'com.docker.stack.namespace=shop', '--constraint', 'node.hostname==node3', '--restart-max-attempts', '1', '--',
    'sh', '-c', `echo '${MARKUP}'; exit 3 # secret-word`)
  await lab.run(`${NODE}/a`, 'curl', '-s', '--max-time', '2', `http://${await untilBalanced(lab, 'web', 'mynet', 3)}:81/`)
  const ui = lab.start(NODE, 'tapmesh', 'ui', '--listen', '127.0.0.1:4781', '--token')
  const other = await openPage(await answering(ui))
  await other.locator('header').getByRole('link', { name: 'shop_report: 0/1 running' }).click()
  await other.getByRole('row', { name: /failed.*node3.*exit \(3\)/ }).first().getByRole('link', { name: 'Logs' }).click()
  await other.getByRole('link', { name: 'Show all tasks' }).waitFor()
  await other.locator('.logs').getByText(MARKUP).waitFor()
  t.equal(await other.locator('img[onerror]').count(), 0)
  t.notMatch(other.url(), /token/)
  t.notMatch(await other.content(), /secret-word/)
  const views = { services: 'Stack shop|堆栈 shop', 'services/shop_report': 'onerror', networks: 'VNI', policies: 'service=web',
    nodes: 'bit/s', trace: 'VXLAN', health: 'tapmesh doctor' }
  for (const [width, colorScheme, language] of [[1280, 'dark', '简体中文'], [375, 'light', 'English']] as const) {
    await other.getByRole('button', { name: language }).click()
    await other.setViewportSize({ width, height: 720 })
    await other.emulateMedia({ colorScheme })
    for (const [view, text] of Object.entries(views)) {
      await other.goto(`http://127.0.0.1:4781/#/${view}`)
      await other.locator('main', { hasText: new RegExp(text) }).waitFor()
      t.same(await barriersOf(other), [], `${view}, ${colorScheme}`)
      t.equal(await other.evaluate(() => document.documentElement.scrollWidth), width, `${view} fits ${width} px`)
      const directory = process.env['SCREENSHOTS']
      if (directory) await other.screenshot({ path: join(directory, `ui-${width}-${view.replace('/', '-')}.png`) })
    }
  }
  await show('Networks', other)
  await other.getByRole('heading', { name: 'Networks' }).waitFor()
  await other.close()
  await ui.stop('SIGINT')
})

lab.test('in a terminal, only commands are wider than the window', async t => {
  for (const [command, columns, expected] of [['service ps shop_report', 100, /shop_report\.1/], ['policy ls', 60, /80\/tcp/],
    ['doctor -v', 60, /^ +tapmesh service logs --tail 20 shop_report$/m]] as const) {
    const lines = await typedAt(lab, NODE, `tapmesh ${command} 2>/dev/null; true`, columns)
    t.match(lines.join('\n'), expected)
    t.same(lines.filter(line => line.length > columns && !/^ {2}\S|^ *`?tapmesh /.test(line)), [], command)
  }
  await lab.client(NODE).removeService('shop_report')
})

lab.test('a rollout raises no alarm, but a rollback does', async t => {
  await untilHealthy()
  const seen = await page.locator('.top .status').evaluateHandle(status => {
    const texts: string[] = []
    new MutationObserver(() => texts.push(status.textContent)).observe(status, { subtree: true, childList: true, characterData: true })
    return texts
  })
  await page.goto(`${URL}#/services/web`)
  await lab.tapmesh(NODE, 'service', 'update', '-d', '--env-add', 'A=1', '--update-parallelism', '0', '--update-monitor', '1s', 'web')
  await page.getByText('update completed').waitFor()
  t.notMatch((await seen.jsonValue()).join(), /web:/)
  await lab.tapmesh(NODE, 'service', 'rollback', '-d', 'web')
  await page.locator('header').getByRole('link', { name: 'web: update rolled back' }).waitFor()
  await lab.client(NODE).removeService('web')
})

lab.test('Ctrl-C stops it, even while a browser has it open', async t => {
  const ui = lab.start(NODE, 'tapmesh', 'ui', '--listen', '127.0.0.1:0', '--token')
  const url = await answering(ui)
  t.match(url, /^http:\/\/127\.0\.0\.1:\d+\/#token=[\w-]{32}$/)
  const other = await openPage(url)
  await show('Nodes', other)
  t.notMatch(other.url(), /token/)
  const pid = (await lab.out(NODE, 'pgrep', '-f', 'ui --listen 127.0.0.1:0')).trim().split('\n')[0]!
  await lab.out(NODE, 'kill', '-INT', pid)
  t.equal(await within('its end', ui.ended), 0)
  await other.getByText('Cannot reach the web UI server').waitFor()
  await other.locator('header').getByText('Health unknown').waitFor()
  await other.close()
})

lab.test('the header reports down nodes and a lost majority', async t => {
  const others = ['node2', 'node3']
  await until('a majority', async () => /^tapmesh_manager_majority 1$/m.test(await lab.client(NODE).metrics()))
  for (const node of others) await lab.daemon(node, 'kill')
  await page.locator('header').getByRole('link', { name: 'No majority of managers: node2, node3 down' })
    .waitFor({ timeout: DEATH_DEADLINE_MS })
  t.match(await lab.client(NODE).metrics(), /^tapmesh_manager_majority 0$/m)
  await page.locator('header').getByRole('link', { name: 'node2 is down' }).click()
  await page.getByRole('heading', { name: 'Nodes / node2' }).waitFor()
  for (const node of others) await lab.daemon(node, 'start')
  await page.locator('.properties').getByText('ready').waitFor({ timeout: DEATH_DEADLINE_MS })
  await browser.close()
})

async function addressOf(task: string): Promise<string> {
  const { endpoints } = await lab.task('node2', task)
  return endpoints[0]!.address
}
