// Space that a manager sets aside in its state directory, so that it can save a removal when the disk is full.
import { randomBytes } from 'node:crypto'
import { appendFileSync, rmSync, statfsSync, statSync, truncateSync } from 'node:fs'
import { errnoName } from '../../base/storage-error.ts'

export const RESERVE_BYTES = 1 << 20
/** Whatever has filled the disk soon takes what a removal leaves over, so the reserve is spent in parts. */
export const RESERVE_PART_BYTES = 1 << 17

const pathIn = (directory: string): string => `${directory}/reserve`
const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0

/** Infinity on a file system that reports no size. */
export function freeBytes(directory: string): number {
  const { bfree, blocks, bsize } = statfsSync(directory)
  return blocks === 0 ? Infinity : bfree * bsize
}

/** Does nothing unless the disk has plenty of free space. */
export function fillReserve(directory: string): void {
  unlessRefused(() => {
    const missing = RESERVE_BYTES - sizeOf(pathIn(directory))
    if (missing <= 0 || freeBytes(directory) < missing + RESERVE_BYTES) return false
    // A file system may compress zeros to nothing.
    appendFileSync(pathIn(directory), randomBytes(missing), { mode: 0o600 })
    return true
  })
}

/** On a full disk, frees enough of the reserve for what `retry` writes, and for a removal. */
export function makeRoom(directory: string, retry: () => void): void {
  while (freeBytes(directory) < RESERVE_PART_BYTES / 2 && spendReserve(directory)) retry()
}

/** @returns false if nothing was left */
function spendReserve(directory: string): boolean {
  return unlessRefused(() => {
    const size = sizeOf(pathIn(directory))
    if (size > 0) truncateSync(pathIn(directory), Math.max(0, size - RESERVE_PART_BYTES))
    return size > 0
  })
}

export function removeReserve(directory: string): void {
  rmSync(pathIn(directory), { force: true })
}

/** The next write of the rows reports a disk that refuses. */
function unlessRefused(change: () => boolean): boolean {
  try {
    return change()
  } catch (error) {
    if (errnoName(error) === null) throw error
    return false
  }
}
