// The one door to libc, through koffi, synchronous only. One typed function per call; each answers
// the call's result, or minus errno. No policy here: wrappers elsewhere in this room name the call
// and throw. In hot calls memory is an address (a plain number below 2^47), because that is the
// cheapest form to hand over; elsewhere it is a Uint8Array, passed in place.
import koffi from 'koffi'
import { AT_FDCWD, EINTR, MAP_PRIVATE_ANONYMOUS_FIXED, MAP_SHARED, PROT_READ_WRITE } from './constants.ts'

const libc = koffi.load('libc.so.6')
const errno = koffi.errno

function answer(result: number): number {
  return result < 0 ? -errno() : result
}

/** Address of the first octet of `memory`, which must never be grown or detached: it stays put. */
export function addressOf(memory: ArrayBuffer | SharedArrayBuffer | Uint8Array): number {
  return Number(koffi.address(memory))
}

const cOpen = libc.func('int open(const char *, int, int)')
export const open = (path: string, flags: number, mode = 0): number =>
  answer(cOpen(path, flags, mode))

const cClose = libc.func('int close(int)')
export const close = (fd: number): number => answer(cClose(fd))

const cRead = libc.func('int read(int, uintptr_t, size_t)')
export function read(fd: number, address: number, octets: number): number {
  const result = cRead(fd, address, octets) as number
  return result < 0 ? -errno() : result
}

const cWrite = libc.func('int write(int, uintptr_t, size_t)')
export function write(fd: number, address: number, octets: number): number {
  const result = cWrite(fd, address, octets) as number
  return result < 0 ? -errno() : result
}

const cWritev = libc.func('int writev(int, uintptr_t, int)')
export function writev(fd: number, vectors: number, count: number): number {
  const result = cWritev(fd, vectors, count) as number
  return result < 0 ? -errno() : result
}

const cSendmmsg = libc.func('int sendmmsg(int, uintptr_t, unsigned int, int)')
export function sendmmsg(fd: number, messages: number, count: number, flags: number): number {
  const result = cSendmmsg(fd, messages, count, flags) as number
  return result < 0 ? -errno() : result
}

const cRecvmmsg = libc.func('int recvmmsg(int, uintptr_t, unsigned int, int, uintptr_t)')
export function recvmmsg(fd: number, messages: number, count: number, flags: number): number {
  const result = cRecvmmsg(fd, messages, count, flags, 0) as number
  return result < 0 ? -errno() : result
}

const cEpollWait = libc.func('int epoll_wait(int, uintptr_t, int, int)')
export function epollWait(fd: number, events: number, max: number, timeoutMs: number): number {
  const result = cEpollWait(fd, events, max, timeoutMs) as number
  return result < 0 ? -errno() : result
}

// The same numbers on all machines; libc has no functions for them.
const IO_URING_SETUP_NUMBER = 425
const IO_URING_ENTER_NUMBER = 426
const cIoUringSetup = libc.func('int syscall(long, unsigned int, void *)')
/** Fills `params`, a struct io_uring_params. */
export const ioUringSetup = (entries: number, params: Uint32Array): number =>
  answer(cIoUringSetup(IO_URING_SETUP_NUMBER, entries, params))

const cIoUringEnter = libc.func('int syscall(long, int, int, int, int, uintptr_t, size_t)')
export function ioUringEnter(fd: number, submitted: number, awaited: number, flags: number, argument: number,
  argumentOctets: number): number {
  const result = cIoUringEnter(IO_URING_ENTER_NUMBER, fd, submitted, awaited, flags, argument, argumentOctets) as number
  return result < 0 ? -errno() : result
}

const cPreadv2 = libc.func('int preadv2(int, void *, int, long, int)')
/** A read with the flags of preadv2(2). */
export const readWith = (fd: number, memory: Uint8Array, flags: number): number =>
  answer(cPreadv2(fd, BigInt64Array.from([addressOf(memory), memory.length], BigInt), 1, -1, flags))

const cMmap = libc.func('intptr_t mmap(uintptr_t, size_t, int, int, int, long)')
/** Memory that is shared with what `fd` is, to read and write; or minus errno. */
export function mapShared(fd: number, octets: number, offset: number): ArrayBuffer | number {
  const address = BigInt(cMmap(0, octets, PROT_READ_WRITE, MAP_SHARED, fd, offset))
  return address === -1n ? -errno() : koffi.view(address, octets)
}

/** Replace a range of this process's memory with zeroed pages of its own. */
export function mapPrivateAt(address: number, bytes: number): void {
  cMmap(address, bytes, PROT_READ_WRITE, MAP_PRIVATE_ANONYMOUS_FIXED, -1, 0)
}

