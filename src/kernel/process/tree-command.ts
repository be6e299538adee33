// Runs a command that visits every file of a directory tree, such as rm, du or cp. Users decide how many files there are,
// so the daemon never walks such a tree itself.
import { signalProcess } from './processes.ts'
import { type Ran, runProgram } from './spawn.ts'
import { ordinarySchedule } from './schedule.ts'

/** Enough for the first few errors. */
const OUTPUT_BYTES_MAX = 1000

type Options = Readonly<{ timeoutMs: number; outputBytesMax?: number; input?: number }>

/**
 * The command ends with the daemon, and does not inherit a raised priority. It is killed when it exceeds its output
 * limit, because it may print an error for every file.
 * @param command a simple command of the shell, which gets `words` as "$@"
 */
export function runTreeCommand(command: string, words: readonly string[],
  { input, outputBytesMax = OUTPUT_BYTES_MAX, timeoutMs }: Options): Promise<Ran> {
  const script = `exec setpriv --pdeathsig KILL ${ordinarySchedule().join(' ')} ${command}`
  let pid = 0
  let bytes = 0
  const kill = (): void => void signalProcess(-pid, 'SIGKILL')
  return runProgram(
    { argv: ['/bin/sh', '-c', script, 'sh', ...words], cwd: '/', env: { PATH: process.env['PATH'] ?? '' }, input },
    timeoutMs, outputBytesMax, kill, {
      started: child => pid = child,
      wrote({ length }) {
        if (bytes <= outputBytesMax && bytes + length > outputBytesMax) kill()
        bytes += length
      },
    },
  )
}
