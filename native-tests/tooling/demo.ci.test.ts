// scripts/demo: what it shows, and what happens when it is interrupted or its lab exists already.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { Lab, ROOT } from '../harness/lab.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { checkDemoOutput } from './demo-output.ts'

const lab = new Lab({ nodes: 1, daemons: false, needs: { tools: ['ping', 'curl', 'tcpdump'] } })
const skip = lab.lacks
const DEMO = join(ROOT, 'scripts', 'demo')
const demo = () => exec([DEMO, '--name', lab.name], 10 * DEADLINE_MS)
const hasLab = () => existsSync(`/run/tapmesh-lab/${lab.name}`)

if (skip === false) {
  lab.guard()
  t.teardown(() => lab.down())
}

/** Starts a demo in its own process group, as a shell does, and waits until it has created its hosts. */
async function startDemo(): Promise<{ signal: (name: NodeJS.Signals) => void; exited: Promise<unknown[]> }> {
  const child = spawn(DEMO, ['--name', lab.name], { detached: true, stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(child, 'exit')
  let output = ''
  child.stdout.on('data', data => { output += data })
  await until('the demo starts its daemons', () => output.includes('$ scripts/lab up'), 5 * DEADLINE_MS)
  return { signal: name => process.kill(-child.pid!, name), exited }
}

t.test('the demo rejects bad options in one line', async t => {
  for (const words of [['--fast'], ['--name'], ['--name', 'Two Words']]) {
    t.match(await exec([DEMO, ...words]), { code: 2, stderr: /^demo: .*; see scripts\/demo --help\n$/ })
  }
})

t.test('the demo does not touch a lab that it did not create', { skip }, async t => {
  await lab.up()
  t.match(await demo(), { code: 1, stderr: /^demo: a lab named .* exists already; .*scripts\/lab down.*\n$/ })
  t.equal((await lab.run('node1', 'true')).code, 0)
  await exec([join(ROOT, 'scripts', 'lab'), 'down', '--name', lab.name], DEADLINE_MS)
})

t.test('Ctrl-C ends the demo and removes its lab', { skip }, async t => {
  const { exited, signal } = await startDemo()
  signal('SIGINT')
  t.same(await exited, [130, null])
  t.notOk(hasLab())
})

t.test('of two demos that start together, one runs and the other names it', { skip }, async t => {
  const demos = [0, 1].map(() => spawn(DEMO, ['--name', lab.name], { detached: true, stdio: ['ignore', 'ignore', 'pipe'] }))
  const ends = demos.map(async (child, index) => ({
    index, stderr: (await child.stderr.toArray()).join(''), code: child.exitCode ?? (await once(child, 'exit'))[0],
  }))
  const first = await Promise.race(ends)
  const other = demos[1 - first.index]!
  t.match(first, { code: 1, stderr: `another demo is running as process ${other.pid};` })
  process.kill(-other.pid!, 'SIGINT')
  await Promise.all(ends)
  t.notOk(hasLab())
})

t.test('the demo replaces the lab of a killed demo, shows everything, and leaves nothing', { skip }, async t => {
  const { exited, signal } = await startDemo()
  signal('SIGSTOP')
  t.match(await demo(), { code: 1, stderr: /^demo: another demo is running as process \d+; .*\n$/ })
  signal('SIGKILL')
  await exited
  t.ok(hasLab())
  const { code, stdout, stderr } = await demo()
  t.same({ code, stderr }, { code: 0, stderr: '' })
  t.match(stdout, 'which an interrupted demo left behind')
  checkDemoOutput(t, stdout)
  t.notOk(hasLab())
})
