// The command line of QEMU for one boot.
import { join } from 'node:path'
import type { Images } from './images.ts'
import { type Share, tagOf } from './initramfs.ts'

export type BootOptions = Readonly<{
  /** Added to the kernel's command line. */
  kernelArguments?: readonly string[]
  /**
   * "instructions": the guest's clock advances 1 ns per instruction, and in real time while the guest is idle, so a busy
   * host causes no timeouts in the guest. Only emulation has this clock, so specifying it rules out KVM.
   * "host": real time, in which an emulated guest is very slow. The default is "host" with KVM, and otherwise the former.
   */
  clock?: 'instructions' | 'host'
  memoryMebibytes?: number
  /** false: the first boot with systemd leaves the installation of the package to the caller. */
  installsPackage?: boolean
}>

/** The file descriptors that QEMU inherits. */
export const FD = { agent: 3, console: 4, disk: 5, initramfs: 6 } as const

const MEMORY_MEBIBYTES = 3072
const MACHINES = {
  amd64: { words: ['qemu-system-x86_64', '-machine', 'q35'], emulatedCpu: 'EPYC-Rome,check=off', console: 'ttyS0' },
  arm64: { words: ['qemu-system-aarch64', '-machine', 'virt'], emulatedCpu: 'neoverse-n1', console: 'ttyAMA0' },
} as const
/**
 * A panic ends QEMU at once. Mitigations and self-tests only cost time on an emulated CPU, and with random addresses
 * QEMU translates the code of every new process again.
 */
const KERNEL_ARGUMENTS = ['quiet', 'panic=-1', 'mitigations=off', 'cryptomgr.notests', 'norandmaps']

function processorOf({ accelerator, arch }: Images, { clock }: BootOptions): string[] {
  if (accelerator === 'kvm' && clock !== 'instructions') return ['-accel', 'kvm', '-cpu', 'host']
  const emulated = ['-accel', 'tcg', '-cpu', MACHINES[arch].emulatedCpu]
  return clock === 'host' ? emulated : [...emulated, '-icount', 'shift=0,sleep=on', '-rtc', 'clock=vm']
}

export function qemuCommand(images: Images, shares: readonly Share[], options: BootOptions): string[] {
  const { kernelArguments = [], memoryMebibytes = MEMORY_MEBIBYTES } = options
  const machine = MACHINES[images.arch]
  return [
    ...machine.words, ...processorOf(images, options), '-m', String(memoryMebibytes),
    '-nodefaults', '-no-user-config', '-nic', 'none', '-display', 'none', '-no-reboot',
    '-kernel', join(images.kernel, 'vmlinuz'), '-initrd', `/proc/self/fd/${FD.initramfs}`,
    '-append', [`console=${machine.console}`, ...KERNEL_ARGUMENTS, ...kernelArguments].join(' '),
    '-chardev', `socket,id=console,fd=${FD.console}`, '-serial', 'chardev:console',
    '-chardev', `socket,id=agent,fd=${FD.agent}`,
    '-device', 'virtio-serial-pci', '-device', 'virtserialport,chardev=agent,name=agent',
    '-device', 'virtio-rng-pci',
    '-drive', `file=/proc/self/fd/${FD.disk},if=virtio,format=raw,cache=unsafe`,
    ...images.kind === 'host' ? exportDirectory('host', '/', false) : [],
    ...shares.flatMap(({ source, mode }, index) => exportDirectory(tagOf(index), source, mode === 'writable')),
  ]
}

function exportDirectory(tag: string, path: string, isWritable: boolean): string[] {
  return ['-virtfs', `local,path=${path.replaceAll(',', ',,')},mount_tag=${tag},security_model=none,multidevs=remap`
    + (isWritable ? '' : ',readonly=on')]
}
