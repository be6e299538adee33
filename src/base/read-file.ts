// For files that may be absent, or gone at any moment, such as those in /proc.
import { accessSync, constants, opendirSync, readdirSync, readFileSync, statSync } from 'node:fs'

/**
 * The result of a file operation, or undefined if its path does not exist.
 * @param explain converts any other error before it is thrown
 */
export function unlessMissing<T>(action: () => T, explain = (error: unknown): unknown => error): T | undefined {
  try {
    return action()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw explain(error)
  }
}

/** The text of a file, or "" if it cannot be read. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/** The names in a directory, or none if it cannot be read. */
export function listOrEmpty(path: string): string[] {
  try {
    return readdirSync(path)
  } catch {
    return []
  }
}

/** At most `count` names in a directory, which may have millions. */
export function firstNames(path: string, count: number): string[] {
  const directory = opendirSync(path)
  try {
    const names: string[] = []
    for (let entry; names.length < count && (entry = directory.readSync()) !== null;) names.push(entry.name)
    return names
  } finally {
    directory.closeSync()
  }
}

/**
 * Use it for any path that may be a device. existsSync() calls access(2), which fails for a device that the cgroup of
 * the daemon may not open.
 */
export function pathExists(path: string): boolean {
  try {
    statSync(path)
    return true
  } catch {
    return false
  }
}

/** Whether there is a regular file that this process may execute. */
export function isExecutable(path: string | null): boolean {
  if (path === null) return false
  try {
    if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return false
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}
