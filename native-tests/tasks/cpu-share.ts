// How much CPU time a task gets.
import type { Lab } from '../harness/lab.ts'

/** USER_HZ on every Linux port. */
const TICKS_PER_SECOND = 100

/** The CPUs that a task's processes use on average during `seconds`. A slow machine can only lower the result. */
export async function cpuShare(lab: Lab, node: string, task: string, seconds: number): Promise<number> {
  const { cgroups } = await lab.task(node, task)
  const output = await lab.sh(node, `
    used() { for pid in $(cat ${cgroups[0]}/cgroup.procs); do cut -d" " -f14,15 /proc/$pid/stat; done |
      awk '{ sum += $1 + $2 } END { print sum }'; }
    began=$(date +%s%N); first=$(used); sleep ${seconds}; last=$(used)
    echo $((last - first)) $(($(date +%s%N) - began))`)
  const [ticks = Number.NaN, elapsedNs = Number.NaN] = output.split(' ').map(Number)
  return ticks / TICKS_PER_SECOND / (elapsedNs / 1e9)
}
