// One host of a simulated cluster: its disk, its daemon on the fake kernel, and the processes of its tasks.
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { pino } from 'pino'
import { systemClock } from '../../base/clock.ts'
import { type Config, parseConfig } from '../../daemon/common/config.ts'
import type { Control } from '../../daemon/control.ts'
import { fakeHostSettings, startOnFakeKernel } from '../../daemon/fake-kernel/kernel.test-kit.ts'
import { type FakeProcess, processes } from '../../daemon/fake-kernel/processes.test-kit.ts'
import { cli, type Ended } from '../cli/cli.test-kit.ts'
import { type Client, makeClient } from '../client.ts'
import { makeHandlers } from '../server/routes.ts'
import { startServer } from '../server/server.ts'

/** The daemons write their logs to standard error at this level. */
const LOG_LEVEL = process.env['SIMULATION_LOG'] ?? 'silent'

const OWN_PROGRAM = { cli, makeHandlers, parseConfig, startOnFakeKernel, startServer }
export type Program = typeof OWN_PROGRAM
/** By name: the hosts that have an earlier release installed. */
export const releasedPrograms = new Map<string, Program>()

export class Host {
  readonly name: string
  config: Config
  /** For observations. Changes go through the command line. */
  readonly client: Client
  /** For observations that must take no time. Null unless the daemon serves. */
  control: Control | null = null
  /** Its node ID since it last joined. */
  id = ''
  /** It has seen every change: it was up, or all other nodes were down too, and it was not restored since. */
  isCurrent = true
  /** How far its wall clock is ahead. */
  skewMs = 0
  /** How far its monotonic clock is ahead. */
  driftMs = 0
  readonly #configFile: string
  readonly #socketPath: string
  #prepareRestart: (() => Promise<void>) | null = null
  #stop: (() => Promise<void>) | null = null

  constructor(directory: string, name: string) {
    this.name = name
    mkdirSync(directory)
    this.#configFile = `${directory}/tapmesh.yaml`
    this.config = this.#configure(directory)
    this.#socketPath = `${directory}/tapmesh.sock`
    this.client = makeClient({ socketPath: this.#socketPath })
  }

  /** Each call chooses another address. */
  #configure(directory: string): Config {
    // Failures are detected as quickly as in production.
    const settings = JSON.stringify({ ...fakeHostSettings(directory, this.name), timers: { reconcileSeconds: 3600 } })
    writeFileSync(this.#configFile, settings)
    return this.#program.parseConfig(settings, this.name)
  }

  get #program(): Program {
    return releasedPrograms.get(this.name) ?? OWN_PROGRAM
  }

  /** The daemon must be down. */
  changeAddress(): void {
    this.config = this.#configure(this.config.paths.run)
  }

  get isUp(): boolean {
    return this.#stop !== null
  }

  get address(): string {
    return this.config.underlay.address!
  }

  /** They outlive the daemon. */
  get processes(): FakeProcess[] {
    return [...processes.values()].filter(one => this.owns(one))
  }

  owns({ directory }: FakeProcess): boolean {
    return directory?.startsWith(`${this.config.paths.state}/`) === true
  }

  tapmesh(words: readonly string[]): Promise<Ended> {
    return this.#program.cli(
      words[0] === 'restore' ? [...words, '--config', this.#configFile] : ['--socket', this.#socketPath, ...words],
    )
  }

  async start(): Promise<void> {
    const log = pino({ level: LOG_LEVEL, base: { host: this.name } }, process.stderr)
    const clock = { ...systemClock, nowMs: () => performance.now() + this.driftMs,
      wallMs: () => Date.now() + this.skewMs }
    const { makeHandlers, startOnFakeKernel, startServer } = this.#program
    const daemon = await startOnFakeKernel(this.config, log, clock)
    const server = await startServer({ socketPath: this.#socketPath, handlers: makeHandlers(daemon.control), log })
    this.control = daemon.control
    this.#prepareRestart = () => daemon.prepareRestart()
    this.#stop = () => server.close().then(() => daemon.stop())
  }

  /** What a daemon does on SIGUSR2, before it exits. */
  async prepareRestart(): Promise<void> {
    await this.#prepareRestart?.()
  }

  async stop(): Promise<void> {
    this.control = null
    await this.#stop?.()
    this.#stop = null
  }

  async powerOff(): Promise<void> {
    await this.stop()
    for (const one of this.processes) one.signal('SIGKILL')
  }

  async replaceDisk(): Promise<void> {
    await this.powerOff()
    const { state } = this.config.paths
    for (const name of readdirSync(state)) rmSync(`${state}/${name}`, { recursive: true })
    this.isCurrent = false
  }
}
