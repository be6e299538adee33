// Runs podman(1) on a separate store, so that it and the user's own store do not affect each other. Both --root and
// --runroot are always passed, or podman reports a database mismatch.
import { existsSync } from 'node:fs'
import type { Cancel, Clock } from '../../../base/clock.ts'
import { TapmeshError } from '../../../base/errors.ts'
import { missingModule, missingProgram } from '../../../base/requirements.ts'
import { closeDescriptor, openMemory } from '../../../kernel/descriptor.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import { hasOverlayFs } from '../../../kernel/module-probes.ts'
import { octetsMovedBy, signalProcess } from '../../../kernel/process/processes.ts'
import { runProgram } from '../../../kernel/process/spawn.ts'
import { hostProgram } from '../tasks/rootfs.ts'

/** A query is quick, but another podman may hold the store's lock while it unpacks a layer. */
const QUERY_MS_MAX = 300_000
/** A pull takes this long at most. */
export const PULL_MS_MAX = 3_600_000
/** How long a pull may go without any I/O. The limit is higher while other pulls work, because it may wait for them. */
export const SILENT_MS_MAX = 30_000
export const SILENT_BESIDE_MS_MAX = 300_000
const LOOK_MS = 1000
/** The least I/O that counts as progress, because podman's threads always exchange a few bytes. */
const SIGN_OCTETS = 4096
const OUTPUT_OCTETS_MAX = 16 << 20
/** The variables through which podman finds proxies, certificates and the user's logins. */
const PASSED_ON = /^(?:HOME|PATH|TMPDIR|SSL_CERT_\w+|(?:https?|all|no)_proxy)$/i

/** podman has failed, with its own message. */
export class PodmanError extends TapmeshError {
  constructor(output: string, words: readonly string[]) {
    super('TM_PODMAN', output, { command: words[0] })
  }
}

type Options = Readonly<{
  /** A pull, which is stopped if it does no I/O for too long. */
  isPull?: boolean
  /** It copies whole images, and may take as long as a pull. */
  isLong?: boolean
  /** Goes to its stdin. */
  input?: string | undefined
  /** Called for each complete line of its output. */
  onLine?: (line: string) => void
}>

export class Podman {
  readonly #folder: string
  readonly #runroot: string
  readonly #clock: Clock
  readonly #working = new Map<number, number>()

  /** @param state and `run` are the daemon's directories */
  constructor(state: string, run: string, clock: Clock) {
    this.#clock = clock
    this.#folder = `${state}/images`
    this.#runroot = `${run}/images`
  }

  /** Where `login` stores the credentials for registries. */
  get authFile(): string {
    return `${this.#folder}/auth.json`
  }

  /** Holds a login while it is checked. The run directory is in memory. */
  get checkDirectory(): string {
    return `${this.#runroot}-login`
  }

  /** For commands that contact registries. Without this file, podman uses its default locations. */
  authWords(): string[] {
    return existsSync(this.authFile) ? ['--authfile', this.authFile] : []
  }

  /** podman's --root. */
  get store(): string {
    return `${this.#folder}/store`
  }

  /** Whether images were ever used here. */
  get hasStore(): boolean {
    return existsSync(this.store)
  }

