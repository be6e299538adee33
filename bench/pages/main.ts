// Entry of bench/report: regenerates the result pages without measuring.
import { enter } from '../common/runner.ts'
import { writePages } from './pages.ts'

await enter('bench/report', async () => {
  writePages()
  return 0
})
