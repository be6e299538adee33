// The choice between KVM and emulation, with a script in the place of QEMU.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { qemuCommand } from './qemu.ts'

const BOOTS = 'echo guest-42'

for (const [qemu, setting, expected, arch = 'amd64'] of [
  [BOOTS, '', 'using KVM: a guest booted under it\nkvm'],
  ['exec sleep 600', 'probe_seconds=1', 'using emulation: a guest did not boot under KVM within 1 s\ntcg'],
  ['echo "no KVM" >&2; exit 1', '', 'using emulation: a guest did not boot under KVM: no KVM\ntcg'],
  [BOOTS, 'has_kvm_device() { false; }', 'using emulation: this machine has no usable /dev/kvm\ntcg'],
  [BOOTS, 'has_cpu_support() { false; }', 'using emulation: the CPU offers neither VT-x nor AMD-V\ntcg'],
  [BOOTS, 'TAPMESH_EMULATE=0', 'using emulation: the guest is arm64\ntcg', 'arm64'],
  [BOOTS, 'TAPMESH_EMULATE=1', 'using emulation: TAPMESH_EMULATE=1\ntcg'],
  ['exit 1', 'TAPMESH_EMULATE=0', 'using KVM: TAPMESH_EMULATE=0\nkvm'],
  [BOOTS, 'TAPMESH_EMULATE=yes', 'TAPMESH_EMULATE must be 0 or 1, not "yes"'],
]) {
  test(expected.split('\n')[0], t => {
    const directory = mkdtempSync(join(tmpdir(), 'tapmesh-accelerator-'))
    t.teardown(() => rmSync(directory, { recursive: true }))
    mkdirSync(join(directory, 'initramfs'))
    writeFileSync(join(directory, 'initramfs', 'busybox'), '#!/bin/sh\ncat\n', { mode: 0o755 })
    writeFileSync(join(directory, 'qemu-system-x86_64'), `#!/bin/sh\n${qemu}\n`, { mode: 0o755 })
    const { stdout } = spawnSync('bash', ['--norc', '-euc', `. "$0"; PATH=$1:$PATH; unset TAPMESH_EMULATE
      say() { echo "$*"; }; die() { say "$*"; exit 1; }; has_kvm_device() { :; }; has_cpu_support() { :; }
      probe_seconds=600; ${setting}
      choose_accelerator ${arch} "$1"`, join(import.meta.dirname, 'accelerator'), directory], { encoding: 'utf8' })
    t.is(stdout.trim(), expected)
  })
}

test('only an emulated guest counts instructions, and a guest that needs this clock is emulated', t => {
  const flagsOf = (accelerator: string, options: object) =>
    qemuCommand({ arch: 'amd64', accelerator, kernel: '/kernel' }, [], options)
      .filter(word => ['kvm', 'tcg', '-icount'].includes(word))
  t.deepEqual(flagsOf('kvm', {}), ['kvm'])
  t.deepEqual(flagsOf('kvm', { clock: 'instructions' }), ['tcg', '-icount'])
  t.deepEqual(flagsOf('tcg', {}), ['tcg', '-icount'])
  t.deepEqual(flagsOf('tcg', { clock: 'host' }), ['tcg'])
})