/** A buffer over memory that is already mapped, possibly by another thread. */
export const viewAddress = (address: number, bytes: number): ArrayBuffer => koffi.view(BigInt(address), bytes)

const cPosixFallocate = libc.func('int posix_fallocate(int, long, long)')
/** Reserve space for a range of a file. Returns 0, or minus errno. */
export function allocateFile(fd: number, offset: number, bytes: number): number {
  let error = EINTR
  while (error === EINTR) error = cPosixFallocate(fd, offset, bytes) as number
  return 0 - error
}

/** As allocateFile(), in the thread pool. Resolves to whether it succeeded. `fd` must stay open until then. */
export function allocateFileAsync(fd: number, offset: number, bytes: number): Promise<boolean> {
  return new Promise(resolve => cPosixFallocate.async(fd, offset, bytes, (_: unknown, error: number) => resolve(error === 0)))
}

const cMunmap = libc.func('int munmap(uintptr_t, size_t)')
/** Whoever touches it afterwards ends the process. */
export const unmap = (memory: ArrayBuffer): number => answer(cMunmap(addressOf(memory), memory.byteLength))

const cSchedYield = libc.func('int sched_yield()')
export function schedYield(): void {
  cSchedYield()
}

// glibc has functions for these only since 2.41.
const [SCHED_SETATTR_NUMBER, SCHED_GETATTR_NUMBER] = process.arch === 'arm64' ? [274, 275] : [314, 315]
const cSchedAttr = libc.func('int syscall(long, int, void *, unsigned int, unsigned int)')
/** @param thread its ID; 0: this one */
export const schedSetattr = (thread: number, attributes: Int32Array): number =>
  answer(cSchedAttr(SCHED_SETATTR_NUMBER, thread, attributes, 0, 0))
export const schedGetattr = (thread: number, attributes: Int32Array): number =>
  answer(cSchedAttr(SCHED_GETATTR_NUMBER, thread, attributes, attributes.byteLength, 0))

// The kernel's own timers, whose IDs are small integers that every thread of the process can use.
const [TIMER_CREATE_NUMBER, TIMER_SETTIME_NUMBER, TIMER_GETTIME_NUMBER, TIMER_DELETE_NUMBER, GETTID_NUMBER] =
  process.arch === 'arm64' ? [107, 110, 108, 111, 178] : [222, 223, 224, 226, 186]
const cTimer = libc.func('int syscall(long, int, void *, void *)')
const cTimerSettime = libc.func('int syscall(long, int, int, void *, void *)')
/** Fills `id`. @param event a struct sigevent */
export const timerCreate = (clock: number, event: Int32Array, id: Int32Array): number =>
  answer(cTimer(TIMER_CREATE_NUMBER, clock, event, id))
/** Fills `previous`. Both are a struct itimerspec. */
export const timerSettime = (id: number, value: Int32Array, previous: Int32Array): number =>
  answer(cTimerSettime(TIMER_SETTIME_NUMBER, id, 0, value, previous))
export const timerGettime = (id: number, value: Int32Array): number => answer(cTimer(TIMER_GETTIME_NUMBER, id, value, null))
export const timerDelete = (id: number): number => answer(cTimer(TIMER_DELETE_NUMBER, id, null, null))
export const gettid = (): number => cTimer(GETTID_NUMBER, 0, null, null) as number

/** It cannot fail. */
export const alarm: (seconds: number) => number = libc.func('unsigned int alarm(unsigned int)')

/** _exit(2): runs no exit handlers. */
export const exit: (code: number) => never = libc.func('void _exit(int)') as never

const cClockGettime = libc.func('int clock_gettime(int, uintptr_t)')
/** Fills a struct timespec, of two words of 64 bits: seconds, nanoseconds. */
export function clockGettime(clock: number, address: number): void {
  cClockGettime(clock, address)
}

const cEpollCreate1 = libc.func('int epoll_create1(int)')
export const epollCreate1 = (flags: number): number => answer(cEpollCreate1(flags))

const cEpollCtl = libc.func('int epoll_ctl(int, int, int, void *)')
export const epollCtl = (fd: number, op: number, target: number, event: Uint8Array): number =>
  answer(cEpollCtl(fd, op, target, event))

const cPoll = libc.func('int poll(void *, unsigned long, int)')
/** `fds`: two words for each struct pollfd. */
export const poll = (fds: Int32Array, timeoutMs: number): number => answer(cPoll(fds, fds.length / 2, timeoutMs))

const cEventfd = libc.func('int eventfd(unsigned int, int)')
export const eventfd = (initial: number, flags: number): number => answer(cEventfd(initial, flags))

const cIoctl = libc.func('int ioctl(int, unsigned long, void *)')
export const ioctl = (fd: number, request: number, argument: Uint8Array): number =>
  answer(cIoctl(fd, request, argument))

