// What the pages of docs/ show is typed in a lab and prints what the pages say. With DOCS=write the
// pages get what was printed, where that differs: `DOCS=write scripts/test --native 760`, then look at the difference.
// May run beside another test; takes long.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { differences, ExampleRunner, examplesOf, writeOutputs } from '../harness/examples.ts'
import { Lab } from '../harness/lab.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const TOOLS = ['curl', 'jq', 'drill', 'dig', 'nslookup', 'ping', 'tcpdump', 'nft']

/** Pages that are typed from the first example to the last, and those with the same ones. */
const PAGES = [
  { page: 'docs/TOUR.md', same: ['docs/TOUR.zh-CN.md'], peers: 'none' },
  { page: 'docs/API.md', same: [], peers: 'cluster' },
  { page: 'docs/LAB.md', same: [], peers: 'cluster' },
] as const

const read = (page: string) => readFileSync(join(ROOT, page), 'utf8')

t.setTimeout(900_000)

for (const { page, same, peers } of PAGES) {
  const lab = new Lab({ nodes: 3, peers, needs: { tools: TOOLS } })
  t.test(page, { skip: lab.lacks }, async t => {
    t.teardown(() => lab.down())
    const examples = examplesOf(read(page))
    for (const other of same) {
      t.same(examplesOf(read(other)).map(({ output, command }) => [command, output]),
        examples.map(({ output, command }) => [command, output]), `${other} shows the same`)
    }
    lab.guard()
    // Else the page itself begins with it.
    if (!examples[0]!.command.startsWith('scripts/lab up')) await lab.up()
    const runner = new ExampleRunner(lab)
    const outputs = new Map<number, string[]>()
    for (const [n, example] of examples.entries()) {
      const printed = await runner.run(example)
      const differing = differences(example.output, printed)
      if (differing.length > 0) outputs.set(n, printed)
      t.same(differing, [], `${page}:${example.line}: ${example.command}`)
    }
    if (process.env['DOCS'] === 'write') writeOutputs([page, ...same], outputs)
  })
}
