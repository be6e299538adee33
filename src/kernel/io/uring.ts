// hot: several reads or writes in one system call, through io_uring(7)
//
// No request outlives run(). So between two runs the kernel holds neither ring memory nor a device, and a port or a
// worker may end at any such moment.
import { KernelError } from '../../base/errors.ts'
import { EAGAIN, ETIMEDOUT, RWF_NOWAIT } from '../constants.ts'
import { COMPLETION_WORDS, REQUEST_WORDS, type UringQueues } from './uring-queues.ts'

/** The most requests in one run. */
export const URING_ENTRIES = 64
/** How many consecutive calls may make no progress before a run is given up. */
const STALLS_MAX = 8

// linux/io_uring.h: operations, and words of a request and of a completion.
const OP_WRITEV = 2
const OP_READ = 22
const REQUEST_FD = 1
const REQUEST_ADDRESS = 4
const REQUEST_LENGTH = 6
const REQUEST_FLAGS = 7
const REQUEST_TOKEN = 8
const COMPLETION_RESULT = 2

export class Uring {
  /** The results of the last run, in request order: bytes, or minus errno. */
  readonly results = new Int32Array(URING_ENTRIES)
  readonly #queues: UringQueues
  readonly #low: number
  readonly #high: number
  #queued = 0

  /** @param base the address that offsets are relative to; the memory must not cross a 4 GiB boundary */
  constructor(queues: UringQueues, base: number) {
    this.#queues = queues
    this.#low = (base % 2 ** 32) | 0
    this.#high = Math.floor(base / 2 ** 32)
  }

  /** A non-blocking read: if there is no data, its result is -EAGAIN. */
  queueRead(fd: number, at: number, octets: number): void {
    this.#queue(OP_READ, fd, at, octets, RWF_NOWAIT)
  }

  queueWrite(fd: number, vectorsAt: number, vectors: number): void {
    this.#queue(OP_WRITEV, fd, vectorsAt, vectors, 0)
  }

  /**
   * Runs all queued requests, in order. One that the kernel will not start gets the error as its result.
   * @throws KernelError if a started request does not complete; its memory can then never be reused
   */
  run(): void {
    const queues = this.#queues
    let count = this.#queued
    let begun = 0
    let ended = 0
    let stalls = 0
    this.#queued = 0
    while (ended < count) {
      const before = begun + ended
      let answer = 0
      if (begun < count) answer = queues.submit(count - begun)
      else queues.wait()
      if (answer > 0) begun += answer
      ended += this.#reap()
      stalls = begun + ended === before ? stalls + 1 : 0
      if (stalls < STALLS_MAX) continue
      if (begun === count) this.#makeFailure()
      this.results.fill(answer < 0 ? answer : -EAGAIN, begun, count)
      queues.submitTail[0]! -= count - begun
      count = begun
      stalls = 0
    }
  }

  close(): void {
    this.#queues.close()
  }

  #queue(operation: number, fd: number, at: number, length: number, flags: number): void {
    const { requests, submitTail } = this.#queues
    const row = (submitTail[0]! & (URING_ENTRIES - 1)) * REQUEST_WORDS
    requests[row] = operation
    requests[row + REQUEST_FD] = fd
    requests[row + REQUEST_ADDRESS] = this.#low + at
    requests[row + REQUEST_ADDRESS + 1] = this.#high
    requests[row + REQUEST_LENGTH] = length
    requests[row + REQUEST_FLAGS] = flags
    requests[row + REQUEST_TOKEN] = this.#queued
    submitTail[0]! += 1
    this.#queued += 1
  }

  /** Returns how many requests have completed. They complete in any order. */
  #reap(): number {
    const { completionHead, completions, completionTail } = this.#queues
    const count = (completionTail[0]! - completionHead[0]!) | 0
    for (let i = 0; i < count; i++) {
      const row = Math.imul(completionHead[0]! + i, COMPLETION_WORDS) & (completions.length - 1)
      this.results[completions[row]!] = completions[row + COMPLETION_RESULT]!
    }
    completionHead[0] = completionTail[0]!
    return count
  }

  #makeFailure(): never {
    throw new KernelError('io_uring_enter', ETIMEDOUT, {},
      'a TAP read or write did not complete; set plane.uringReads and plane.uringWrites to false')
  }
}
