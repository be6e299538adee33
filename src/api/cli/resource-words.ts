// Limits of tasks as the command line has them, in the words and units of Docker.
import type { Command } from 'commander'
import { UsageError } from '../../base/errors.ts'
import type { TaskResourcesChange, TaskUlimit } from '../client.ts'
import { collect, wholeNumber } from './words.ts'

/** As commander names them. */
export type ResourceOptions = {
  limitMemory?: number
  limitCpu?: number
  limitPids?: number
}
export type RunResourceOptions = ResourceOptions & {
  memory?: number
  cpus?: number
  pidsLimit?: number
  ulimit?: string[]
}
export type ServiceResourceOptions = ResourceOptions & {
  reserveMemory?: number
  reserveCpu?: number
  ulimit?: string[]
  ulimitAdd?: string[]
  ulimitRm?: string[]
}

const PIDS_MAX = 4_194_304 // PID_MAX_LIMIT of linux/threads.h
const UNITS = 'bkmgtp'
const ULIMIT_EXAMPLE = 'nofile=1024:2048'

function addLimitOptions(command: Command): void {
  command
    .option('--limit-memory <bytes>', 'memory limit per task, at least 6m; the task can use the same amount of swap',
      memoryOf('--limit-memory'))
    .option('--limit-cpu <n>', 'CPU limit per task, such as 0.5', nanoCpusOf('--limit-cpu'))
    .option('--limit-pids <n>', 'maximum number of processes and threads per '
      + 'task', wholeNumber('--limit-pids', 0, PIDS_MAX))
}

export function addRunResourceOptions(command: Command): void {
  addLimitOptions(command)
  command
    .option('-m, --memory <bytes>', 'same as --limit-memory', memoryOf('--memory'))
    .option('--cpus <n>', 'same as --limit-cpu', nanoCpusOf('--cpus'))
    .option('--pids-limit <n>', 'same as --limit-pids; -1 for unlimited', text =>
      text === '-1' ? 0 : wholeNumber('--pids-limit', 0, PIDS_MAX)(text))
  addUlimitOption(command)
}

/** Those that `service create` and `service update` share. */
export function addServiceResourceOptions(command: Command): void {
  addLimitOptions(command)
  command
    .option('--reserve-memory <bytes>', 'place tasks only on nodes with this much unreserved '
      + 'memory', memoryOf('--reserve-memory'))
    .option('--reserve-cpu <n>', 'place tasks only on nodes with this many unreserved '
      + 'CPUs', nanoCpusOf('--reserve-cpu'))
}

export function addUlimitOption(command: Command): void {
  command.option('--ulimit <name=soft[:hard]>', `set a ulimit, such as ${ULIMIT_EXAMPLE}; -1 for unlimited `
    + '(repeatable)', collect)
}

/** undefined: nothing was said. */
export function runResourcesOf(options: RunResourceOptions): TaskResourcesChange | undefined {
  return resourcesOf({
    ulimit: options.ulimit,
    limitMemory: one('--memory', options.memory, '--limit-memory', options.limitMemory),
    limitCpu: one('--cpus', options.cpus, '--limit-cpu', options.limitCpu),
    limitPids: one('--pids-limit', options.pidsLimit, '--limit-pids', options.limitPids),
  })
}

export function resourcesOf(options: ServiceResourceOptions): TaskResourcesChange | undefined {
  const said = Object.entries({
    limitMemoryOctets: options.limitMemory, limitNanoCpus: options.limitCpu, limitPids: options.limitPids,
    reserveMemoryOctets: options.reserveMemory, reserveNanoCpus: options.reserveCpu,
    ulimits: (options.ulimit ?? options.ulimitAdd)?.map(ulimitOf), ulimitsRemove: options.ulimitRm,
  }).filter(([, value]) => value !== undefined)
  return said.length === 0 ? undefined : Object.fromEntries(said)
}

function one(option: string, value: number | undefined, other: string, otherValue: number | undefined) {
  if (value === undefined || otherValue === undefined || value === otherValue) return value ?? otherValue
  throw new UsageError(`${option} and ${other} set the same limit; specify only one`)
}

/** A parser: "512m", "1.5g", "512MiB", "4096" -> octets. As Docker has it, "m" and "MB" are 2^20, too. */
export function memoryOf(option: string): (text: string) => number {
  return text => {
    const [, number, unit = 'b'] = /^(\d{1,15}(?:\.\d{1,9})?) ?(?:([kmgtp])i?)?b?$/i.exec(text) ?? []
    const octets = Math.floor(Number(number) * 1024 ** UNITS.indexOf(unit.toLowerCase()))
    if (Number.isSafeInteger(octets)) return octets
    throw new UsageError(`${option} "${text}" is not a size such as 512m or 2g`)
  }
}

const CPUS_MAX = 8192 // NR_CPUS of the largest kernels

/** A parser: "0.5" processors -> 500_000_000. */
export function nanoCpusOf(option: string): (text: string) => number {
  return text => {
    const cpus = /^(?:\d{1,4}(?:\.\d{0,9})?|\.\d{1,9})$/.test(text) ? Number(text) : Infinity
    if (cpus <= CPUS_MAX) return Math.round(cpus * 1e9)
    throw new UsageError(`${option} "${text}" is not a number of CPUs such as 0.5 or 2`)
  }
}

/** "nofile=1024:2048"; one number is both limits, -1 is none. */
export function ulimitOf(word: string): TaskUlimit {
  const [, name, soft, hard = soft] = /^([a-z]+)=(-1|\d{1,15})(?::(-1|\d{1,15}))?$/.exec(word) ?? []
  if (name === undefined) throw new UsageError(`--ulimit "${word}": expected NAME=SOFT[:HARD], such as `
    + `${ULIMIT_EXAMPLE}`)
  return { name: name as TaskUlimit['name'], soft: Number(soft), hard: Number(hard) }
}
