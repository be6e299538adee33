// Files with records that could not be loaded. They stay until the administrator removes them.
import { createHash } from 'node:crypto'
import { listOrEmpty } from '../../base/read-file.ts'

const NAME = /^state\.damaged-[0-9a-f]{12}\.json$/

/** Named after its content, so that the same records are kept once. */
export function damagedStateName(text: string): string {
  return `state.damaged-${createHash('sha256').update(text).digest('hex').slice(0, 12)}.json`
}

/** Paths of the copies. */
export function damagedStates(directory: string): string[] {
  return listOrEmpty(directory).filter(name => NAME.test(name)).sort().map(name => `${directory}/${name}`)
}
