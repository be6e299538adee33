// A limit on the CPU time of some processes together, and of those that they start.
import { mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { nodeErrorCode } from '../../src/kernel/node-error.ts'
import { findHierarchies, type Hierarchy, settingsOf, writeSettings } from '../../src/kernel/process/cgroup-limits.ts'
import { BenchError } from '../common/error.ts'

export class Quota {
  readonly #version: Hierarchy['version']
  readonly #group: string

  constructor(pids: readonly number[]) {
    const { cpu } = findHierarchies()
    if (typeof cpu === 'string') throw new BenchError(`cannot limit the CPU time of the daemons: ${cpu}`)
    this.#version = cpu.version
    this.#group = `${cpu.mount}/tapmesh-bench-${process.pid}`
    mkdirSync(this.#group)
    for (const pid of pids) this.#add(pid)
  }

  set(cores: number): void {
    writeSettings(this.#group, settingsOf('cpu', this.#version, { nanoCpus: cores * 1e9 }))
  }

  /** After its processes have ended. */
  remove(): void {
    rmdirSync(this.#group)
  }

  /** No quota applies to a real-time thread, such as a packet worker, and version 1 refuses to move one. */
  #add(pid: number): void {
    if (this.#version === 2) return writeFileSync(`${this.#group}/cgroup.procs`, String(pid))
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      try {
        writeFileSync(`${this.#group}/tasks`, thread)
      } catch (error) {
        if (nodeErrorCode(error) !== 'EINVAL') throw error
      }
    }
  }
}
