// ava loads this in every test process (ava.config.js). It records the file's time, which ava does not report.
import { appendFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import test from 'ava'

const timesFile = process.env['TEST_TIMES_FILE']
if (timesFile !== undefined) {
  const file = fileURLToPath(test.meta.file)
  process.once('exit', () => appendFileSync(timesFile, `${JSON.stringify([file, process.uptime()])}\n`))
}
