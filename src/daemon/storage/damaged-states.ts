// Copies of state files from which a record could not be loaded. They stay until the administrator removes them.
import { createHash } from 'node:crypto'
import { copyFileSync, linkSync, readdirSync } from 'node:fs'
import { errnoName } from '../../base/storage-error.ts'

const NAME = /^state\.damaged-[0-9a-f]{12}\.json$/

/**
 * Keep the state file under a second name. A hard link needs no space, and the state file is only ever replaced.
 * @param text its content: the same file is kept once
 * @returns the path of the copy; null if the disk refuses
 */
export function keepDamagedState(directory: string, path: string, text: string): string | null {
  const copy = `${directory}/state.damaged-${createHash('sha256').update(text).digest('hex').slice(0, 12)}.json`
  for (const keep of [linkSync, copyFileSync]) {
    try {
      keep(path, copy)
      return copy
    } catch (error) {
      if (errnoName(error) === 'EEXIST') return copy
    }
  }
  return null
}

/** Paths of the copies. */
export function damagedStates(directory: string): string[] {
  try {
    return readdirSync(directory).filter(name => NAME.test(name)).sort().map(name => `${directory}/${name}`)
  } catch {
    return []
  }
}
