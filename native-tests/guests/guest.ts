// A QEMU guest that a test on the host controls. `scripts/guest --help` describes the targets.
//
//   const guest = await Guest.boot('systemd')       // the package is installed, but not configured or started
//   t.teardown(() => guest.stop())
//   await guest.write('/etc/tapmesh/tapmesh.yaml', `underlay:\n  address: ${SYSTEMD_ADDRESS}\n`)
//   await guest.sh('systemctl enable --now tapmesh')
//   await guest.copyIn('/tmp/image.tar', '/root/image.tar')
//   const { code, stdout, stderr } = await guest.run('tapmesh', 'doctor')
//   await guest.reboot()                            // the disk is kept
//
// Commands run as root in the working tree, and may run concurrently. A busy guest's clock is slower than the host's
// (see BootOptions), so measure durations in the guest, and pass GUEST_DEADLINE_MS to `until`.
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Images } from '../../scripts/guest.d/images.ts'
import { Machine, TREE } from '../../scripts/guest.d/machine.ts'
import type { BootOptions } from '../../scripts/guest.d/qemu.ts'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import { within } from '../harness/wait.ts'

export type Target = '5.10' | '6.1' | '6.12' | 'arm64' | 'arm64-16k' | 'systemd' | 'systemd-6.12'

/** Of eth1 in the systemd guest. Nothing else is on its network. */
export const SYSTEMD_ADDRESS = '192.168.56.11'
/** Detects a hang, in the host's time. */
export const GUEST_DEADLINE_MS = 10 * 60_000
/** With an empty cache, this includes downloads and building a root file system. */
export const PREPARE_TIMEOUT_MS = 45 * 60_000

export class Guest {
  readonly #machine: Machine

  private constructor(machine: Machine) {
    this.#machine = machine
  }

  /** Builds what is not cached, including this tree's package, and resolves when the guest accepts commands. */
  static async boot(target: Target, options: BootOptions = {}): Promise<Guest> {
    const { code, stdout, stderr } = await exec(
      ['env', '-u', 'NODE_OPTIONS', join(TREE, 'scripts', 'guest'), 'prepare', target, '--package'], PREPARE_TIMEOUT_MS,
    )
    if (code !== 0) throw new Error(`scripts/guest prepare ${target}: exit ${code}: ${stderr}`)
    const machine = new Machine(JSON.parse(stdout) as Images, process.env['TEST_LOGS'] || undefined)
    try {
      await machine.start(options)
    } catch (error) {
      await machine.close()
      throw error
    }
    return new Guest(machine)
  }

  /** The end of the serial console's output. */
  get console(): string {
    return this.#machine.console
  }

  /** Runs a command, which may fail. */
  run(...command: string[]): Promise<ExecResult> {
    return this.#run(command)
  }

  /** Runs a command that must succeed. @returns its trimmed stdout */
  async out(...command: string[]): Promise<string> {
    return outputOf(command, await this.#run(command))
  }

  /** Runs a Bash script that must succeed. @returns its trimmed stdout */
  sh(script: string): Promise<string> {
    return this.out('bash', '-euc', script)
  }

  /** Writes a file in the guest, and creates its directory. */
  async write(path: string, content: string | Buffer, mode = 0o644): Promise<void> {
    const command = ['install', '-D', '-m', mode.toString(8), '/dev/stdin', path]
    outputOf(command, await this.#run(command, Buffer.from(content)))
  }

  /** Copies a file of the host into the guest, with its permissions. */
  copyIn(hostPath: string, guestPath: string): Promise<void> {
    return this.write(guestPath, readFileSync(hostPath), statSync(hostPath).mode & 0o777)
  }

  /** Runs `systemctl reboot`, and resolves when the guest accepts commands again. Other units may still be starting. */
  async reboot(options: BootOptions = {}): Promise<void> {
    // The shutdown can stop the agent before it reports the exit code.
    const command = ['systemctl', 'reboot']
    const result = await this.#run(command).catch(() => null)
    if (result !== null && result.code === 1) outputOf(command, result)
    await within('the guest shuts down', this.#machine.exited, GUEST_DEADLINE_MS)
    await this.#machine.boot(options)
  }

  /** Kills the guest and discards its disk. */
  stop(): Promise<void> {
    return this.#machine.close()
  }

  async #run(argv: readonly string[], stdin?: Buffer): Promise<ExecResult> {
    const stdout: Buffer[] = []
    const stderr: Buffer[] = []
    const code = await within(`"${argv.join(' ')}" exits in the guest`, this.#machine.run(
      { argv, stdin, onStdout: data => stdout.push(data), onStderr: data => stderr.push(data) },
    ), GUEST_DEADLINE_MS)
    return { code, stdout: Buffer.concat(stdout).toString(), stderr: Buffer.concat(stderr).toString() }
  }
}

function outputOf(command: readonly string[], { code, stdout, stderr }: ExecResult): string {
  if (code !== 0) throw new Error(`${command.join(' ')}: exit ${code}: ${stderr}${stdout}`)
  return stdout.trim()
}
