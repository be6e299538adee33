// Run as a program: migrates or exports a state directory, and is killed before its Nth disk operation.
// Arguments: start|export DIRECTORY N
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { DatabaseSync, StatementSync } from 'node:sqlite'
import type { Log } from '../../base/log.ts'
import { systemClock } from '../../base/clock.ts'
import { StateFile } from './state-file.ts'

const [action, directory, count] = process.argv.slice(2) as ['start' | 'export', string, string]
const file = new StateFile({ directory, clock: systemClock, log: console as unknown as Log })
let left = Number(count)

function countCalls(owner: any, ...names: string[]): void {
  for (const name of names) {
    const original = owner[name]
    owner[name] = function (...args: unknown[]) {
      // Removing what is not there is no step, and the first row of a transaction stands for the others.
      const isStep = name === 'rmSync' ? fs.existsSync(args[0] as string) : name !== 'run' || args[1] === 'pathMtu'
      if (isStep && left-- === 0) process.kill(process.pid, 'SIGKILL')
      return original.apply(this, args)
    }
  }
}

countCalls(fs, 'writeFileSync', 'renameSync', 'fsyncSync', 'rmSync')
countCalls(DatabaseSync.prototype, 'exec', 'close')
countCalls(StatementSync.prototype, 'run')
syncBuiltinESMExports()
file[action]()
if (action === 'start') file.stop()
