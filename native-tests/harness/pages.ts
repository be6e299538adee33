// Tests that run the examples of manual pages in a lab and compare the output with the document
// (native-tests/README.md).
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { differences, type Example, type ExampleOptions, ExampleRunner, examplesOf, type Hosts, IS_WRITING,
  writeOutputs } from './examples.ts'
import { Lab, type LabOptions, ROOT } from './lab.ts'

/** Does the work of a command that the hosts lack, such as systemctl. It returns the output, if there is any. */
export type StandIn<H> = readonly [command: RegExp, run: (example: Example, hosts: H) => Promise<string | void>]

export type Page<H = Lab> = ExampleOptions & Readonly<{
  /** From the root of the repository. */
  path: string
  /** Headings. Only the examples after the first and before the second run; by default, those of the whole page. */
  from?: string
  until?: string
  /** The path of a file with further examples, which run afterwards in the same shells. */
  sequel?: string
  /** Prompts of hosts that another test provides. Their examples do not run, but translations must have them. */
  skippedHosts?: RegExp
  /** Pages that must have the same commands and output. */
  translations?: readonly string[]
  /** Prepares what the document assumes but does not show. */
  setUp?: (hosts: H) => Promise<unknown>
  /** Tests what the document states outside its examples, after they have run. */
  check?: (t: Test, hosts: H) => Promise<void>
  standIns?: readonly StandIn<H>[]
}>

const textOf = (path: string) => readFileSync(join(ROOT, path), 'utf8')
const sessionIn = (path: string) =>
  examplesOf(textOf(path)).map(({ host, command, output }) => ({ host, command, output }))

/** The lines of a page between two of its headings. The others are empty, so that each keeps its number. */
export function partOf({ from, path, until }: Pick<Page, 'path' | 'from' | 'until'>): string[] {
  const lines = textOf(path).split('\n')
  const indexOf = (heading: string): number => {
    const index = lines.findIndex(line => /^##+ (.*)/.exec(line)?.[1] === heading)
    if (index < 0) throw new Error(`${path} has no heading "${heading}"`)
    return index
  }
  const [start, end] = [from === undefined ? 0 : indexOf(from), until === undefined ? lines.length : indexOf(until)]
  return lines.map((line, index) => index >= start && index < end ? line : '')
}

/** The first code block in `language` below a heading of a page in docs/how-to. */
export function blockOf(guide: string, from: string, language: string): string {
  const path = `docs/how-to/${guide}.md`
  const [, block] = new RegExp(`^\`{3}${language}\\n([^]*?)\\n\`{3}$`, 'm').exec(partOf({ path, from }).join('\n'))
    ?? []
  if (block === undefined) throw new Error(`${path} has no ${language} block below "${from}"`)
  return block
}

/** The file with the examples that only the test of a guide runs, such as its clean-up. */
export const sequelOf = (name: string): string => `native-tests/documents/sequels/${name}.txt`

/** Runs the examples of a page on hosts that the caller has prepared. */
export async function runPage<H extends Hosts>(t: Test, hosts: H, page: Page<H>): Promise<void> {
  const { path, sequel, standIns = [], translations = [] } = page
  for (const other of translations) t.same(sessionIn(other), sessionIn(path), `${other} has the same examples`)
  await page.setUp?.(hosts)
  const runner = new ExampleRunner(hosts, page)
  t.teardown(() => runner.close())
  const run = async (source: Pick<Page, 'path' | 'from' | 'until' | 'translations'>): Promise<void> => {
    const part = partOf(source)
    const examples = [...examplesOf(textOf(source.path)).entries()]
      .filter(([, { host, line }]) => part[line - 1] !== '' && !page.skippedHosts?.test(host))
    t.ok(examples.length > 0, 'it has examples')
    const outputs = new Map<number, string[]>()
    for (const [n, example] of examples) {
      const [, standIn] = standIns.find(([command]) => command.test(example.command)) ?? []
      const printed = standIn === undefined
        ? await runner.run(example)
        : (await standIn(example, hosts))?.trimEnd().split('\n') ?? []
      const differing = differences(example.output, printed, page.varying)
      if (differing.length > 0) outputs.set(n, printed)
      t.same(differing, [], `${source.path}:${example.line}: ${example.command.split('\n')[0]}`)
    }
    if (IS_WRITING) writeOutputs([source.path, ...source.translations ?? []], outputs)
  }
  await run(page)
  if (sequel !== undefined) await run({ path: sequel })
  await page.check?.(t, hosts)
}

/** The hosts, with these variables in the environment of every command. */
export function withEnvironment(hosts: Hosts, variables: readonly string[]): Hosts {
  const words: Hosts['words'] = (where, command) => hosts.words(where, ['env', ...variables, ...command])
  return { name: hosts.name, nodes: hosts.nodes, words }
}

/** Runs the pages in order, in one new lab. Each finds what the previous ones left. PAGES=TEXT selects some by path. */
export function testPages(options: LabOptions, pages: readonly Page[]): void {
  const selected = pages.filter(({ path }) => path.includes(process.env['PAGES'] ?? ''))
  if (selected.length === 0) return
  const lab = new Lab(options)
  t.test(`a lab for ${[...new Set(selected.map(({ path }) => path))].join(', ')}`, { skip: lab.lacks }, async t => {
    t.teardown(() => lab.down())
    await lab.up()
    for (const page of selected) await t.test(page.path, t => runPage(t, lab, page))
  })
}
