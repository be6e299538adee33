// Access to devices by the processes of a cgroup: cgroup-v1/devices.rst, and "Device controller" in cgroup-v2.rst, of
// the kernel's Documentation/admin-guide. A read-only mount does not prevent writing to a device; only this does.
import { spawnSync } from 'node:child_process'
import { closeSync, existsSync, openSync, writeFileSync } from 'node:fs'
import { AbsentError, messageOf } from '../../base/errors.ts'
import { assemble, compute, exit, jumpIf, loadField } from '../../wire/ebpf.ts'
import { closeDescriptor } from '../descriptor.ts'
import { loadProgram } from '../device/ebpf.ts'
import { checkResult } from '../node-error.ts'
import { bpf } from '../syscalls.ts'
import { joinWords } from './cgroup.ts'

// linux/bpf.h
const BPF_PROG_ATTACH = 8
const BPF_PROG_TYPE_CGROUP_DEVICE = 15
const BPF_CGROUP_DEVICE = 6
/** The programs of the cgroups above still apply. */
const BPF_F_ALLOW_MULTI = 2
/** The bits of access_type in struct bpf_cgroup_dev_ctx. */
const TYPE_BITS = { b: 1, c: 2 } as const
const ACCESS_BITS = { r: 2 << 16, w: 4 << 16 } as const

const PROBE = 'for path; do [ ! -r "$path" ] || printf r; [ ! -w "$path" ] || printf w; echo; done'
const PROBE_TIMEOUT_MS = 5000

export type DeviceNumber = Readonly<{ type: keyof typeof TYPE_BITS; major: number; minor: number }>
export type DeviceAccess = DeviceNumber & Readonly<{ access: keyof typeof ACCESS_BITS }>

/** Without `minor`, all devices with that major number. */
type DeviceRange = Omit<DeviceNumber, 'minor'> & Readonly<{ minor?: number }>

/** null, zero, full, random and urandom; tty and ptmx; pts/N. Documentation/admin-guide/devices.txt. */
const STANDARD_DEVICES: readonly DeviceRange[] = [
  ...[3, 5, 7, 8, 9].map(minor => ({ type: 'c', major: 1, minor } as const)),
  ...[0, 2].map(minor => ({ type: 'c', major: 5, minor } as const)),
  { type: 'c', major: 136 },
]

/** The inverse of makedev(3). */
export function deviceNumberOf(isBlock: boolean, rdev: number): DeviceNumber {
  return { type: isBlock ? 'b' : 'c', major: rdev >>> 8 & 0xfff, minor: rdev & 0xff | rdev >>> 20 << 8 }
}

/**
 * Denies these accesses until the cgroup is removed, and leaves all others as they are.
 * @param unified the cgroup of version 2, which is used unless one of `others` has the version 1 controller
 */
export function denyDevices(unified: string | null, others: readonly string[], denied: readonly DeviceAccess[]): void {
  const file = others.map(group => `${group}/devices.deny`).find(existsSync)
  if (file !== undefined) {
    for (const { access, major, minor, type } of denied) writeRule(file, `${type} ${major}:${minor} ${access}`)
  } else if (unified !== null && denied.length > 0) {
    attachProgram(unified, denyingProgram(denied))
  }
}

/**
 * As in Docker: any device file can be created, but only these devices and the standard ones can be opened.
 * @throws AbsentError if none of the cgroups controls devices
 */
export function allowOnlyDevices(unified: string | null, others: readonly string[],
  devices: readonly DeviceRange[]): void {
  const allowed = [...STANDARD_DEVICES, ...devices]
  const group = others.find(path => existsSync(`${path}/devices.deny`))
  if (group !== undefined) {
    const rules = allowed.map(({ major, minor, type }) => `${type} ${major}:${minor ?? '*'} rw`)
    writeRule(`${group}/devices.deny`, 'a')
    for (const rule of ['b *:* m', 'c *:* m', ...rules]) writeRule(`${group}/devices.allow`, rule)
  } else if (unified !== null) {
    attachProgram(unified, allowingProgram(allowed))
  } else {
    throw new AbsentError('cannot add CAP_MKNOD on this node: without cgroup v2 or the "devices" controller of cgroup '
      + 'v1, it would give the container every device of the host; specify --device for those that it needs')
  }
}

