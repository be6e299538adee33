// What the pages of docs/ show is typed in a lab and prints what the pages say. With DOCS=write the
// pages get what was printed, where that differs: `DOCS=write scripts/test documents`, then look at the difference.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { differences, ExampleRunner, examplesOf, writeOutputs } from '../harness/examples.ts'
import { Lab } from '../harness/lab.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const TOOLS = ['curl', 'jq', 'drill', 'dig', 'nslookup', 'ping', 'tcpdump', 'nft']

/** Pages that are typed from the first example to the last, and those with the same ones. */
const PAGES = [
  { page: 'docs/tutorial.md', same: ['docs/tutorial.zh-CN.md'], peers: 'none', timers: {} },
  { page: 'docs/reference/api.md', same: [], peers: 'cluster', timers: {} },
  // It waits for nodes to be declared dead.
  { page: 'docs/reference/lab.md', same: [], peers: 'cluster', timers: { failureDetectionMultiplier: 2 } },
] as const

const read = (page: string) => readFileSync(join(ROOT, page), 'utf8')

for (const { page, same, peers, timers } of PAGES) {
  const examples = examplesOf(read(page))
  const daemons = !examples[0]!.command.startsWith('scripts/lab up')
  const lab = new Lab({ nodes: 3, peers, timers, daemons, needs: { tools: TOOLS } })
  t.test(page, { skip: lab.lacks }, async t => {
    t.teardown(() => lab.down())
    for (const other of same) {
      t.same(examplesOf(read(other)).map(({ output, command }) => [command, output]),
        examples.map(({ output, command }) => [command, output]), `${other} shows the same`)
    }
    // A page that begins with "scripts/lab up" finds hosts that have the timers of tests, and starts their daemons.
    await lab.up()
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
