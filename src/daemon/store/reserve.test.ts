// The space that a manager sets aside.
import fs, { existsSync, statSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import test, { type ExecutionContext } from 'ava'
import { temporaryDirectory } from './directory.test-kit.ts'
import { fillReserve, freeBytes, makeRoom, removeReserve, RESERVE_BYTES, RESERVE_PART_BYTES } from './reserve.ts'

/** A directory whose file system reports `disk.free` bytes. */
function setUp(t: ExecutionContext, free: number) {
  const [directory, disk, { statfsSync }] = [temporaryDirectory(t), { free }, fs]
  const replace = (value: unknown): void => {
    Object.assign(fs, { statfsSync: value })
    syncBuiltinESMExports()
  }
  replace(() => ({ bfree: disk.free, blocks: 1, bsize: 1 }))
  t.teardown(() => replace(statfsSync))
  return { directory, disk, size: (): number => statSync(`${directory}/reserve`).size }
}

test.serial('the reserve is filled only if as much again stays free', t => {
  const { directory, disk, size } = setUp(t, 2 * RESERVE_BYTES - 1)
  fillReserve(directory)
  t.false(existsSync(`${directory}/reserve`))
  disk.free += 1
  fillReserve(directory)
  t.is(size(), RESERVE_BYTES)
  removeReserve(directory)
  t.false(existsSync(`${directory}/reserve`))
})

test.serial('the reserve is spent in parts while the disk is full, and filled up to its size', t => {
  const { directory, disk, size } = setUp(t, Infinity)
  fillReserve(directory)
  disk.free = 0
  makeRoom(directory, () => disk.free = RESERVE_PART_BYTES / 2)
  t.is(size(), RESERVE_BYTES - RESERVE_PART_BYTES)
  disk.free = Infinity
  fillReserve(directory)
  disk.free = 0
  let retries = 0
  makeRoom(directory, () => retries += 1)
  t.deepEqual([retries, size()], [RESERVE_BYTES / RESERVE_PART_BYTES, 0])
})

test.serial('a directory that refuses the reserve is no error, and a file system without a size is never full', t => {
  const directory = temporaryDirectory(t)
  t.notThrows(() => fillReserve(`${directory}/missing`))
  t.deepEqual([Number.isFinite(freeBytes(directory)), freeBytes('/proc')], [true, Infinity])
})