  /**
   * @returns its output
   * @throws AbsentError if podman is not installed; PodmanError if it fails or times out
   */
  async run(words: readonly string[], options: Options = {}): Promise<string> {
    const podman = hostProgram('podman')
    if (!hasOverlayFs()) throw missingModule('overlay')
    makeDirectory(this.#folder, 0o700)
    return this.#run([podman, '--root', this.store, '--runroot', this.#runroot, '--storage-driver', 'overlay',
      '--log-level', 'error'], words, options)
  }

  /** As run(), for a request of skopeo(1) to a registry. */
  async skopeo(words: readonly string[], input?: string): Promise<string> {
    return this.#run([hostProgram('skopeo')], words, { input, isPull: true }, new Map())
  }

  /** @param working the processes that it may wait for */
  async #run(program: readonly string[], words: readonly string[], options: Options, working = this.#working,
  ): Promise<string> {
    const { input, isLong = false, isPull = false, onLine } = options
    const handed = input === undefined ? undefined : openMemory(Buffer.from(input))
    const watch = new Watch(working, isPull, this.#clock)
    let rest = ''
    try {
      const { exitCode, output } = await runProgram({
        // It must die with the daemon, or nothing would stop a pull that hangs.
        argv: [hostProgram('setpriv'), '--pdeathsig', 'KILL', '--', ...program, ...words],
        cwd: '/', env: Object.fromEntries(Object.entries(process.env)
          .flatMap(([name, value]) => PASSED_ON.test(name) && value !== undefined ? [[name, value]] : [])),
        input: handed,
      }, isPull || isLong ? PULL_MS_MAX : QUERY_MS_MAX, OUTPUT_OCTETS_MAX, pid => signalProcess(-pid, 'SIGKILL'), {
        started: pid => watch.begin(pid),
        wrote: octets => {
          const lines = (rest + octets.toString()).split('\n')
          rest = lines.pop()!
          for (const line of lines) {
            watch.hear(line)
            onLine?.(line)
          }
        },
      })
      if (exitCode === 0) return output
      if (output.includes('OCI runtime "crun" not found')) throw missingProgram('crun')
      throw new PodmanError(watch.hasEnded ? `no response for ${SILENT_MS_MAX / 1000} seconds`
        : exitCode === null ? 'podman timed out' : output.trim(), words)
    } finally {
      watch.end()
      if (handed !== undefined) closeDescriptor(handed)
    }
  }

  /** The JSON that a command prints. Warnings may precede it. */
  async ask(words: readonly string[]): Promise<unknown> {
    const output = await this.run(words)
    return JSON.parse(output.slice(Math.max(0, output.search(/^[[{]/m)))) as unknown
  }
}

/** Stops a pull that makes no progress, because a registry may accept a connection and never respond. */
class Watch {
  /** The running podman processes, each with the time of its last I/O. */
  readonly #working: Map<number, number>
  readonly #isPull: boolean
  readonly #clock: Clock
  #cancel: Cancel | undefined
  #pid = 0
  #isAsking = false
  hasEnded = false

  constructor(working: Map<number, number>, isPull: boolean, clock: Clock) {
    this.#clock = clock
    this.#working = working
    this.#isPull = isPull
  }

  begin(pid: number): void {
    this.#pid = pid
    this.#working.set(pid, this.#clock.nowMs())
    let seen = 0
    this.#cancel = this.#clock.every(LOOK_MS, () => {
      const octets = octetsMovedBy(pid) ?? seen
      if (octets - seen >= SIGN_OCTETS) {
        this.#working.set(pid, this.#clock.nowMs())
        seen = octets
      }
      if (this.#isPull && this.#isSilent()) {
        this.#cancel?.()
        this.hasEnded = true
        signalProcess(-pid, 'SIGKILL')
      }
    })
  }

  end(): void {
    this.#cancel?.()
    this.#working.delete(this.#pid)
  }

  /** After "Trying to pull", podman is waiting for a registry. */
  hear(line: string): void {
    this.#isAsking = line.startsWith('Trying to pull')
  }

  /** Unless it waits for a registry, it may be waiting for another podman that holds the store's lock. */
  #isSilent(): boolean {
    const nowMs = this.#clock.nowMs()
    const silentMs = (pid: number): number => nowMs - (this.#working.get(pid) ?? nowMs)
    const isAnyBusy = [...this.#working.keys()].some(pid => silentMs(pid) < SILENT_MS_MAX)
    return silentMs(this.#pid) >= (isAnyBusy && !this.#isAsking ? SILENT_BESIDE_MS_MAX : SILENT_MS_MAX)
  }
}
