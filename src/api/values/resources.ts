// Parses the resource limits of tasks, in Docker's syntax and units.
import { UsageError } from '../../base/errors.ts'
import type { TaskUlimit } from '../client.ts'

const UNITS = 'bkmgtp'

/** A parser: "512m", "1.5g", "512MiB", "4096" -> bytes. As in Docker, "m" and "MB" also mean 2^20. */
export function memoryOf(option: string): (text: string) => number {
  return text => {
    const [, number, unit = 'b'] = /^(\d{1,16}(?:\.\d{1,9})?) ?(?:([kmgtp])i?)?b?$/i.exec(text) ?? []
    const octets = Math.floor(Number(number) * 1024 ** UNITS.indexOf(unit.toLowerCase()))
    if (Number.isSafeInteger(octets)) return octets
    throw new UsageError(`${option} "${text}" is not a size such as 512m or 2g`)
  }
}

const CPUS_MAX = 8192 // NR_CPUS of the largest kernels

/** A parser: "0.5" CPUs -> 500_000_000. */
export function nanoCpusOf(option: string): (text: string) => number {
  return text => {
    const cpus = /^(?:\d{1,4}(?:\.\d{0,9})?|\.\d{1,9})$/.test(text) ? Number(text) : Infinity
    if (cpus <= CPUS_MAX) return Math.round(cpus * 1e9)
    throw new UsageError(`${option} "${text}" is not a number of CPUs such as 0.5 or 2`)
  }
}

/** "nofile=1024:2048". A single number sets both limits, and -1 means unlimited. */
export function ulimitOf(word: string): TaskUlimit {
  const [, name, soft, hard = soft] = /^([a-z]+)=(-1|\d{1,15})(?::(-1|\d{1,15}))?$/.exec(word) ?? []
  if (name === undefined) throw new UsageError(`--ulimit "${word}": expected NAME=SOFT[:HARD], such as nofile=1024:2048`)
  return { name: name as TaskUlimit['name'], soft: Number(soft), hard: Number(hard) }
}
