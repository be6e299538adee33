// A daemon that a test stops or kills: log-copier-daemon.test-kit.ts DIRECTORY SCRIPT…
// Runs each script as a task with the log DIRECTORY/N.log, and then prints a line. A script gets DIRECTORY as $0.
import { spawn } from 'node:child_process'
import { closeSync } from 'node:fs'
import { pino } from 'pino'
import { systemClock } from '../../../base/clock.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { LogCopier } from './log-copier.ts'

const [directory = '', ...scripts] = process.argv.slice(2)
const copier = new LogCopier({
  pidPath: `${directory}/log-copier.pid`,
  cgroup: null,
  log: pino({ level: 'silent' }),
  bytesMax: () => 2 ** 30,
  ...withLoops({ clock: systemClock }),
  earlier: () => [],
})
for (const [n, script] of scripts.entries()) {
  const { errors, output } = copier.open(`${directory}/${n}.log`)
  spawn('sh', ['-c', script, directory], { stdio: ['ignore', output, errors] })
  closeSync(output)
  closeSync(errors)
}
console.log('started')
process.stdin.resume()
