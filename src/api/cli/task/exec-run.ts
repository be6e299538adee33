// Runs an `exec` command with this process's stdin, stdout and stderr, or in the background.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { AbsentError } from '../../../base/errors.ts'
import { EXIT_SIGNAL_BASE } from '../failure.ts'
import type { ExecWords } from '../../../daemon/runtime/tasks/exec-words.ts'

const PASSED_ON = ['SIGTERM', 'SIGHUP'] as const
/** The terminal sends these signals to the program directly; this process only has to outlive it. */
const LEFT_TO_IT = ['SIGINT', 'SIGQUIT'] as const

/**
 * @returns exit code, 128 + N when signal N ended it
 * @throws  AbsentError when the program is not installed
 */
export async function runInherited({ argv, env }: ExecWords): Promise<number> {
  const [file = '', ...args] = argv
  const child = spawn(file, args, { stdio: 'inherit', env })
  const pass = (signal: NodeJS.Signals) => child.kill(signal)
  const leave = () => {}
  for (const signal of PASSED_ON) process.on(signal, pass)
  for (const signal of LEFT_TO_IT) process.on(signal, leave)
  try {
    return await new Promise<number>((resolve, reject) => {
      child.on('error', error => reject(notInstalled(file, error)))
      child.on('exit', (code, signal) => resolve(signal === null
        ? code ?? EXIT_SIGNAL_BASE : EXIT_SIGNAL_BASE + constants.signals[signal]))
    })
  } finally {
    for (const signal of PASSED_ON) process.off(signal, pass)
    for (const signal of LEFT_TO_IT) process.off(signal, leave)
  }
}

/** The command gets no terminal, and its output is discarded. */
export async function runInBackground({ argv, env }: ExecWords): Promise<void> {
  const [file = '', ...args] = argv
  const child = spawn(file, args, { stdio: 'ignore', detached: true, env })
  await once(child, 'spawn').catch((error: Error) => { throw notInstalled(file, error) })
  child.unref()
}

function notInstalled(file: string, error: Error): AbsentError {
  return new AbsentError(`cannot run ${file}: ${error.message}; install the util-linux package`, { file })
}
