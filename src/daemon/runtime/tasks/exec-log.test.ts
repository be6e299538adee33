import { writeFileSync } from 'node:fs'
import test from 'ava'
import { ExecLog } from './exec-log.ts'

function outcomeOf(text, exitCode) {
  const log = ExecLog.open()
  writeFileSync(log.path, text)
  const outcome = log.outcome(exitCode)
  log.close()
  return [outcome.exitCode, outcome.unshown.toString()]
}

const entry = (msg, level = 'error') => `${JSON.stringify({ msg, level })}\n`

test('the output that crun has logged in pieces is returned as it was written', t => {
  for (const lines of [1, 66, 90, 300]) {
    const output = Array.from({ length: lines }, (_, n) => `${n + 1}\r\n`).join('')
    const pieces = output.replaceAll(/[^]{1,255}/g, '$&\n')
    t.deepEqual(outcomeOf(entry('slow', 'warning') + pieces, 0), [0, output])
  }
  t.deepEqual(outcomeOf('executable file not found\r\n\n', 255), [255, 'executable file not found\r\n'])
})

test("a command that did not start has Docker's exit code, and crun's error is shown once", t => {
  const missing = 'executable file `x` not found in $PATH: No such file or directory'
  t.deepEqual(outcomeOf(`${entry(missing)}${missing}\r\n\n`, 255), [127, `${missing}\r\n`])
  t.is(outcomeOf(entry('open executable: Operation not permitted'), 255)[0], 126)
  t.deepEqual(outcomeOf(entry('setns: Invalid argument'), 255), [255, 'setns: Invalid argument\r\n'])
})
