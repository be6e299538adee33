// Processes under the fake kernel. Only tar is started: a task's process runs until a signal or the test ends it.
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { closeDescriptor, copyDescriptor } from '../../kernel/descriptor.ts'
import { signalProcess as signalReal } from '../../kernel/process/processes.ts'
import { type Listener, type Ran, spawnProgram as spawnReal, type SpawnSpec } from '../../kernel/process/spawn.ts'
import { openUnixListener } from '../../kernel/socket/unix-listener.ts'
import { logPath } from '../runtime/tasks/log-files.ts'
import { LogWriter } from '../runtime/tasks/log-writer.ts'
import type { OutputName } from '../runtime/tasks/views.ts'
import type { Fakes } from './loader.test-kit.ts'
import { runPodman, runSkopeo } from './podman.test-kit.ts'

/** Above PID_MAX_LIMIT of linux/threads.h, so that no real process has one of these. */
let lastPid = 1 << 22
/** Those that run, by pid. */
export const processes = new Map<number, FakeProcess>()
/** Each is called as a process starts, so it can do what the program would do first. */
export const startListeners = new Set<(started: FakeProcess, spec: SpawnSpec) => void>()

export class FakeProcess {
  readonly pid = lastPid += 1
  /** All that it has received. Only SIGTERM and SIGKILL end it. */
  readonly signals: (NodeJS.Signals | number)[] = []
  readonly notified = Promise.resolve(true)
  readonly #ended = Promise.withResolvers<number>()
  readonly ended = this.#ended.promise
  /** Of its task, if it has one. */
  readonly directory: string | undefined
  /** A real socket. */
  readonly listener: number | undefined

  constructor(argv: readonly string[], listener?: number) {
    this.listener = listener === undefined ? undefined : copyDescriptor(listener)
    this.directory = argv.find(word => /\/tasks\/[0-9a-f]{64}$/.test(word))
    processes.set(this.pid, this)
  }

  /** The output is in the task's log on return. */
  write(text: string, stream: OutputName = 'stdout'): void {
    const writer = new LogWriter(logPath(this.directory!), () => Infinity)
    writer.write(stream, Buffer.from(text))
    writer.close()
  }

  exit(code: number): void {
    if (this.directory !== undefined && existsSync(this.directory)) writeFileSync(`${this.directory}/status`, `${code}\n`)
    if (processes.delete(this.pid) && this.listener !== undefined) closeDescriptor(this.listener)
    this.#ended.resolve(code)
  }

  signal(signal: NodeJS.Signals | number): void {
    this.signals.push(signal)
    if (signal === 'SIGTERM' || signal === 15) this.exit(143)
    if (signal === 'SIGKILL' || signal === 9) this.exit(137)
  }
}

const realPids = new Set<number>()

function spawnProgram(spec: SpawnSpec): ReturnType<typeof spawnReal> {
  if (spec.cwd.endsWith('/_data') && spec.argv.includes('--numeric-owner')) {
    const tar = spawnReal(spec)
    realPids.add(tar.pid)
    void tar.ended.then(() => realPids.delete(tar.pid))
    return tar
  }
  const child = new FakeProcess(spec.argv, spec.listener)
  if ('output' in spec && spec.argv.some(word => word.endsWith('/log-copier-main.ts')))
    serveCopier(child, spec.input!, spec.output)
  for (const listener of startListeners) listener(child, spec)
  return child
}

/** The log copier has nothing to copy, so it confirms every request at once. */
function serveCopier(child: FakeProcess, input: number, output: number): void {
  const requests = new Socket({ fd: copyDescriptor(input), readable: true, writable: false })
  const answers = new Socket({ fd: copyDescriptor(output), readable: false, writable: true }).on('error', () => {})
  createInterface(requests).on('line', line => {
    for (const { id } of JSON.parse(line).end ?? []) answers.write(`${id}\n`)
  }).on('close', () => {
    answers.destroy()
    child.exit(0)
  })
}

async function runProgram({ argv }: Pick<SpawnSpec, 'argv'>, _timeoutMs: number, _bytesMax: number, _kill: unknown,
  listener: Listener = {}): Promise<Ran> {
  if (argv[2]?.includes(' rm -rf ')) for (const path of argv.slice(4)) rmSync(path, { recursive: true, force: true })
  if (argv.some(word => word.endsWith('/skopeo'))) return runSkopeo(argv)
  const at = argv.findIndex(word => word.endsWith('/podman'))
  const ran = at < 0 ? { exitCode: 0, output: '' } : runPodman(argv.slice(at + 1))
  listener.wrote?.(Buffer.from(ran.output))
  return ran
}

export const spawnFakes: Fakes['kernel/process/spawn.ts'] = { spawnProgram, runProgram }
export const listenerFakes: Fakes['kernel/socket/unix-listener.ts'] = {
  openUnixListener,
  copyListenerOf: (pid: number) => copyDescriptor(processes.get(pid)!.listener!),
  canCopyListeners: () => true,
}
export const processFakes: Fakes['kernel/process/processes.ts'] = {
  processStart: (pid: number) => processes.has(pid) ? '1' : null,
  isProcess: (pid: number) => processes.has(pid),
  signalProcess: (pid: number, signal: NodeJS.Signals | number) =>
    realPids.has(Math.abs(pid)) ? signalReal(pid, signal) : processes.get(Math.abs(pid))?.signal(signal),
  childrenOf: () => [],
  pidsInNetns: () => [],
}
