// Starts a program with a pipe for each standard stream.
import { Socket } from 'node:net'
import { closeDescriptor, openPipe } from '../descriptor.ts'
import { type Child, type Program, spawnProgram } from './spawn.ts'

export type PipedChild = Child & Readonly<{ input: Socket; output: Socket; errors: Socket; close: () => void }>

/** Errors of `input` are ignored: the program reports why it stopped reading. @throws KernelError */
export function spawnPiped(program: Program): PipedChild {
  const [stdin, stdout, stderr] = [openPipe(), openPipe(), openPipe()]
  const input = new Socket({ fd: stdin.to, readable: false }).on('error', () => {})
  const output = new Socket({ fd: stdout.from, writable: false })
  const errors = new Socket({ fd: stderr.from, writable: false })
  const close = (): void => [input, output, errors].forEach(socket => socket.destroy())
  try {
    const child = spawnProgram({ ...program, input: stdin.from, output: stdout.to, errors: stderr.to })
    return { ...child, input, output, errors, close }
  } catch (error) {
    close()
    throw error
  } finally {
    for (const fd of [stdin.from, stdout.to, stderr.to]) closeDescriptor(fd)
  }
}
