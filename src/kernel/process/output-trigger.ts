// Lets a shell wait for the first data in any of many pipes, without reading it. A shell cannot poll, so the kernel sends
// SIGIO for each write (O_ASYNC in fcntl(2)) to a second shell, which dies of it. The first one sees the end of a pipe
// that only the second holds. No signal handler is involved, so no signal can come too early, and this process takes no
// part, so it may be stopped or busy.
import { constants, openSync } from 'node:fs'
import { KernelError } from '../../base/errors.ts'
import { F_SETFL, F_SETOWN, O_ASYNC, O_NONBLOCK, POLLIN } from '../constants.ts'
import { closeDescriptor, openPipe } from '../descriptor.ts'
import { checkResult } from '../node-error.ts'
import { fcntl, poll } from '../syscalls.ts'
import { spawnProgram } from './spawn.ts'

/** It also fires when this process exits. */
export type OutputTrigger = Readonly<{
  /** A read from it blocks until the trigger fires, and then returns no data. */
  gate: number
  /** Settles some time after it has fired. */
  fired: Promise<unknown>
  /** @param fd the end to read from, which becomes non-blocking. If it cannot be watched, the trigger fires. */
  watch(fd: number): void
  /** Call it before closing `fd`. */
  unwatch(fd: number): void
  /** True if these pipes are empty, and nothing that waits at the gate can have emptied them. */
  isSilent(fds: readonly number[]): boolean
  /** Fires it. Call it once. */
  close(): void
}>

/** @returns null if the kernel refuses a process or a pipe */
export function openOutputTrigger(): OutputTrigger | null {
  const fds: number[] = []
  try {
    const life = openPipe()
    fds.push(life.from, life.to)
    const gate = openPipe()
    fds.push(gate.from, gate.to)
    const argv = ['/bin/sh', '-c', 'read -r _', 'tapmesh-trigger']
    const { ended, pid } = spawnProgram({ argv, cwd: '/', env: {}, input: life.from, output: gate.to })
    fds.splice(0, fds.length, life.from, gate.to)
    return triggerOf(pid, ended, life.to, gate.from)
  } catch (error) {
    if (error instanceof KernelError) return null
    throw error
  } finally {
    fds.forEach(closeDescriptor)
  }
}

/** @param life the process `pid` exits when it is closed */
function triggerOf(pid: number, fired: Promise<unknown>, life: number, gate: number): OutputTrigger {
  /** A writer for each watched pipe, because the kernel also sends the signal when the last writer closes it. */
  const writers = new Map<number, number>()
  let isIntact = true

  function fire(): void {
    if (isIntact) closeDescriptor(life)
    isIntact = false
  }

  function watch(fd: number): void {
    try {
      writers.set(fd, openSync(`/proc/self/fd/${fd}`, constants.O_WRONLY | constants.O_NONBLOCK))
      checkResult('fcntl F_SETOWN', fcntl(fd, F_SETOWN, pid), { pid })
      checkResult('fcntl F_SETFL', fcntl(fd, F_SETFL, O_ASYNC | O_NONBLOCK), {})
    } catch {
      return fire()
    }
    if (isReady([fd])) fire()
  }

  function unwatch(fd: number): void {
    const writer = writers.get(fd)
    if (writer === undefined) return
    fcntl(fd, F_SETFL, O_NONBLOCK)
    closeDescriptor(writer)
    writers.delete(fd)
  }

  function close(): void {
    fire()
    for (const fd of writers.keys()) unwatch(fd)
    closeDescriptor(gate)
  }

  // The gate is checked last: if it is still shut, it was shut while the pipes were checked.
  const isSilent = (fds: readonly number[]): boolean => isIntact && !isReady(fds) && !isReady([gate])
  return { gate, fired, watch, unwatch, isSilent, close }
}

/** Whether one of the pipes has data or has ended. An error counts as ready. */
function isReady(fds: readonly number[]): boolean {
  return poll(Int32Array.from(fds.flatMap(fd => [fd, POLLIN])), 0) !== 0
}
