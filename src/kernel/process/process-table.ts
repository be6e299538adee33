// What ps(1) shows of a process, read from /proc: proc(5). The environment is never read.
import { readFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { uptime } from 'node:os'
import { readOrEmpty } from '../../base/read-file.ts'

/** USER_HZ, which is the same on all supported architectures. */
export const TICKS_PER_SECOND = 100
export const COMMAND_LINE_BYTES_MAX = 4096
/** include/uapi/linux/auxvec.h */
const AT_PAGESZ = 6n

export type ProcessRow = Readonly<{
  pid: number
  parent: number
  group: number
  session: number
  uid: number
  gid: number
  state: string
  /** A device number, or 0. */
  terminal: number
  isForeground: boolean
  /** It is in a PID namespace below that of this process. */
  isContained: boolean
  nice: number
  threads: number
  cpuSeconds: number
  ageSeconds: number
  virtualBytes: number
  residentBytes: number
  name: string
  /** Empty for a zombie. */
  commandLine: string
}>

let knownPageBytes: number | undefined

export function pageBytes(): number {
  if (knownPageBytes !== undefined) return knownPageBytes
  const vector = new BigUint64Array(Uint8Array.from(readFileSync('/proc/self/auxv')).buffer)
  return knownPageBytes = Number(vector[vector.findIndex((word, at) => at % 2 === 0 && word === AT_PAGESZ) + 1])
}

/** The fields of /proc/PID/stat, numbered as in proc(5). The name may contain spaces and parentheses. */
export function statFields(text: string): string[] {
  const [start, end] = [text.indexOf(' ('), text.lastIndexOf(') ')]
  return end < 0 ? [] : ['', text.slice(0, start), text.slice(start + 2, end), ...text.slice(end + 2).split(' ')]
}

/** null: it has exited. */
export async function readProcess(pid: number): Promise<ProcessRow | null> {
  const commandLine = await readCommandLine(pid).catch(() => null)
  const stat = statFields(readOrEmpty(`/proc/${pid}/stat`))
  const status = readOrEmpty(`/proc/${pid}/status`)
  if (commandLine === null || stat.length === 0 || status === '') return null
  const field = (number: number): number => Number(stat[number])
  return {
    pid,
    name: stat[2]!,
    state: stat[3]!,
    parent: field(4),
    group: field(5),
    session: field(6),
    terminal: field(7),
    isForeground: field(8) === field(5),
    cpuSeconds: (field(14) + field(15)) / TICKS_PER_SECOND,
    nice: field(19),
    threads: field(20),
    ageSeconds: Math.max(0, uptime() - field(22) / TICKS_PER_SECOND),
    virtualBytes: field(23),
    residentBytes: field(24) * pageBytes(),
    commandLine,
    isContained: /\nNSpid:\t\d+\t/.test(status),
    uid: Number(/\nUid:\t\d+\t(\d+)/.exec(status)?.[1]),
    gid: Number(/\nGid:\t\d+\t(\d+)/.exec(status)?.[1]),
  }
}

/** Asynchronous, because the kernel reads it from the memory of the process, which may be locked or swapped out. */
async function readCommandLine(pid: number): Promise<string> {
  const file = await open(`/proc/${pid}/cmdline`)
  try {
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.allocUnsafe(COMMAND_LINE_BYTES_MAX) })
    return buffer.toString('utf8', 0, bytesRead).replaceAll('\0', ' ').trimEnd()
  } finally {
    await file.close()
  }
}
