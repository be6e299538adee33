// The two queues of an io_uring(7), as the kernel creates and maps them. uring.ts fills them.
import { KernelError } from '../../base/errors.ts'
import { EINVAL, ENOMEM, ENOSYS, EPERM } from '../constants.ts'
import { addressOf, close, ioUringEnter, ioUringSetup, mapShared, unmap } from '../syscalls.ts'

// linux/io_uring.h. With DEFER_TASKRUN the kernel touches the queues only during this thread's own calls, so plain
// loads and stores are enough.
const SETUP_SUBMIT_ALL = 1 << 7
const SETUP_SINGLE_ISSUER = 1 << 12
const SETUP_DEFER_TASKRUN = 1 << 13
const ENTER_GETEVENTS = 1
const ENTER_EXT_ARG = 8
const OFFSET_RINGS = 0
const OFFSET_REQUESTS = 0x1000_0000
/** Word offsets in struct io_uring_params. */
const PARAMS = { words: 30, completionEntries: 1, flags: 2, submitTail: 11, indices: 16, completionHead: 20,
  completionTail: 21, completions: 25 } as const
/** The sizes of struct io_uring_sqe and struct io_uring_cqe. */
export const REQUEST_WORDS = 16
export const COMPLETION_WORDS = 4
const GETEVENTS_ARG_OCTETS = 24
const WAIT_SECONDS = 1n

const HINTS: Readonly<Record<number, string>> = {
  [EPERM]: 'blocked by sysctl kernel.io_uring_disabled or a seccomp filter',
  [ENOSYS]: 'this kernel does not support io_uring, or a seccomp filter blocks it',
  [EINVAL]: 'this kernel is older than Linux 6.1',
  [ENOMEM]: 'the locked memory limit is too low; raise LimitMEMLOCK= or ulimit -l',
}

/** Heads and tails are free-running counters of one word each. Both queue lengths are powers of two. */
export type UringQueues = Readonly<{
  requests: Int32Array
  submitTail: Int32Array
  completions: Int32Array
  completionHead: Int32Array
  completionTail: Int32Array
  /** Submits this many requests without waiting. Returns how many were submitted, or minus errno. */
  submit(count: number): number
  /** Waits at most a second for a completion. */
  wait(): void
  /** None of the arrays may be accessed afterwards. */
  close(): void
}>

/**
 * Only the calling thread may use the queues.
 * @param entries a power of two
 * @throws KernelError with the reason why this host has no io_uring
 */
export function openUringQueues(entries: number): UringQueues {
  const params = new Uint32Array(PARAMS.words)
  params[PARAMS.flags] = SETUP_SUBMIT_ALL | SETUP_SINGLE_ISSUER | SETUP_DEFER_TASKRUN
  const fd = ioUringSetup(entries, params)
  if (fd < 0) throw new KernelError('io_uring_setup', -fd, {}, HINTS[-fd])
  const mapped: ArrayBuffer[] = []
  const release = (): void => {
    mapped.splice(0).forEach(unmap)
    close(fd)
  }
  const entered = ioUringEnter(fd, 0, 0, 0, 0, 0)
  if (entered < 0) {
    release()
    throw new KernelError('io_uring_enter', -entered, {}, HINTS[-entered])
  }
  const map = (octets: number, offset: number): ArrayBuffer => {
    const memory = mapShared(fd, octets, offset)
    if (typeof memory === 'number') {
      release()
      throw new KernelError('mmap of io_uring', -memory)
    }
    mapped.push(memory)
    return memory
  }
  const rings = map(params[PARAMS.indices]! + 4 * entries, OFFSET_RINGS)
  const part = (field: number, words = 1): Int32Array => new Int32Array(rings, params[field], words)
  part(PARAMS.indices, entries).set(Array.from({ length: entries }, (_, n) => n))
  // struct io_uring_getevents_arg, followed by the timeout that it points to.
  const limit = new BigInt64Array(new ArrayBuffer(GETEVENTS_ARG_OCTETS + 16))
  limit.set([BigInt(addressOf(limit.buffer) + GETEVENTS_ARG_OCTETS), WAIT_SECONDS], 2)
  return {
    requests: new Int32Array(map(entries * REQUEST_WORDS * 4, OFFSET_REQUESTS)),
    submitTail: part(PARAMS.submitTail),
    completions: part(PARAMS.completions, params[PARAMS.completionEntries]! * COMPLETION_WORDS),
    completionHead: part(PARAMS.completionHead),
    completionTail: part(PARAMS.completionTail),
    submit: count => ioUringEnter(fd, count, 0, ENTER_GETEVENTS, 0, 0),
    wait: () => void ioUringEnter(fd, 0, 1, ENTER_GETEVENTS | ENTER_EXT_ARG, addressOf(limit.buffer),
      GETEVENTS_ARG_OCTETS),
    close: release,
  }
}