const cIoctlValue = libc.func('int ioctl(int, unsigned long, uintptr_t)')
/** For requests whose argument is a number, not a pointer. */
export const ioctlValue = (fd: number, request: number, value: number): number =>
  answer(cIoctlValue(fd, request, value))

const cFcntl = libc.func('int fcntl(int, int, int)')
/** For commands whose argument is a number. */
export const fcntl = (fd: number, command: number, value: number): number =>
  answer(cFcntl(fd, command, value))

const cSyscall = libc.func('long syscall(long, int, void *, unsigned int)')
/** asm/unistd.h of the two machines that we run on. */
const BPF_NUMBER = process.arch === 'arm64' ? 280 : 321
/** libc has no function for bpf(2). @param octets of `memory` that are the request itself */
export const bpf = (command: number, memory: Uint8Array, octets: number): number =>
  answer(Number(cSyscall(BPF_NUMBER, command, memory, octets)))

const cSocket = libc.func('int socket(int, int, int)')
export const socket = (family: number, type: number, protocol: number): number =>
  answer(cSocket(family, type, protocol))

const cBind = libc.func('int bind(int, void *, unsigned int)')
export const bind = (fd: number, address: Uint8Array): number =>
  answer(cBind(fd, address, address.length))

const cListen = libc.func('int listen(int, int)')
export const listen = (fd: number, backlog: number): number => answer(cListen(fd, backlog))

const cConnect = libc.func('int connect(int, void *, unsigned int)')
export const connect = (fd: number, address: Uint8Array): number =>
  answer(cConnect(fd, address, address.length))

const cSend = libc.func('long send(int, void *, size_t, int)')
export const send = (fd: number, octets: Uint8Array, flags: number): number =>
  answer(Number(cSend(fd, octets, octets.length, flags)))

const cSendto = libc.func('long sendto(int, void *, size_t, int, void *, unsigned int)')
export const sendto = (fd: number, bytes: Uint8Array, flags: number, address: Uint8Array): number =>
  answer(Number(cSendto(fd, bytes, bytes.length, flags, address, address.length)))

const cRecvfrom = libc.func('long recvfrom(int, void *, size_t, int, void *, void *)')
/** Shared, because passing a new typed array costs about as much as the system call. */
const addressLength = new Uint32Array(1)
/** Fills `octets`, and `address`, a struct sockaddr of the socket's family. */
export function recvfrom(fd: number, octets: Uint8Array, flags: number, address: Uint8Array): number {
  addressLength[0] = address.length
  return answer(Number(cRecvfrom(fd, octets, octets.length, flags, address, addressLength)))
}

const cSetsockopt = libc.func('int setsockopt(int, int, int, void *, unsigned int)')
export const setsockopt = (fd: number, level: number, name: number, value: Uint8Array): number =>
  answer(cSetsockopt(fd, level, name, value, value.length))

const cGetsockopt = libc.func('int getsockopt(int, int, int, void *, void *)')
/** Fills `value`; answers the octets that the kernel wrote. */
export function getsockopt(fd: number, level: number, name: number, value: Uint8Array): number {
  const length = new Uint32Array([value.length])
  const result = cGetsockopt(fd, level, name, value, length) as number
  return result < 0 ? -errno() : (length[0] ?? 0)
}

const cGetsockname = libc.func('int getsockname(int, void *, void *)')
/** Fills `address`, a struct sockaddr of the socket's family. */
export const getsockname = (fd: number, address: Uint8Array): number =>
  answer(cGetsockname(fd, address, new Uint32Array([address.length])))

const cFlock = libc.func('int flock(int, int)')
export const flock = (fd: number, operation: number): number => answer(cFlock(fd, operation))

const cSetns = libc.func('int setns(int, int)')
export const setns = (fd: number, type: number): number => answer(cSetns(fd, type))

const cUnshare = libc.func('int unshare(int)')
export const unshare = (flags: number): number => answer(cUnshare(flags))

const cMount = libc.func(
  'int mount(const char *, const char *, const char *, unsigned long, const char *)')
export const mount = (source: string, target: string, type: string, flags: number, data?: string): number =>
  answer(cMount(source, target, type, flags, data ?? null))

const cChroot = libc.func('int chroot(const char *)')
export const chroot = (path: string): number => answer(cChroot(path))

const cMkfifo = libc.func('int mkfifo(const char *, unsigned int)')
export const mkfifo = (path: Uint8Array, mode: number): number => answer(cMkfifo(path, mode))

const cUmount2 = libc.func('int umount2(const char *, int)')
export const umount2 = (target: string, flags: number): number => answer(cUmount2(target, flags))