/**
 * What root may do with each device in these cgroups: "rw", "r", "w" or "". It uses access(2), because opening a
 * device can reset a serial adapter or start a watchdog.
 */
export function probeDevices(groups: readonly (string | null)[], paths: readonly string[]): string[] {
  const [program = '', ...words] = [...joinWords(groups), '/bin/sh', '-c', PROBE, 'sh', ...paths]
  const { error, status, stderr, stdout } = spawnSync(program, words, { encoding: 'utf8', timeout: PROBE_TIMEOUT_MS })
  if (status !== 0) throw new AbsentError(`cannot check the access to devices: ${error?.message ?? stderr.trim()}`)
  return stdout.split('\n', paths.length)
}

function restrictionError(error: unknown): AbsentError {
  return new AbsentError(
    `cannot restrict the task's devices on this node: ${messageOf(error)}; if the daemon runs in a `
      + 'user namespace, omit --cap-add MKNOD and the permissions of --device',
  )
}

function writeRule(file: string, rule: string): void {
  try {
    writeFileSync(file, rule)
  } catch (error) {
    throw restrictionError(error)
  }
}

function denyingProgram(denied: readonly DeviceAccess[]): Uint8Array {
  return assemble([
    loadField('r2', 0),
    loadField('r3', 4),
    loadField('r4', 8),
    compute('set', 'r0', 0),
    ...denied.flatMap(({ access, major, minor, type }, index) => {
      const [bits, next] = [TYPE_BITS[type] | ACCESS_BITS[access], `after ${index}`]
      return [
        compute('set', 'r5', 'r2'),
        compute('and', 'r5', bits),
        jumpIf('r5', 'differs', bits, next),
        jumpIf('r3', 'differs', major, next),
        jumpIf('r4', 'differs', minor, next),
        exit,
        next,
      ]
    }),
    compute('set', 'r0', 1),
    exit,
  ])
}

function allowingProgram(allowed: readonly DeviceRange[]): Uint8Array {
  return assemble([
    loadField('r2', 0),
    loadField('r3', 4),
    loadField('r4', 8),
    compute('set', 'r0', 1),
    compute('set', 'r5', 'r2'),
    compute('and', 'r5', ACCESS_BITS.r | ACCESS_BITS.w),
    jumpIf('r5', 'differs', 0, 'open'),
    exit,
    'open',
    compute('and', 'r2', TYPE_BITS.b | TYPE_BITS.c),
    ...allowed.flatMap(({ major, minor, type }, index) => {
      const next = `after ${index}`
      return [
        jumpIf('r2', 'differs', TYPE_BITS[type], next),
        jumpIf('r3', 'differs', major, next),
        ...minor === undefined ? [] : [jumpIf('r4', 'differs', minor, next)],
        exit,
        next,
      ]
    }),
    compute('set', 'r0', 0),
    exit,
  ])
}

function attachProgram(group: string, instructions: Uint8Array): void {
  const target = openSync(group, 'r')
  let program: number | undefined
  try {
    program = loadProgram(instructions, BPF_PROG_TYPE_CGROUP_DEVICE)
    const request = new Uint8Array(Uint32Array.of(target, program, BPF_CGROUP_DEVICE, BPF_F_ALLOW_MULTI).buffer)
    checkResult('bpf', bpf(BPF_PROG_ATTACH, request, request.length), { group })
  } catch (error) {
    throw restrictionError(error)
  } finally {
    closeSync(target)
    if (program !== undefined) closeDescriptor(program)
  }
}
