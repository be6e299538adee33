// What a program prints, read without a copy of this process: see spawn.ts.
import { Socket } from 'node:net'
import { LimitError, TapmeshError } from '../../base/errors.ts'
import { readAtMost } from '../../base/read-stream.ts'
import { openPipe } from '../descriptor.ts'
import * as sys from '../syscalls.ts'
import { signalProcess } from './processes.ts'
import { spawnProgram } from './spawn.ts'

type ReadingLimits = Readonly<{ timeoutMs: number; octetsMax: number }>

/** Its complaints are nobody's, so that they do not stand among what is read. */
const QUIETLY = ['/bin/sh', '-c', 'exec "$@" 2>/dev/null', 'sh']

/**
 * Run a program to its end. Whether it has said all that it had to say shows in what it said.
 * @param argv its absolute path, and its words
 * @throws LimitError   it prints more than `octetsMax`; it is stopped
 * @throws TapmeshError TM_TIMEOUT, when it takes longer; it is stopped
 * @throws KernelError  it cannot be started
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
