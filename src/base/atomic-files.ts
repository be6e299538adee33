// Files and directories that are there whole or not at all, whenever the power goes or the disk is
// full: written beside, synced, renamed, and the directory that names them synced as well. These
// syncs block the thread, so a running daemon uses durable-files.ts.
import {
  closeSync, fstatSync, fsyncSync, ftruncateSync, openSync, renameSync, rmSync,
  writeFileSync, writeSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { unlessMissing } from './read-file.ts'

export type FileContent = Readonly<{ name: string; text: string; mode: number }>

/** Replace or make one file. On disk when this returns; else what was there is there. */
export function replaceFile(directory: string, { name, text, mode }: FileContent): void {
  replaceWith(`${directory}/${name}`, fresh => writeSynced(fresh, text, mode))
}

/**
 * The same for a file that somebody else writes.
 * @param make writes and syncs it at the path that it is given, where there is nothing
 */
export function replaceWith(path: string, make: (fresh: string) => void): void {
  renameOver(path, make)
  syncDirectory(dirname(path))
}

/** As replaceFile(), without a sync: after a power failure the file may be outdated or empty. */
export function replaceUnsynced(directory: string, { name, text, mode }: FileContent): void {
  renameOver(`${directory}/${name}`, fresh => writeFileSync(fresh, text, { mode, flag: 'wx' }))
}

function renameOver(path: string, make: (fresh: string) => void): void {
  const fresh = `${path}.new`
  try {
    rmSync(fresh, { force: true }) // a file that is left from before would keep its mode
    make(fresh)
    renameSync(fresh, path)
  } catch (error) {
    // What there was room for would only take it from others.
    removeQuietly(fresh)
    throw error
  }
}

/**
 * Change a file that others hold or have mounted, so that they see the change: all of it at once.
 * Where there is no room for it the file stays as it was. It is not for what must outlive a power
 * failure.
 */
export function overwriteFile(path: string, text: string, mode: number): void {
  const octets = Buffer.from(text)
  const fd = openOrMake(path, mode)
  try {
    const { size } = fstatSync(fd)
    try {
      // Only growing needs room; empty lines hurt nobody who reads now.
      writeAll(fd, Buffer.alloc(Math.max(0, octets.length - size), '\n'), size)
    } catch (error) {
      ftruncateSync(fd, size)
      throw error
    }
    const rest = Buffer.alloc(Math.max(0, size - octets.length), '\n')
    writeAll(fd, Buffer.concat([octets, rest]), 0)
    ftruncateSync(fd, octets.length)
  } finally {
    closeSync(fd)
  }
}

/** What an attempt to make or to remove `directory` left when it was cut off. */
export function sweepAround(directory: string): void {
  for (const ending of ['new', 'gone']) {
    rmSync(`${directory}.${ending}`, { recursive: true, force: true })
  }
}

/** The names that `directory` has are on disk when this returns. */
export function syncDirectory(directory: string | Buffer): void {
  const fd = openSync(directory, 'r')
  try {
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}

function writeSynced(path: string, text: string, mode: number): void {
  const fd = openSync(path, 'wx', mode)
  try {
    writeFileSync(fd, text) // all of it: one write(2) may take less than it was given
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}

function openOrMake(path: string, mode: number): number {
  return unlessMissing(() => openSync(path, 'r+')) ?? openSync(path, 'wx+', mode)
}

function writeAll(fd: number, octets: Uint8Array, from: number): void {
  let at = 0
  while (at < octets.length) {
    at += writeSync(fd, octets, at, octets.length - at, from + at)
  }
}

export function removeQuietly(path: string): void {
  try {
    rmSync(path, { force: true })
  } catch {
    // The next attempt begins with it.
  }
}
