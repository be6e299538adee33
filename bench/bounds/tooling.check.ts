// How long the scripts take once everything is installed.
import { join } from 'node:path'
import t from 'tap'
import { Lab, ROOT } from '../../native-tests/harness/lab.ts'
import { exec } from '../../src/base/exec.ts'
import { checkBound, durationMs } from './bound.ts'

const TIMEOUT_MS = 600_000
const lab = new Lab({ nodes: 3, daemons: false, timers: false })
const skip = lab.lacks

async function script(name: string, ...args: string[]): Promise<void> {
  const { code, stderr } = await exec([join(ROOT, 'scripts', name), ...args], TIMEOUT_MS)
  if (code !== 0) throw new Error(`scripts/${name}: exit ${code}: ${stderr}`)
}

t.test('setup with nothing to do', { skip }, async t => {
  await script('setup')
  checkBound(t, 'scripts/setup, second run', await durationMs(() => script('setup')), { unit: 'ms', max: 1000 })
})

t.test('a lab of three nodes without daemons', { skip }, async t => {
  t.teardown(() => lab.down())
  checkBound(t, 'scripts/lab up --no-daemon', await durationMs(() => lab.up()), { unit: 'ms', max: 10_000 })
})

t.test('the demo', { skip }, async t => {
  checkBound(t, 'scripts/demo', await durationMs(() => script('demo', '--name', lab.name)), { unit: 'ms', max: 60_000 })
})
