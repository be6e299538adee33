// A real-time thread that hangs cannot lower its own priority, so the main thread does it when the thread's CpuAlarm expires.
import { availableParallelism } from 'node:os'
import { readOrEmpty } from '../../base/read-file.ts'
import { makeExpiryCheck } from '../io/cpu-alarm.ts'
import { schedSetattr } from '../syscalls.ts'
import { normalSchedule } from './thread-schedule.ts'

/** The IDs of a thread and its alarm, and its nice value as a normal thread. */
export type GuardedThread = Readonly<{ thread: number; alarm: number; nice: number }>

const CAP_SYS_NICE = 23n
/** The main thread may have to wait a second for the CPU. */
const RTTIME_MICROS_MIN = 2_000_000

const guarded = new Map<GuardedThread, () => boolean>()
let isListening = false

/** Call it before a thread starts an alarm, because SIGXCPU would end the process. */
export function listenForAlarms(): void {
  if (!isListening) process.on('SIGXCPU', lowerOverdueThreads)
  isListening = true
}

/** Returns the function that ends the guard. */
export function guardThread(thread: GuardedThread): () => void {
  guarded.set(thread, makeExpiryCheck(thread.alarm))
  lowerOverdueThreads()
  return () => void guarded.delete(thread)
}

/** Why this many real-time threads would not be safe here, or null. */
export function realtimeHazard(threads: number): string | null {
  // By default the kernel reserves 5% of each CPU for normal threads, which lets the main thread act.
  if (availableParallelism() <= threads && readOrEmpty('/proc/sys/kernel/sched_rt_runtime_us').trim() === '-1') {
    return 'kernel.sched_rt_runtime_us is -1 and the workers could take every CPU; set it to 950000'
  }
  const hardLimit = /^Max realtime timeout +\S+ +(\d+)/m.exec(readOrEmpty('/proc/self/limits'))?.[1]
  if (hardLimit === undefined || Number(hardLimit) >= RTTIME_MICROS_MIN) return null
  return `RLIMIT_RTTIME would kill the daemon after ${hardLimit} µs of load; remove that limit`
}

/** The likely reason why the kernel has refused real-time scheduling. */
export function realtimeRefusal(): string {
  const capabilities = BigInt(`0x${/^CapEff:\s*(\w+)/m.exec(readOrEmpty('/proc/self/status'))?.[1] ?? 0}`)
  return (capabilities >> CAP_SYS_NICE & 1n) === 0n ? 'the daemon lacks CAP_SYS_NICE'
    : "the kernel refused it for the daemon's cgroup (CONFIG_RT_GROUP_SCHED) or container"
}

function lowerOverdueThreads(): void {
  for (const [{ nice, thread }, hasExpired] of guarded) if (hasExpired()) schedSetattr(thread, normalSchedule(nice))
}
