// Entry of bench/names: what DNS queries on a host cost its packet path.
import { join } from 'node:path'
import { exec } from '../../src/base/exec.ts'
import { BenchError } from '../common/error.ts'
import { closeOnSignals, integerOf, runCommand } from '../common/runner.ts'
import { median, quantile } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'

const LAB = join(import.meta.dirname, '../../scripts/lab')
const ASKER = join(import.meta.dirname, 'names-asker.py')
const STEP_MAX_MS = 120_000

const COMMAND = {
  name: 'bench/names',
  summary: 'ping between tasks of two hosts, with and without a task that looks up names.',
  operands: '[ROUNDS [LOOKUPS_PER_SECOND]]',
  options: {},
  notes: 'The defaults are 5 rounds and 1000 lookups per second.',
} as const

async function lab(action: string, ...words: string[]): Promise<string> {
  const { code, stderr, stdout } = await exec([LAB, action, '--name', 'names', ...words], STEP_MAX_MS)
  if (code !== 0) throw new BenchError(`lab ${action} ${words.join(' ')}: ${stderr.trim()}`)
  return stdout.trim()
}

const tapmesh = (node: string, ...words: string[]): Promise<string> => lab('exec', node, '--', 'tapmesh', ...words)
const inTask = (task: string, ...argv: string[]): Promise<string> =>
  lab('exec', 'node1', '--', 'ip', 'netns', 'exec', `tm-${task}`, ...argv)
const summaryOf = (timesUs: readonly number[]): string =>
  `p50 ${median(timesUs).toFixed(0)} us, p99 ${quantile(timesUs, 0.99).toFixed(0)} us`

async function measure(address: string, rate: number): Promise<void> {
  const [pings, lookups] = await Promise.all([inTask('near', 'ping', '-i', '0.005', '-c', '2000', address),
    rate === 0 ? null : inTask('asker', 'python3', ASKER, 'far', String(rate), '12').then(JSON.parse)])
  const timesUs = [...pings.matchAll(/time=([\d.]+) ms/g)].map(([, ms]) => Number(ms) * 1000)
  console.log(`${rate === 0 ? 'idle   ' : 'lookups'}  ${timesUs.length} pings, ${summaryOf(timesUs)}`)
  if (lookups === null) return
  console.log(`         ${lookups.queries} queries, ${lookups.timesUs.length} responses, ${summaryOf(lookups.timesUs)}`)
}

await runCommand(COMMAND, async (_, operands) => {
  const rounds = integerOf('ROUNDS', operands[0], 5, 100)
  const rate = integerOf('LOOKUPS_PER_SECOND', operands[1], 1000, 1_000_000)
  const close = async (): Promise<void> => void await lab('down')
  await lab('up', '--bare', '--nodes', '2')
  closeOnSignals(close)
  try {
    await tapmesh('node1', 'network', 'create', 'demo')
    for (const [node, task] of [['node1', 'asker'], ['node1', 'near'], ['node2', 'far']] as const) {
      await tapmesh(node, 'run', '-d', '--name', task, '--network', 'demo')
    }
    const address = await inTask('asker', 'dig', '+short', '@127.0.0.11', 'far')
    await takeTurns([0, rate], rounds, perSecond => measure(address, perSecond))
  } finally {
    await close()
  }
  return 0
})
