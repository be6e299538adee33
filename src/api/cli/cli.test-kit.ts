// Runs the command line for tests, in front of a real daemon. `cli` runs it in this process; `start` spawns it,
// for tests of signals, pipes and standard input.
import { AsyncLocalStorage } from 'node:async_hooks'
import { spawn } from 'node:child_process'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import type { ExecutionContext } from 'ava'
import { DEADLINE_MS } from '../../base/until.test-kit.ts'
import type { Handlers } from '../server/router.ts'
import { runCommandLine } from './command-line.ts'

export const MAIN = fileURLToPath(new URL('main.ts', import.meta.url))
/** As bin/tapmesh has it: what the TypeScript becomes is kept from start to start. */
const COMPILED = fileURLToPath(new URL('../../../node_modules/.cache/compile', import.meta.url))

// A command without --socket must not reach a daemon that runs on this host.
process.env['TAPMESH_SOCKET'] = '/nonexistent/tapmesh.sock'

export type Ended = { code: number | null; stdout: string; stderr: string }

/** Starts `tapmesh` with these words; it is killed at the end of the test. */
export function start(t: ExecutionContext, words: string[], env: NodeJS.ProcessEnv = {}) {
  const child = spawn(process.execPath, [MAIN, ...words],
    { env: { NODE_COMPILE_CACHE: COMPILED, ...process.env, ...env } })
  const seen: Ended = { code: null, stdout: '', stderr: '' }
  child.stdout.setEncoding('utf8').on('data', part => (seen.stdout += part))
  child.stderr.setEncoding('utf8').on('data', part => (seen.stderr += part))
  const timer = setTimeout(() => child.kill('SIGKILL'), DEADLINE_MS)
  const ended = new Promise<Ended>(resolve => child.on('close', code => {
    clearTimeout(timer)
    resolve({ ...seen, code })
  }))
  t.teardown(() => child.kill('SIGKILL'))
  return { child, seen, ended }
}

type Surroundings = Record<'stdin' | 'stdout' | 'stderr', PassThrough> & { env: NodeJS.ProcessEnv }

// Commands of concurrent tests each see their own streams and environment in `process`.
const surroundings = new AsyncLocalStorage<Surroundings>()
for (const name of ['stdin', 'stdout', 'stderr', 'env'] as const) {
  const real = Object.getOwnPropertyDescriptor(process, name)!
  Object.defineProperty(process, name,
    { get: () => surroundings.getStore()?.[name] ?? real.value ?? real.get!.call(process) })
}

/** Runs `tapmesh` to its end in this process, with empty standard input. */
export async function cli(words: string[], env: NodeJS.ProcessEnv = {}): Promise<Ended> {
  const own = { stdin: new PassThrough().end(), stdout: new PassThrough(), stderr: new PassThrough(),
    env: { ...process.env, ...env } }
  const [stdout, stderr] = [text(own.stdout), text(own.stderr)]
  const code = await surroundings.run(own, () => runCommandLine(words))
  own.stdout.end()
  own.stderr.end()
  return { code, stdout: await stdout, stderr: await stderr }
}

function withRun<T extends { socketPath: string }>(served: T) {
  return { ...served, run: (...words: string[]) => cli(['--socket', served.socketPath, ...words]) }
}

/** A daemon with nothing on it. Its modules are loaded only by the tests that need them. */
export async function emptyLab(t: ExecutionContext) {
  const { startTestDaemon } = await import('../server/daemon.test-kit.ts')
  return withRun(await startTestDaemon(t))
}

/** A daemon with the network "mynet" and the running task "web". Its host has the program `app`. */
export async function lab(t: ExecutionContext) {
  const daemon = await emptyLab(t)
  await daemon.client.createNetwork({ name: 'mynet' })
  await daemon.client.runTask({ name: 'web', networks: [{ network: 'mynet' }], command: ['sleep', '600'] })
  return daemon
}

/** The only manager of a cluster with the network "mynet". */
export async function clusterLab(t: ExecutionContext) {
  const daemon = await emptyLab(t)
  await daemon.client.initCluster({})
  await daemon.client.createNetwork({ name: 'mynet' })
  return daemon
}

/** A server with only these handlers, for commands that show what only real packets produce. */
export async function stubLab(t: ExecutionContext, handlers: Partial<Handlers>) {
  const { startTestServer } = await import('../server/server.test-kit.ts')
  return withRun(await startTestServer(t, handlers))
}
