// Terminals: pseudo-terminals for programs, pty(7), and the settings of this process's own terminal, ioctl_tty(2).
import { writeSync } from 'node:fs'
import {
  F_SETFL, O_CLOEXEC, O_NOCTTY, O_NONBLOCK, O_RDWR, TCGETS, TCSETSW, TIOCGPTN, TIOCGWINSZ, TIOCSPTLCK, TIOCSWINSZ,
} from '../constants.ts'
import { checkResult, kernelErrorOf, nodeErrorCode } from '../node-error.ts'
import { copyDescriptorOf } from '../descriptor.ts'
import * as sys from '../syscalls.ts'
import { childrenOf, filesOf } from './processes.ts'

/** In characters; zero if unknown. */
export type WindowSize = Readonly<{ columns: number; rows: number }>

export type PseudoTerminal = Readonly<{
  /** The descriptor of the master side, which is non-blocking. */
  master: number
  /** The path of the side that a program opens. */
  path: string
}>

const MASTER_PATH = '/dev/ptmx'

/** @throws KernelError ENOSPC: kernel.pty.max is reached, … */
export function openTerminal(window: WindowSize | null): PseudoTerminal {
  const master = checkResult('open',
    sys.open(MASTER_PATH, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC), { path: MASTER_PATH })
  try {
    const number = new Uint32Array(1)
    checkResult('ioctl TIOCSPTLCK', sys.ioctl(master, TIOCSPTLCK, new Uint8Array(4)), {})
    checkResult('ioctl TIOCGPTN', sys.ioctl(master, TIOCGPTN, new Uint8Array(number.buffer)), {})
    if (window !== null) setWindow(master, window)
    return { master, path: `/dev/pts/${number[0]}` }
  } catch (error) {
    sys.close(master)
    throw error
  }
}

/** struct winsize: rows, columns, and two unused words. */
const WINDOW_WORDS = 4

/** If the size changes, the foreground programs get SIGWINCH. */
export function setWindow(terminal: number, { columns, rows }: WindowSize): void {
  const size = new Uint16Array(WINDOW_WORDS)
  size.set([rows, columns])
  checkResult('ioctl TIOCSWINSZ', sys.ioctl(terminal, TIOCSWINSZ, new Uint8Array(size.buffer)), {})
}

/** Returns null if `descriptor` is not a terminal. */
export function windowOf(descriptor: number): WindowSize | null {
  const size = new Uint16Array(WINDOW_WORDS)
  if (sys.ioctl(descriptor, TIOCGWINSZ, new Uint8Array(size.buffer)) < 0) return null
  const [rows = 0, columns = 0] = size
  return { columns, rows }
}

/**
 * Resizes a terminal whose master side a child of `pid` holds.
 * @returns whether there is one
 */
export function resizeBelow(pid: number, window: WindowSize): boolean {
  let isFound = false
  for (const child of childrenOf(pid)) {
    const found = filesOf(child).find(({ path }) => path.endsWith('/ptmx'))
    if (found === undefined) continue
    const master = copyDescriptorOf(child, found.fd)
    setWindow(master, window)
    sys.close(master)
    isFound = true
  }
  return isFound
}

/** Makes the master side blocking, for a process that inherits it and reads it like any other file. */
export function setBlocking(master: number): void {
  checkResult('fcntl F_SETFL', sys.fcntl(master, F_SETFL, O_RDWR), {})
}

/** struct termios of the kernel: four words of flags, the line discipline, 19 characters. */
const SETTINGS_OCTETS = 36
const FLAGS_IN = 0
const FLAGS_OUT = 1
const FLAGS_CONTROL = 2
const FLAGS_LOCAL = 3
/** The byte offsets of VTIME and VMIN: asm-generic/termbits.h. */
const TIME_AT = 17 + 5
const LEAST_AT = 17 + 6
/**
 * What cfmakeraw(3) clears: IGNBRK, BRKINT, PARMRK, ISTRIP, INLCR, IGNCR, ICRNL, IXON; OPOST; CSIZE, PARENB;
 * ECHO, ECHONL, ICANON, ISIG, IEXTEN.
 */
const COOKED_IN = 0o1 | 0o2 | 0o10 | 0o40 | 0o100 | 0o200 | 0o400 | 0o2000
const COOKED_OUT = 0o1
const COOKED_CONTROL = 0o60 | 0o400
const COOKED_LOCAL = 0o10 | 0o100 | 0o2 | 0o1 | 0o100000
const EIGHT_BITS = 0o60

/**
 * Makes a terminal pass every key and every byte unchanged. Node's own raw mode still translates output, which moves
 * the cursor of full-screen programs.
 * @returns a function that restores the previous settings
 */
export function makeRaw(terminal: number): () => void {
  const before = new Uint8Array(SETTINGS_OCTETS)
  checkResult('ioctl TCGETS', sys.ioctl(terminal, TCGETS, before), {})
  const raw = before.slice()
  const flags = new Uint32Array(raw.buffer, 0, 4)
  flags[FLAGS_IN]! &= ~COOKED_IN
  flags[FLAGS_OUT]! &= ~COOKED_OUT
  flags[FLAGS_CONTROL]! = flags[FLAGS_CONTROL]! & ~COOKED_CONTROL | EIGHT_BITS
  flags[FLAGS_LOCAL]! &= ~COOKED_LOCAL
  raw[TIME_AT] = 0
  raw[LEAST_AT] = 1
  checkResult('ioctl TCSETSW', sys.ioctl(terminal, TCSETSW, raw), {})
  return () => void sys.ioctl(terminal, TCSETSW, before)
}

/**
 * Writes as much as fits.
 * @returns the bytes written; 0 if the program has not read the earlier input
 */
export function writeWhatFits(descriptor: number, octets: Uint8Array): number {
  try {
    return writeSync(descriptor, octets)
  } catch (error) {
    if (nodeErrorCode(error) === 'EAGAIN') return 0
    throw kernelErrorOf(error)
  }
}
