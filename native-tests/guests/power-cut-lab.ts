// Three nodes in one guest that can lose its power. They run the files of this tree's Debian package. The usual disk of a
// guest has no journal, and lab hosts keep their state in memory, so this lab brings its own ext4 image.
import { execFileSync } from 'node:child_process'
import { appendFileSync, chmodSync, cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Images } from '../../scripts/guest.d/images.ts'
import { Machine, PACKAGE_DIRECTORY } from '../../scripts/guest.d/machine.ts'
import { exec } from '../../src/base/exec.ts'
import { ROOT, SOCKET } from '../harness/lab.ts'
import { within } from '../harness/wait.ts'
import { GUEST_DEADLINE_MS, PREPARE_TIMEOUT_MS } from './guest.ts'

export const NODES = ['node1', 'node2', 'node3'] as const
/** A directory on the disk, which all hosts and tasks see. */
export const DISK = '/var/tmp/disk'

const TREE = '/usr/lib/tapmesh'
const IMAGE_SIZE = '2G'
const ENTER = `read -r pid _ </run/tapmesh-lab/lab/$0/init; exec ${TREE}/scripts/lab.d/enter ${TREE} $0 $pid "$@"`
const OUTPUT_CHARACTERS_IN_ERROR = 4000
/** Each step waits for all nodes, which share one emulated CPU. */
const DEADLINE_MS = NODES.length * GUEST_DEADLINE_MS

export class PowerCutLab {
  readonly #machine: Machine
  #qemuPid = 0
  /** Rejects when a daemon or a client of the current boot exits. */
  #failure = Promise.withResolvers<never>()

  private constructor(machine: Machine) {
    this.#machine = machine
  }

  /** @param fill adds files to the directory that becomes DISK */
  static async create(fill: (directory: string) => void): Promise<PowerCutLab> {
    const { code, stdout, stderr } = await exec(
      ['env', '-u', 'NODE_OPTIONS', join(ROOT, 'scripts', 'guest'), 'prepare', '6.1', '--package'], PREPARE_TIMEOUT_MS,
    )
    if (code !== 0) throw new Error(`scripts/guest prepare: exit ${code}: ${stderr}`)
    const work = mkdtempSync(join(tmpdir(), 'tapmesh-disk-'))
    try {
      const [root, disk] = [join(work, 'root'), join(work, 'image')]
      const directory = join(root, DISK)
      chmodSync(work, 0o755)
      for (const name of ['lab', 'lab.d']) {
        cpSync(join(ROOT, 'scripts', name), join(directory, 'tree', 'scripts', name), { recursive: true })
      }
      for (const node of NODES) mkdirSync(join(directory, node), 0o700)
      fill(directory)
      execFileSync('/sbin/mkfs.ext4', ['-q', '-O', 'has_journal', '-d', root, disk, IMAGE_SIZE])
      return new PowerCutLab(new Machine({ ...JSON.parse(stdout) as Images, disk }))
    } finally {
      rmSync(work, { recursive: true, force: true })
    }
  }

  /** Boots the guest, and resolves when each daemon has opened its socket. */
  async powerOn(): Promise<void> {
    this.#failure = Promise.withResolvers()
    await this.#machine.boot()
    this.#qemuPid = Number(execFileSync('pgrep', ['--parent', String(process.pid), '^qemu-system']).toString())
    await this.sh(null, `mkdir -p ${TREE}
      mount -t overlay -o lowerdir=${DISK}/tree:${PACKAGE_DIRECTORY}/files${TREE} overlay ${TREE}
      ${TREE}/scripts/lab up --bare --nodes ${NODES.length} --no-daemon`)
    for (const node of NODES) {
      this.start(node, `cd /; mount --bind ${DISK}/${node} /var/lib/tapmesh
        echo 'timers: {failureDetectionMultiplier: 5}' >>/etc/tapmesh/tapmesh.yaml
        exec tapmesh daemon 2>&1`, line => keepLog(node, line))
    }
    for (const node of NODES) await this.sh(node, `until test -S ${SOCKET}; do sleep 1; done`)
  }

  /** Kills QEMU, and with it the guest's page cache. Resolves when the last output of the guest has been delivered. */
  cutPower(): Promise<void> {
    process.kill(this.#qemuPid, 'SIGKILL')
    return this.#machine.exited
  }

  close(): Promise<void> {
    keepLog('console', this.#machine.console)
    return this.#machine.close()
  }

  /**
   * Runs a Bash script that must succeed.
   * @param host null: the guest itself
   * @returns its trimmed stdout
   */
  async sh(host: string | null, script: string, stdin = ''): Promise<string> {
    let [stdout, stderr] = ['', '']
    const code = await this.waitFor(`"${script}" exits`, this.#machine.run({
      argv: commandOf(host, script),
      stdin: Buffer.from(stdin),
      onStdout: data => stdout += data.toString(),
      onStderr: data => stderr += data.toString(),
    }))
    if (code !== 0) throw new Error(`${script}: exit ${code}: ${stderr}${stdout}`)
    return stdout.trim()
  }

  /** Starts a Bash script that must run until the power is cut. @param onLine gets the complete lines of its stdout */
  start(host: string | null, script: string, onLine: (line: string) => void): void {
    const failure = this.#failure
    let [partial, output] = ['', '']
    const remember = (data: Buffer): void => {
      output = `${output}${data.toString()}`.slice(-OUTPUT_CHARACTERS_IN_ERROR)
    }
    const onStdout = (data: Buffer): void => {
      remember(data)
      const lines = `${partial}${data.toString()}`.split('\n')
      partial = lines.pop()!
      for (const line of lines) onLine(line)
    }
    // A cut rejects this promise when nothing waits for it.
    failure.promise.catch(() => {})
    this.#machine.run({ argv: commandOf(host, script), onStdout, onStderr: remember })
      .then(code => failure.reject(new Error(`${script}: exit ${code}: ${output}`)), failure.reject)
  }

  /** Settles as `promise` does, unless a script from `start` exits first. */
  waitFor<T>(what: string, promise: Promise<T>): Promise<T> {
    return within(what, Promise.race([promise, this.#failure.promise]), DEADLINE_MS)
  }
}

function commandOf(host: string | null, script: string): string[] {
  return [...host === null ? [] : ['sh', '-c', ENTER, host], 'bash', '-euo', 'pipefail', '-c', script]
}

/** A log in the guest would lose its end in each cut. */
function keepLog(name: string, text: string): void {
  const directory = process.env['TEST_LOGS']
  if (directory) appendFileSync(join(directory, `${name}.log`), `${text}\n`)
}
