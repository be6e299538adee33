// The README's commands work in a new lab, and are the ones that `scripts/lab up` prints.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { exec } from '../../src/base/exec.ts'
import { examplesOf } from '../harness/examples.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { runPage } from '../harness/pages.ts'
import { DEADLINE_MS } from '../harness/wait.ts'
import { README_PAGE } from './readme-page.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', bare: false, needs: { tools: ['curl', 'ping', 'tcpdump'] } })
const read = (path: string) => readFileSync(join(ROOT, path), 'utf8')

lab.test('up prints the commands of the README', async t => {
  const commands = examplesOf(read(README_PAGE.path)).map(({ command }) => `${command}\n`)
  t.equal(read('scripts/lab.d/first-steps.txt'), commands.join(''))
  t.match(await exec([join(ROOT, 'scripts/lab'), 'up', '--name', lab.name], DEADLINE_MS),
    { code: 0, stdout: commands.join('  ') })
})

lab.test('they print what the README shows', t => runPage(t, lab, README_PAGE))

lab.test('the clean-up removes what they created', async t => {
  await lab.sh('node1', /`(tapmesh rm [^`]+)`/.exec(read(README_PAGE.path))![1]!)
  t.notMatch(await lab.tapmesh('node1', 'network', 'ls'), 'intro')
})
