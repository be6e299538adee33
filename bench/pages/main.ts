// Entry of bench/report: regenerates the result pages without measuring.
import { runCommand } from '../common/runner.ts'
import { writePages } from './pages.ts'

const summary = 'regenerate the result pages from bench/results, without measuring.'

await runCommand({ name: 'bench/report', summary, options: {} }, async () => {
  writePages()
  return 0
})
