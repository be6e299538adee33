// A browser on a lab host, which sees that host's names and addresses.
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Browser, chromium, type Page } from 'playwright-core'
import type { Lab } from '../harness/lab.ts'

const LAUNCH_TIMEOUT_MS = 60_000
const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

/** The caller closes the browser, which also removes its temporary files. */
export async function openBrowser(lab: Lab, host: string): Promise<Browser> {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-browser-'))
  const path = join(folder, 'chromium')
  const words = lab.words(host, ['chromium']).map(word => `'${word}'`).join(' ')
  writeFileSync(path, `#!/bin/sh\nexec ${words} "$@"\n`)
  chmodSync(path, 0o755)
  const browser = await chromium.launch({ executablePath: path, args: ['--no-sandbox'], timeout: LAUNCH_TIMEOUT_MS })
  browser.on('disconnected', () => rmSync(folder, { recursive: true, force: true }))
  return browser
}

/** The accessibility violations that axe-core finds, one per line. */
export async function barriersOf(page: Page): Promise<string[]> {
  if (!await page.evaluate(() => 'axe' in globalThis)) await page.evaluate(AXE)
  return page.evaluate(async () => {
    type Found = { impact: string; id: string; nodes: { html: string; failureSummary: string }[] }
    const { axe } = globalThis as unknown as { axe: { run(): Promise<{ violations: Found[] }> } }
    const { violations } = await axe.run()
    return violations.filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .flatMap(({ id, nodes }) => nodes.map(({ failureSummary, html }) => `${id}: ${html}: ${failureSummary}`))
  })
}
