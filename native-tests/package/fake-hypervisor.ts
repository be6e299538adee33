// Runs vagrant/vmlab with shell scripts in place of QEMU, libvirt and Vagrant. Its namespaces and processes are real.
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import { ROOT } from '../harness/lab.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

/** Gives vmlab the directories of libvirt, whether or not the machine has them. */
const WITH_LIBVIRT_DIRECTORIES = `for directory in /run /var/lib /var/log /var/cache; do
  mount -t tmpfs empty $directory
done
mkdir /run/upper /run/work
mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work etc /etc
mkdir -p /etc/libvirt /var/lib/libvirt
exec "$@"`

const PROGRAMS: Readonly<Record<string, string>> = {
  'dpkg-query': 'shift 2; printf "installed %s\\n" "$@"',
  'qemu-system-x86_64': 'exit 1',
  'libvirtd': 'exec sleep 1000',
  'virtlogd': 'exec sleep 1000',
  'slirp4netns': 'exec sleep 1000',
  'virsh': 'exit 0',
  'sfdisk': 'exit 1',
  'mkfs.ext4': 'exit 1',
  'qemu-img': 'exit 1',
  'vagrant': 'echo "vagrant $1, TAPMESH_EMULATE=$TAPMESH_EMULATE"',
}

export class FakeHypervisor {
  /** VMLAB_HOME, with a box that counts as complete. */
  readonly home: string = mkdtempSync(join(tmpdir(), 'tapmesh-vmlab-'))

  constructor(t: Test) {
    for (const directory of ['bin', 'box']) mkdirSync(join(this.home, directory))
    for (const file of ['made', 'box.box']) writeFileSync(join(this.home, 'box', file), '')
    for (const [name, script] of Object.entries(PROGRAMS)) this.program(name, script)
    t.teardown(async () => {
      await this.vmlab(['down'])
      rmSync(this.home, { recursive: true, force: true })
    })
  }

  program(name: string, script: string): void {
    writeFileSync(join(this.home, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  }

  /** @param settings environment variables, as NAME=VALUE */
  vmlab(args: readonly string[], ...settings: string[]): Promise<ExecResult> {
    return exec(this.#command(args, settings), 2 * DEADLINE_MS)
  }

  start(args: readonly string[]): ChildProcess {
    const [file = '', ...rest] = this.#command(args, [])
    return spawn(file, rest, { stdio: 'ignore' })
  }

  /** The processes that this vmlab started inside the namespaces of libvirt. */
  pids(): string[] {
    return readdirSync('/proc').filter(pid => {
      try {
        return /^NSpid:\s+\d+\s+\d+/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'))
          && readFileSync(`/proc/${pid}/environ`, 'utf8').includes(`VMLAB_HOME=${this.home}\0`)
      } catch {
        return false
      }
    })
  }

  #command(args: readonly string[], settings: readonly string[]): string[] {
    return ['env', '-u', 'TAPMESH_EMULATE', `PATH=${this.home}/bin:${process.env['PATH']}`, `VMLAB_HOME=${this.home}`,
      'VMLAB_PROBE_SECONDS=60', ...settings, 'unshare', '--mount', 'sh', '-euc', WITH_LIBVIRT_DIRECTORIES, 'sh',
      join(ROOT, 'vagrant', 'vmlab'), ...args]
  }
}
