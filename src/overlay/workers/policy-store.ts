// The memory that the packet workers use for network policy: their connection table, in a file that the next process
// uses as it is, and their reports.
import { randomInt } from 'node:crypto'
import { systemClock } from '../../base/clock.ts'
import {
  openSharedFile, reserveShared, SHARED_CHUNK_BYTES, type SharedFile, tryReserveShared,
} from '../../kernel/io/shared-file.ts'
import {
  CONNECTION_FILE_VERSION, connectionBytes, type Connections, makeConnections,
} from '../../path/policy/connections.ts'
import { makeReportMemory } from '../../path/policy/report-ring.ts'
import { type ConnectionReport, takeReports } from '../../path/policy/reports.ts'
import { addHints, type TaskSockets } from '../../path/policy/sockets.ts'
import type { PolicyMemory } from '../../path/policy/state.ts'
import type { OnWarning } from './journal.ts'

type PolicyStoreSpec = Readonly<{
  /** null: private memory. */
  directory: string | null
  workers: number
  capacity: number
  /** How far CLOCK_MONOTONIC is ahead of the workers' clock. */
  monotonicOffsetMs: number
  onWarning: OnWarning
}>

const NOT_SAVED = 'cannot save the connection table of network policy; a restart may interrupt connections of selected tasks'

/** File system errors are reported to `onWarning`, never thrown. */
export class PolicyStore {
  /** For each worker. */
  readonly memories: readonly PolicyMemory[]
  readonly #file: SharedFile
  readonly #warn: (reason: string) => void
  #isReserved = false
  #preparation: 'none' | 'running' | 'done' | 'failed' = 'none'
  #table: Connections | undefined

  constructor({ capacity, directory, monotonicOffsetMs, onWarning, workers }: PolicyStoreSpec) {
    const path = directory === null ? undefined : `${directory}/connections`
    this.#file = openSharedFile(path,
      { version: CONNECTION_FILE_VERSION, bytes: connectionBytes(capacity), reservedBytes: SHARED_CHUNK_BYTES })
    this.#warn = reason => onWarning({ path, reason }, NOT_SAVED)
    const connections = {
      memory: this.#file.memory, capacity, clockBase: Math.round(monotonicOffsetMs / 1000), session: randomInt(1 << 28),
    }
    this.memories = Array.from({ length: workers }, () => ({ connections, reports: makeReportMemory() }))
  }

  /** Starts the slow part of reserve() in the background. Returns whether that has ended. */
  prepare(): boolean {
    if (this.#isReserved) return true
    if (this.#preparation === 'none') {
      this.#preparation = 'running'
      void tryReserveShared(this.#file.memory).then(isDone => { this.#preparation = isDone ? 'done' : 'failed' })
    }
    return this.#preparation !== 'running'
  }

  /** Call it before the workers get their first guard. Until then the table takes no space. */
  reserve(): void {
    if (this.#isReserved) return
    this.#isReserved = true
    const { memory, origin, reason } = this.#file
    if (origin === 'private' && reason !== undefined) this.#warn(reason)
    if (this.#preparation === 'done') return
    if (!reserveShared(memory, SHARED_CHUNK_BYTES, memory.byteLength)) this.#warn('the file system is full')
  }

  addHints(task: number, sockets: TaskSockets): void {
    this.reserve()
    const table = this.#table ??= makeConnections(this.memories[0]!.connections)
    addHints(table, task, sockets, Math.floor(systemClock.nowMs() / 1000) + table.clockBase)
  }

  takeReports(): ConnectionReport[] {
    return this.memories.flatMap(({ reports }) => takeReports(reports))
  }

  /** Call it after the workers have stopped. The file stays. */
  close(): void {
    this.#file.close()
  }
}
