// For files that may be absent, or gone at any moment, such as those in /proc.
import { readdirSync, readFileSync } from 'node:fs'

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
