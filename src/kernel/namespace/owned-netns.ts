// Named network namespaces that belong to one process, and that a later process deletes if that one is killed.
//
// Each owner has a directory, which it keeps locked with flock(2). A namespace is mounted there before it gets its
// name in /run/netns, and unmounted there after it has lost the name. That mount is the proof of ownership: it keeps
// the namespace's inode number from being reused, so a name with the same inode is still the owner's namespace, and
// not one that another program has created under that name since.
import { closeSync, mkdtempSync, openSync, readdirSync, rmdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { ConflictError } from '../../base/errors.ts'
import { MNT_DETACH, MS_BIND } from '../constants.ts'
import { makeDirectory } from '../directory.ts'
import { tryLockDirectory } from '../file-lock.ts'
import { checkResult } from '../node-error.ts'
import * as sys from '../syscalls.ts'
import { checkNetnsName, deleteNetns, inFreshNetns, nameNetns, netnsInode } from './netns.ts'
import { NETNS_DIRECTORY, removeLeftover, ROOT_HINT, unlinkIfThere } from './netns-directory.ts'

const LOCK_WAIT_MS = 30_000
const LOCK_POLL_MS = 10

export class OwnedNamespaces {
  readonly #directory: string
  readonly #lock: number

  private constructor(directory: string, lock: number) {
    this.#directory = directory
    this.#lock = lock
  }

  /** Deletes the namespaces of the dead owners below `root`, and becomes an owner. */
  static async open(root: string): Promise<OwnedNamespaces> {
    makeDirectory(root, 0o700)
    // Without this lock, a directory that is new and not yet locked would look like that of a dead owner.
    const rootLock = await waitForLock(root)
    try {
      for (const entry of readdirSync(root, { withFileTypes: true })) {
        if (entry.isDirectory()) OwnedNamespaces.#adopt(join(root, entry.name))?.close()
      }
      return OwnedNamespaces.#adopt(mkdtempSync(`${root}/`))!
    } finally {
      sys.close(rootLock)
    }
  }

  /** null: its owner is alive, or has just removed it. */
  static #adopt(directory: string): OwnedNamespaces | null {
    const lock = unlessGone(() => tryLockDirectory(directory)) ?? null
    return lock === null ? null : new OwnedNamespaces(directory, lock)
  }

  /** @throws as createNetns(); nothing stays behind */
  create(name: string): void {
    checkNetnsName(name)
    const proof = join(this.#directory, name)
    closeSync(openSync(proof, 'wx', 0o600))
    try {
      inFreshNetns(() =>
        checkResult('mount', sys.mount('/proc/thread-self/ns/net', proof, 'none', MS_BIND), { path: proof }, ROOT_HINT)
      )
      nameNetns(name, proof)
    } catch (error) {
      unmount(proof)
      throw error
    }
  }

  /** Leaves the name alone if it no longer leads to the namespace that create() made. */
  delete(name: string): void {
    const [proof, path] = [join(this.#directory, name), join(NETNS_DIRECTORY, name)]
    const [owned, named] = [netnsInode(proof), netnsInode(path)]
    if (owned !== null && named === owned) deleteNetns(name)
    else if (owned !== null && named === null) removeEmptyFile(path)
    unmount(proof)
  }

  /** Deletes all of them. Call it once. */
  close(): void {
    try {
      for (const name of unlessGone(() => readdirSync(this.#directory)) ?? []) this.delete(name)
      unlessGone(() => rmdirSync(this.#directory))
    } finally {
      sys.close(this.#lock)
    }
  }
}

function unmount(path: string): void {
  sys.umount2(path, MNT_DETACH)
  unlinkIfThere(path)
}

/** A process that is killed while it adds or deletes a name leaves an empty file. Anything else is not the owner's. */
function removeEmptyFile(path: string): void {
  try {
    removeLeftover(path)
  } catch (error) {
    if (!(error instanceof ConflictError)) throw error
  }
}

function unlessGone<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch (error) {
    const { code, errnoName } = error as { code?: string; errnoName?: string }
    if ((errnoName ?? code) !== 'ENOENT') throw error
    return undefined
  }
}

async function waitForLock(directory: string): Promise<number> {
  for (let waitedMs = 0; waitedMs < LOCK_WAIT_MS; waitedMs += LOCK_POLL_MS) {
    const lock = tryLockDirectory(directory)
    if (lock !== null) return lock
    await pause(LOCK_POLL_MS)
  }
  throw new ConflictError(
    `${directory} has been locked for ${LOCK_WAIT_MS / 1000} s; find the process with \`lslocks\``,
  )
}
