// Reads a program's output without forking this process: see spawn.ts.
import { Socket } from 'node:net'
import { LimitError, TapmeshError } from '../../base/errors.ts'
import { readAtMost } from '../../base/read-stream.ts'
import { openPipe } from '../descriptor.ts'
import * as sys from '../syscalls.ts'
import { signalProcess } from './processes.ts'
import { spawnProgram } from './spawn.ts'

type ReadingLimits = Readonly<{ timeoutMs: number; octetsMax: number }>

/** Discards stderr, so that it does not mix with the output. */
const QUIETLY = ['/bin/sh', '-c', 'exec "$@" 2>/dev/null', 'sh']

/**
 * Runs a program to its end. The exit status is not checked, so the caller must judge from the output whether it is
 * complete.
 * @param argv its absolute path and its arguments
 * @throws LimitError if it prints more than `octetsMax`; it is stopped
 * @throws TapmeshError TM_TIMEOUT if it takes too long; it is stopped
 * @throws KernelError if it cannot be started
 */
export async function readProgram(argv: readonly string[], { octetsMax, timeoutMs }: ReadingLimits,
): Promise<string> {
  const { from: output, to: input } = openPipe()
  let pid
  try {
    const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C' };
    ({ pid } = spawnProgram({ argv: [...QUIETLY, ...argv], env, cwd: '/', output: input }))
  } catch (error) {
    sys.close(output)
    throw error
  } finally {
    sys.close(input)
  }
  const [name = ''] = argv
  const pipe = new Socket({ fd: output, readable: true, writable: false })
  const timer = setTimeout(() => pipe.destroy(new TapmeshError('TM_TIMEOUT',
    `${name}: timed out after ${timeoutMs} ms`)), timeoutMs)
  try {
    const tooLong = () => new LimitError(`the output of ${name} exceeds ${octetsMax} bytes`)
    return (await readAtMost(pipe, octetsMax, tooLong)).toString()
  } catch (error) {
    signalProcess(-pid, 'SIGKILL') // it leads a session
    throw error
  } finally {
    clearTimeout(timer)
    pipe.destroy()
  }
}
