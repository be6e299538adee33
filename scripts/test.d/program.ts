// Runs a program of the test run and passes on its output line by line.
import { spawn } from 'node:child_process'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'

export const ROOT = join(import.meta.dirname, '..', '..')
const COMPILE_CACHE = join(ROOT, 'node_modules', '.cache', 'compile')
/** Tests match the English messages of programs such as ping. */
const PLAIN_OUTPUT = { FORCE_COLOR: '0', LC_ALL: 'C.UTF-8', LANGUAGE: '' }
const STDERR_LINES = 100
const KILL_AFTER_MS = 10_000

/** `problem` is null if the program succeeded. */
export type Exit = Readonly<{ problem: string | null; stderr: string }>
export type RunOptions = Readonly<{
  timeoutMs: number
  onLine: (line: string) => void
  env?: Readonly<Record<string, string>>
}>

/** node_modules/.bin is not on the PATH, because it has a program named `nft` and tests need the real one. */
export const npmProgram = (name: string): string => join(ROOT, 'node_modules', '.bin', name)

export function runProgram([program = '', ...args]: readonly string[], options: RunOptions): Promise<Exit> {
  const { env, onLine, timeoutMs } = options
  const PATH = `${dirname(process.execPath)}:${process.env['PATH']}`
  const child = spawn(program, args, {
    cwd: ROOT,
    env: { NODE_COMPILE_CACHE: COMPILE_CACHE, ...process.env, PATH, ...PLAIN_OUTPUT, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let stderr = ''
  let timeout: string | null = null
  let timer = setTimeout(() => {
    timeout = `took longer than ${timeoutMs / 1000} s`
    child.kill()
    timer = setTimeout(() => {
      child.kill('SIGKILL')
      // Its own children may hold the pipes open.
      child.stdout.destroy()
      child.stderr.destroy()
    }, KILL_AFTER_MS)
  }, timeoutMs)
  child.stderr.setEncoding('utf8').on('data', (text: string) => { stderr += text })
  createInterface({ input: child.stdout }).on('line', onLine)
  return new Promise((resolve, reject) => {
    child.on('error', reject)
    child.on('close', (code, signal) => {
      clearTimeout(timer)
      const problem = timeout ?? (code === 0 ? null : `exited with ${signal ?? `code ${code}`}`)
      resolve({ problem, stderr: stderr.split('\n').slice(-STDERR_LINES).join('\n').trim() })
    })
  })
}
