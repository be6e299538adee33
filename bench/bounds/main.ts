// Entry of bench/run --check: runs the *.check.ts files one at a time and prints each value with its bound.
import { globSync } from 'node:fs'
import { runNative } from '../../scripts/test.d/native.ts'
import { ROOT } from '../../scripts/test.d/program.ts'
import { failuresText, resultLine, totals } from '../../scripts/test.d/report.ts'
import type { Result } from '../../scripts/test.d/tap.ts'
import { AbsentError, UsageError } from '../../src/base/errors.ts'
import { runCommand } from '../common/runner.ts'
import { takeLock } from '../common/lock.ts'

const CHECK_TIMEOUT_SECONDS = 1500
const MEASURED = /(?<=^# measured ).*/gm

const COMMAND = {
  name: 'bench/run --check',
  summary: 'check the latency and throughput bounds in bench/bounds.',
  operands: '[FILE…]',
  options: {},
  notes: 'FILE is any part of a file name. Without one, all files run.',
} as const

await runCommand(COMMAND, async (_, filters) => {
  const all = globSync('bench/bounds/*.check.ts', { cwd: ROOT }).sort()
  const unmatched = filters.find(filter => !all.some(file => file.includes(filter)))
  if (unmatched !== undefined) {
    throw new UsageError(`no file in bench/bounds matches "${unmatched}"; see bench/run --check --help`)
  }
  if (process.getuid?.() !== 0) throw new AbsentError('the checks create network namespaces; run them with sudo')
  const unlock = await takeLock()
  const results: Result[] = []
  for (const file of all.filter(one => filters.length === 0 || filters.some(filter => one.includes(filter)))) {
    await runNative([file], {
      timeoutSeconds: CHECK_TIMEOUT_SECONDS,
      onResult: result => {
        console.log(resultLine(result))
        for (const [line] of result.text.matchAll(MEASURED)) console.log(`             ${line}`)
        results.push(result)
      },
    })
  }
  await unlock()
  const failed = results.filter(({ outcome }) => outcome === 'failed')
  if (failed.length > 0) console.log(failuresText(failed))
  console.log(`\n${totals(results)}`)
  return failed.length > 0 ? 1 : 0
})
