// A Debian of its own for a test: debootstrap makes it, its systemd is the first process of new
// namespaces (boot-host.sh). Nothing of it is outside its folder, and it ends with the test.
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import { cgroupMount } from '../../src/kernel/process/cgroup.ts'
import { Running } from '../harness/running.ts'
import { until, within } from '../harness/wait.ts'
import { makeRoot } from './debian-root.ts'

const PACKAGES = ['systemd', 'systemd-sysv', 'iproute2', 'iputils-ping', 'nftables', 'curl', 'crun', 'busybox-static',
  'libatomic1']
const BOOT = join(import.meta.dirname, 'boot-host.sh')
const COMMAND_TIMEOUT_MS = 180_000
/** Longer than the TimeoutStopSec of the units together. */
const POWER_OFF_TIMEOUT_MS = 180_000
const SPACES = ['--mount', '--pid', '--net', '--uts', '--ipc', '--cgroup', '--root', '--wdns=/']
const ENVIRONMENT = ['env', '-i', 'PATH=/usr/sbin:/usr/bin:/sbin:/bin', 'HOME=/root', 'LC_ALL=C']

/** Debian 12 and 13, each with the default number of its host: the last one of its address. */
const NUMBERS = { bookworm: 1, trixie: 2 }
export type Release = keyof typeof NUMBERS

export class DebianHost {
  readonly root: string
  readonly name: string
  /** Of its eth1. */
  readonly address: string
  readonly #folder: string
  readonly #cgroup: string
  #boot: ChildProcess | undefined
  #lan: ChildProcess | undefined
  #ended: Promise<unknown> = Promise.resolve()
  #pid = 0

  private constructor(folder: string, number: number) {
    this.name = `node${number}`
    this.address = `192.168.56.1${number}`
    this.#folder = folder
    this.root = join(folder, 'root')
    const mount = cgroupMount(readFileSync('/proc/self/mountinfo', 'utf8'))
    this.#cgroup = join(mount ?? '/sys/fs/cgroup', `tapmesh-test-${process.pid}-${this.name}`)
  }

  /** DEBIAN_ROOT in the environment: a root of bookworm to copy. */
  static make(release: Release = 'bookworm', number = NUMBERS[release]): Promise<DebianHost> {
    const ready = release === 'bookworm' ? process.env['DEBIAN_ROOT'] : undefined
    return DebianHost.#make(number, async root => {
      if (ready === undefined) await makeRoot(release, root, PACKAGES)
      else execFileSync('cp', ['--archive', ready, root])
    })
  }

  /** A host with only the essential packages. It boots after the caller has installed systemd. */
  static makeMinimal(release: string): Promise<DebianHost> {
    return DebianHost.#make(1, root => makeRoot(release, root))
  }

  static async #make(number: number, fill: (root: string) => Promise<void>): Promise<DebianHost> {
    const host = new DebianHost(mkdtempSync(join(tmpdir(), 'tapmesh-debian-')), number)
    await fill(host.root)
    writeFileSync(join(host.root, 'etc/hostname'), `${host.name}\n`) // it had that of this machine
    return host
  }

  /** Returns when systemd says that it has come up. */
  async boot(): Promise<void> {
    mkdirSync(this.#cgroup)
    // It begins in a group of its own, which is the root of all groups as the host sees them.
    const words = ['-c', 'echo 0 >"$1/cgroup.procs" && exec sh "$2" "$3" "$4" "$5"', 'sh',
      this.#cgroup, BOOT, this.root, this.name, this.address]
    this.#boot = spawn('sh', words, { stdio: 'ignore' })
    this.#ended = new Promise(resolve => this.#boot!.once('close', resolve))
    await until('the first process', () => this.#findFirst())
    await until('systemd is up', async () => {
      const { stdout } = await this.run('systemctl', 'is-system-running')
      return ['running', 'degraded'].includes(stdout.trim())
    })
  }

  /**
   * Connects the eth1 of all hosts to a bridge in its own namespace. A bridge inside a host would reply to ARP for that
   * host's address, and receive the packets for eth1.
   */
  async connect(...others: DebianHost[]): Promise<void> {
    const lan = this.#lan = spawn('unshare', ['--net', 'sh', '-c', 'echo ready; exec cat'])
    await once(lan.stdout, 'data')
    const ip = (pid: number, ...commands: string[]) =>
      execFileSync('nsenter', [`--net=/proc/${pid}/ns/net`, 'ip', '-batch', '-'], { input: `${commands.join('\n')}\n` })
    ip(lan.pid!, 'link add name lan up type bridge stp_state 0 forward_delay 0')
    for (const host of [this, ...others]) {
      ip(host.#pid, `link set dev wire1 netns ${lan.pid} name wire-${host.name}`)
      ip(lan.pid!, `link set dev wire-${host.name} master lan up`)
    }
  }

  /** Shut it down as its user does; answers when it is off. */
  async powerOff(): Promise<void> {
    await this.run('systemctl', '--no-block', 'poweroff')
    await within(`${this.name} is off`, this.#ended, POWER_OFF_TIMEOUT_MS)
  }

  /** systemd moves itself to init.scope as soon as it has read its units. */
  #findFirst(): boolean {
    try {
      const pids = readFileSync(join(this.#cgroup, 'init.scope', 'cgroup.procs'), 'utf8')
      this.#pid = pids.trim().split('\n').map(Number).find(pid =>
        readFileSync(`/proc/${pid}/comm`, 'utf8') === 'systemd\n') ?? 0
    } catch {
      this.#pid = 0
    }
    return this.#pid > 0
  }

  /** Run a command to its end; it may fail. */
  run(...command: string[]): Promise<ExecResult> {
    return exec(this.words(command), COMMAND_TIMEOUT_MS)
  }

  /** Starts a command, which runs until it is stopped or the host ends. */
  start(...command: string[]): Running {
    return new Running(this.words(['setpriv', '--pdeathsig', 'TERM', ...command]))
  }

  /** The words that run a command in this host. */
  words(command: readonly string[]): string[] {
    return ['nsenter', '--target', String(this.#pid), ...SPACES, '--', ...ENVIRONMENT, ...command]
  }

  /** Run a command that must not fail; answers its stdout. */
  async out(...command: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...command)
    if (code === 0) return stdout.trim()
    throw new Error(`${command.join(' ')}: exit ${code}: ${stderr}${stdout}`)
  }

  sh(script: string): Promise<string> {
    return this.out('bash', '-euc', script)
  }

  /** Every path of its disk, but for what logs and the package system write at any time. */
  async paths(): Promise<string[]> {
    const listing = await this.out('find', '/', '-xdev',
      '(', '-path', '/var/log', '-o', '-path', '/var/lib/dpkg', '-o', '-path', '/var/lib/systemd',
      '-o', '-path', '/var/lib/apt', '-o', '-path', '/var/cache', ')', '-prune', '-o', '-print')
    return listing.split('\n').sort()
  }

  async end(): Promise<void> {
    this.#lan?.kill()
    if (this.#boot !== undefined) {
      // With the first process the kernel ends all of its namespace.
      writeFileSync(join(this.#cgroup, 'cgroup.kill'), '1')
      await this.#ended
      await until('its groups are empty', () =>
        readFileSync(join(this.#cgroup, 'cgroup.events'), 'utf8').includes('populated 0'))
      execFileSync('find', [this.#cgroup, '-depth', '-type', 'd', '-delete'])
    }
    rmSync(this.#folder, { recursive: true, force: true })
  }
}
