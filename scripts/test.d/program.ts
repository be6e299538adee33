// Runs a program of the test run and passes on its output line by line.
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync, writeSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Result } from './tap.ts'

export const ROOT = join(import.meta.dirname, '..', '..')
export const CACHE = join(ROOT, 'node_modules', '.cache', 'tapmesh')
const COMPILE_CACHE = join(ROOT, 'node_modules', '.cache', 'compile')
/** Tests match the English messages of programs such as ping. */
const PLAIN_OUTPUT = { FORCE_COLOR: '0', LC_ALL: 'C.UTF-8', LANGUAGE: '' }
const STDERR_LINES = 100
const KILL_AFTER_MS = 10_000

/** `problem` is null if the program succeeded. */
export type Exit = Readonly<{ problem: string | null; stderr: string }>
type Surroundings = Readonly<{
  env?: Readonly<Record<string, string>>
  /** Words before the command, which prepare its process and then execute it. */
  prefix?: readonly string[]
  /** Gets all of stdout and stderr. */
  logFile?: string
}>
export type RunOptions = Surroundings & Readonly<{ timeoutMs: number; onLine: (line: string) => void }>
/** `onResult` is called as soon as a test has ended. */
export type JobContext = Surroundings & Readonly<{ onResult: (result: Result) => void }>
/** Only unit test files have `cpuSeconds`. */
export type FileTime = Readonly<{ name: string; seconds: number; cpuSeconds?: number }>

/** node_modules/.bin is not on the PATH, because it has a program named `nft` and tests need the real one. */
export const npmProgram = (name: string): string => join(ROOT, 'node_modules', '.bin', name)

const running = new Set<ChildProcess>()
let wasInterrupted = false

export const isInterrupted = (): boolean => wasInterrupted

/** Ends the running programs as Ctrl-C does. Their output up to then is still read. */
export function interrupt(): void {
  wasInterrupted = true
  for (const child of running) child.kill('SIGINT')
}

export function runProgram(command: readonly string[], options: RunOptions): Promise<Exit> {
  const { env, logFile = '/dev/null', onLine, prefix = [], timeoutMs } = options
  const [program = '', ...args] = [...prefix, ...command]
  const log = openSync(logFile, 'a')
  const PATH = `${dirname(process.execPath)}:${process.env['PATH']}`
  const child = spawn(program, args, {
    cwd: ROOT,
    // A top-level bash whose stdin is a socket, as Node's pipes are, assumes a remote login and runs ~/.bashrc.
    env: { NODE_COMPILE_CACHE: COMPILE_CACHE, ...process.env, PATH, SHLVL: '10', ...PLAIN_OUTPUT, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  running.add(child)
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
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    writeSync(log, text)
    stderr += text
  })
  createInterface({ input: child.stdout }).on('line', line => {
    writeSync(log, `${line}\n`)
    onLine(line)
  })
  return new Promise((resolve, reject) => {
    child.on('error', reject)
    child.on('close', (code, signal) => {
      clearTimeout(timer)
      closeSync(log)
      running.delete(child)
      const problem = timeout ?? (code === 0 ? null : `exited with ${signal ?? `code ${code}`}`)
      resolve({ problem, stderr: stderr.split('\n').slice(-STDERR_LINES).join('\n').trim() })
    })
  })
}
