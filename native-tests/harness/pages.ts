// Tests that run the examples of manual pages in a lab and compare the output with the page (native-tests/README.md).
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { differences, type ExampleOptions, ExampleRunner, examplesOf, IS_WRITING, writeOutputs } from './examples.ts'
import { Lab, type LabOptions, ROOT } from './lab.ts'

export type Page = ExampleOptions & Readonly<{
  /** From the root of the repository. */
  path: string
  /** Pages that must have the same commands and output. */
  translations?: readonly string[]
  /** Prepares what the page assumes but does not show. */
  setUp?: (lab: Lab) => Promise<unknown>
}>

const examplesIn = (path: string) => examplesOf(readFileSync(join(ROOT, path), 'utf8'))
const sessionIn = (path: string) => examplesIn(path).map(({ host, command, output }) => ({ host, command, output }))

async function runPage(t: Test, lab: Lab, page: Page): Promise<void> {
  const { path, translations = [] } = page
  const examples = examplesIn(path)
  t.ok(examples.length > 0, 'it has examples')
  for (const other of translations) t.same(sessionIn(other), sessionIn(path), `${other} has the same examples`)
  await page.setUp?.(lab)
  const runner = new ExampleRunner(lab, page)
  t.teardown(() => runner.close())
  const outputs = new Map<number, string[]>()
  for (const [n, example] of examples.entries()) {
    const printed = await runner.run(example)
    const differing = differences(example.output, printed, page.varying)
    if (differing.length > 0) outputs.set(n, printed)
    t.same(differing, [], `${path}:${example.line}: ${example.command.split('\n')[0]}`)
  }
  if (IS_WRITING) writeOutputs([path, ...translations], outputs)
}

/** Runs the pages in order, in one new lab. Each finds what the previous ones left. PAGES=TEXT selects some by path. */
export function testPages(options: LabOptions, pages: readonly Page[]): void {
  const selected = pages.filter(({ path }) => path.includes(process.env['PAGES'] ?? ''))
  if (selected.length === 0) return
  const lab = new Lab(options)
  t.test(`a lab for ${selected.map(({ path }) => path).join(', ')}`, { skip: lab.lacks }, async t => {
    t.teardown(() => lab.down())
    await lab.up()
    for (const page of selected) await t.test(page.path, t => runPage(t, lab, page))
  })
}
