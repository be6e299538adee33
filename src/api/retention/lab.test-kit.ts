// Daemons on the fake kernel with both APIs, and a client that takes steps on them and keeps no record of them.
import { fail } from 'node:assert'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeSync } from 'node:fs'
import { Agent, type IncomingMessage, request } from 'node:http'
import { tmpdir } from 'node:os'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { pino } from 'pino'
import { systemClock } from '../../base/clock.ts'
import { parseConfig } from '../../daemon/common/config.ts'
import type { Control } from '../../daemon/control.ts'
import { fakeHostSettings, lanHosts, startOnFakeKernel } from '../../daemon/fake-kernel/kernel.test-kit.ts'
import { type FakeProcess, processes, startListeners } from '../../daemon/fake-kernel/processes.test-kit.ts'
import { copyDescriptor } from '../../kernel/descriptor.ts'
import { serveDockerApi } from '../docker/server.ts'
import { makeHandlers } from '../server/routes.ts'
import { startServer } from '../server/server.ts'

/**
 * In the line and the body, "@" is the number of the repetition, and "<Field.Name>" is that field of the latest response
 * that had it. Paths outside /v1/ belong to the Docker API.
 */
export type Request = Readonly<{
  /** "GET /v1/tasks" */
  line: string
  body?: object | undefined
  /** Default: node1. */
  node?: 'node2' | 'node3'
  /** Default: any success. */
  status?: number
  upgrade?: string
  /** The client disconnects after the headers of the response, without them, or in the middle of its own body. */
  abort?: 'response' | 'wait' | 'upload'
}>

export type Step = string | Request | ((lab: Lab, n: number) => unknown)

/** In simulated time, as all times here. */
const ABORT_AFTER_MS = 60
const PATIENCE_MS = 60_000

export class Lab {
  readonly nodes = new Map<string, Control>()
  /** By line: requests whose response was a stream. */
  readonly streamed = new Set<string>()
  readonly #directory = mkdtempSync(`${existsSync('/dev/shm') ? '/dev/shm' : tmpdir()}/tapmesh-retention-`)
  readonly #agent = new Agent({ keepAlive: true })
  /** By node name. Steps use them as fields. */
  readonly #addresses: Record<string, string> = {}
  #stdout = -1

  constructor() {
    process.on('exit', () => rmSync(this.#directory, { recursive: true, force: true }))
    process.on('SIGTERM', () => process.exit(1))
    // A copy, and an exec with the argument "brief", write a line and exit soon.
    startListeners.add((child, spec) => {
      if (!('output' in spec)) return
      if (spec.argv.includes('chatty')) this.#stdout = copyDescriptor(spec.output)
      const isCopy = spec.argv.at(-1)!.endsWith('/copy-main.ts')
      if (!isCopy && !Object.values(spec.env).some(value => value.includes('"brief"'))) return
      writeSync(spec.output, 'output\n')
      if (isCopy) writeSync(spec.errors!, '{"stat":{"name":"a","mode":0}}\n{}\n')
      setTimeout(() => child.exit(0), 3 * ABORT_AFTER_MS)
    })
  }

  get manager(): Control {
    return this.nodes.get('node1')!
  }

  async start(name: string): Promise<void> {
    const directory = `${this.#directory}/${name}`
    mkdirSync(directory)
    const timers = { keyRotationGapSeconds: 1, reconcileSeconds: 3600 }
    const config = parseConfig(JSON.stringify({ ...fakeHostSettings(directory, name), timers }), name)
    lanHosts.add(this.#addresses[name] = config.underlay.address!)
    const log = pino({ level: 'error', base: { name } }, process.stderr)
    const { control } = await startOnFakeKernel(config, log, systemClock)
    await startServer({ socketPath: `${directory}/tapmesh.sock`, handlers: makeHandlers(control), log })
    await serveDockerApi({ socketPath: `${directory}/docker.sock`, access: 'full', control, log })
    this.nodes.set(name, control)
  }

  /** Of a task, or of all tasks of a service. */
  processesOf(name: string): FakeProcess[] {
    return [...this.nodes.values()].flatMap(({ tasks }) => tasks.list())
      .filter(task => task.phase === 'running' && `${task.name}.`.startsWith(`${name}.`))
      .flatMap(({ pid }) => processes.get(pid!) ?? [])
  }

  /** Writes to the stdout of the task with the argument "chatty". */
  print(output: string): void {
    writeSync(this.#stdout, output)
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await delay(250)
  }

  async take(steps: readonly Step[], n: number): Promise<void> {
    const fields = {}
    const field = (path: string): string =>
      this.#addresses[path] ?? path.split('.').reduce((value: any, key) => value?.[key], fields)
        ?? fail(`no field ${path}`)
    const fill = (template: string): string =>
      template.replaceAll('@', String(n))
        .replaceAll(/<([\w.]+)>/g, (_, path: string) => field(path))
    for (const step of steps) {
      const timer = setTimeout(() => fail(`repetition ${n} hangs at step ${steps.indexOf(step)}`), PATIENCE_MS)
      if (typeof step === 'function') await step(this, n)
      else Object.assign(fields, await this.#send(typeof step === 'string' ? { line: step } : step, fill))
      clearTimeout(timer)
    }
  }

  /** Closes the idle connections. */
  disconnect(): void {
    this.#agent.destroy()
  }

  async #send(step: Request, fill: (template: string) => string): Promise<unknown> {
    const { abort, body, line, node = 'node1', status, upgrade } = step
    const [method, path] = fill(line).split(' ') as [string, string]
    const bytes = Buffer.isBuffer(body) ? body : Buffer.from(fill(JSON.stringify(body) ?? ''))
    const sent = request({
      socketPath: `${this.#directory}/${node}/${path.startsWith('/v1/') ? 'tapmesh' : 'docker'}.sock`,
      method,
      path,
      agent: this.#agent,
      headers: { 'content-length': bytes.length, ...upgrade && { connection: 'upgrade', upgrade } },
    })
    const arrived = new Promise<IncomingMessage>((resolve, reject) => {
      sent.on('response', resolve).on('upgrade', resolve).on('error', reject)
    })
    if (abort === 'upload') sent.write(bytes.subarray(0, bytes.length >> 1))
    else sent.end(bytes)
    const response =
      await (abort === 'wait' || abort === 'upload' ? Promise.race([arrived, delay(ABORT_AFTER_MS)]) : arrived)
    if (response === undefined) return void sent.destroy()
    const { headers, socket, statusCode } = response
    if (status === undefined ? statusCode! >= 300 : statusCode !== status) {
      throw new Error(`${method} ${path}: ${statusCode} ${await text(response)}`)
    }
    if (abort !== undefined) return delay(ABORT_AFTER_MS).then(() => void socket.destroy())
    const content = await text(upgrade === undefined ? response : socket)
    const isStream = content !== '' && headers['content-length'] === undefined
    if (isStream) this.streamed.add(line)
    return !isStream && /^[[{]/.test(content) ? JSON.parse(content) : undefined
  }
}