// Since Linux 5.2; glibc has them since 2.36. These numbers are the same on all machines.
const OPEN_TREE_NUMBER = 428
const MOVE_MOUNT_NUMBER = 429
const FSOPEN_NUMBER = 430
const FSOPEN_CLOEXEC = 1
const cOpenTree = libc.func('long syscall(long, int, const char *, unsigned int)')
/** Answers a descriptor of what lies at `path`; with OPEN_TREE_CLONE of a mount of its own. */
export const openTree = (path: string, flags: number): number =>
  answer(Number(cOpenTree(OPEN_TREE_NUMBER, AT_FDCWD, path, flags)))

const cMoveMount = libc.func(
  'long syscall(long, int, const char *, int, const char *, unsigned int)')
/** Put the mount that `fd` is upon `target`. */
export const moveMount = (fd: number, target: string, flags: number): number =>
  answer(Number(cMoveMount(MOVE_MOUNT_NUMBER, fd, '', AT_FDCWD, target, flags)))

const cFsopen = libc.func('long syscall(long, const char *, unsigned int)')
/** Returns a descriptor for configuring a new file system of this type, or -ENODEV if the kernel has no such type. */
export const fsopen = (type: string): number => answer(Number(cFsopen(FSOPEN_NUMBER, type, FSOPEN_CLOEXEC)))

// Since Linux 5.3 and 5.6; also the same on all machines.
const PIDFD_OPEN_NUMBER = 434
const PIDFD_GETFD_NUMBER = 438
const cPidfd = libc.func('long syscall(long, int, int, unsigned int)')
/** Answers a descriptor that names the process. */
export const pidfdOpen = (pid: number): number => answer(Number(cPidfd(PIDFD_OPEN_NUMBER, pid, 0, 0)))

/** Answers a copy, closed on exec, of what is descriptor `fd` there. */
export const pidfdGetfd = (pidfd: number, fd: number): number =>
  answer(Number(cPidfd(PIDFD_GETFD_NUMBER, pidfd, fd, 0)))

const cMadvise = libc.func('int madvise(uintptr_t, size_t, int)')
export const madvise = (address: number, octets: number, advice: number): number =>
  answer(cMadvise(address, octets, advice))

/** These two set no errno; 1: done. */
export const mallopt: (parameter: number, value: number) => number = libc.func('int mallopt(int, int)')
export const mallocTrim: (keptOctets: number) => number = libc.func('int malloc_trim(size_t)')

const cMemfdCreate = libc.func('int memfd_create(const char *, unsigned int)')
/** Answers the descriptor of a file that is in memory and has no path. */
export const memfdCreate = (name: string, flags: number): number => answer(cMemfdCreate(name, flags))

const cPipe2 = libc.func('int pipe2(void *, int)')
/** Fills `fds` with the end to read and the end to write. */
export const pipe2 = (fds: Int32Array, flags: number): number => answer(cPipe2(fds, flags))

const cWaitpid = libc.func('int waitpid(int, void *, int)')
/** `status`: one word, as wait(2) takes it apart. */
export const waitpid = (pid: number, status: Int32Array, flags: number): number =>
  answer(cWaitpid(pid, status, flags))

const cPosixSpawn = libc.func(
  'int posix_spawn(void *, const char *, void *, void *, const char **, const char **)')
/** Fills `pid`. The lists of words end with null, as they do in C. */
export const posixSpawn = (pid: Int32Array, path: string, actions: Uint8Array,
  attributes: Uint8Array, argv: (string | null)[], env: (string | null)[]): number =>
  -cPosixSpawn(pid, path, actions, attributes, argv, env)

// These fill records of glibc's own, <spawn.h>; each answers zero, or minus errno.
const cActions = (name: string, rest: string) => {
  const call = libc.func(`int posix_spawn_file_actions_${name}(void *${rest})`)
  return (...words: unknown[]): number => -call(...words)
}
export const spawnActionsInit = cActions('init', '')
export const spawnActionsOpen = cActions('addopen', ', int, const char *, int, int')
export const spawnActionsDup2 = cActions('adddup2', ', int, int')
export const spawnActionsChdir = cActions('addchdir_np', ', const char *')
export const spawnActionsDestroy = cActions('destroy', '')

const cAttributes = (name: string, rest: string) => {
  const call = libc.func(`int posix_spawnattr_${name}(void *${rest})`)
  return (...words: unknown[]): number => -call(...words)
}
export const spawnAttributesInit = cAttributes('init', '')
export const spawnAttributesFlags = cAttributes('setflags', ', short')
export const spawnAttributesDefault = cAttributes('setsigdefault', ', void *')
export const spawnAttributesMask = cAttributes('setsigmask', ', void *')
