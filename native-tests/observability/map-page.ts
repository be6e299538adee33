// Reads the service map in a browser, and serves it for a made-up cluster.
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core'
import { execFileSync } from 'node:child_process'
import { type Client, type ClusterFlowView, makeClient } from '../../src/api/client.ts'
import { serveMadeUp, TRACED } from '../../src/api/ui/cluster.test-kit.ts'
import { makeEnd } from '../../src/api/ui/map.test-kit.ts'
import { startUi } from '../../src/api/ui/server.ts'
import { STACK_LABEL } from '../../src/cluster/services/spec/stack-label.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

export const DESKTOP = { width: 1440, height: 900 }, PHONE = { width: 390, height: 844 }

export const boxOf = (page: Page, id: string): Locator => page.locator(`.map-box[data-id="${id}"]`)
export const labelOf = (page: Page, id: string): Locator => page.locator(`.map-label[data-id="${id}"]`)

/** `service:a>service:b>80/tcp answered`, sorted. */
export function edgesOf(page: Page): Promise<string[]> {
  return page.locator('.map-edge').evaluateAll(all =>
    all.map(edge => `${edge.getAttribute('data-id')} ${/is-(\w+)/.exec(edge.getAttribute('class')!)![1]}`).sort()
  )
}

export function positionsOf(page: Page): Promise<Record<string, string>> {
  return page.locator('.map-box rect').evaluateAll(all =>
    Object.fromEntries(
      all.map(
        rect => [rect.parentElement!.getAttribute('data-id'), `${rect.getAttribute('x')} ${rect.getAttribute('y')}`],
      ),
    )
  )
}

/** "LABEL covers EDGE" for each label that lies on a drawn line or arrow. @param edges selects the edges */
export function coveredEdges(page: Page, edges = '.map-edge'): Promise<string[]> {
  return page.locator(edges).evaluateAll(all => {
    const labels = [...document.querySelectorAll<SVGGraphicsElement>('.map-label')]
      .map(label => ({ id: label.dataset['id'], box: label.getBBox() }))
    return all.flatMap(edge => {
      const points = [...edge.querySelectorAll<SVGPathElement>('.map-line, .map-arrow')].flatMap(path =>
        Array.from({ length: path.getTotalLength() / 2 }, (_, n) => path.getPointAtLength(2 * n))
      )
      return labels.filter(({ box }) =>
        points.some(({ x, y }) => x > box.x && x < box.x + box.width && y > box.y && y < box.y + box.height)
      ).map(({ id }) => `${id} covers ${edge.getAttribute('data-id')}`)
    })
  })
}

/**
 * Waits until the layout is final.
 * @param errors receives the web UI's exceptions and violations of its CSP
 */
export async function openMap(browser: Browser, url: string, errors: string[],
  options: BrowserContextOptions = {}): Promise<Page> {
  const page = await browser.newPage({ viewport: DESKTOP, locale: 'en-US', ...options })
  page.setDefaultTimeout(DEADLINE_MS)
  page.on('pageerror', error => errors.push(String(error)))
  page.on('console', message => message.text().includes('Content Security Policy') && errors.push(message.text()))
  await page.goto(url)
  await page.locator('.map[data-settled=true]').waitFor()
  return page
}

/** The web UI on loopback, with a browser. The caller may replace `state.flows`. */
export async function serveMap({ flows, services }: { services: string[]; flows: ClusterFlowView[] }) {
  const cluster = await serveMadeUp({ nodes: 2, tasksOfNode: services.length, services: services.length })
  cluster.services = cluster.services.map((service, n) => {
    const { name, stack } = makeEnd(services[n]!)
    return { ...service, name, spec: { ...service.spec, labels: stack === null ? {} : { [STACK_LABEL]: stack } } }
  })
  const state = { flows }
  const client: Client = {
    ...makeClient({ socketPath: cluster.socketPath }),
    clusterFlows: async () => ({ flows: state.flows, nodes: [], notes: [] }),
    whatIf: async () => ({ ...TRACED, startedAt: null }),
  }
  const ui = await startUi({ client, host: '127.0.0.1', port: 0, proxies: [], token: null })
  const executablePath = execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim()
  const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] })
  const close = async (): Promise<void> => {
    await browser.close()
    ui.close()
    cluster.close()
  }
  return { url: `http://127.0.0.1:${ui.port}/`, browser, state, close }
}
