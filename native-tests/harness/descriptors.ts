// Counts the open file descriptors of a daemon, to find leaks.
import type { Lab } from './lab.ts'

/** Omits the second descriptor of state.db, which the first checkpoint opens and the daemon keeps. */
export async function descriptorCount(lab: Lab, node: string): Promise<number> {
  const { pid } = await lab.status(node)
  const targets = (await lab.sh(node, `readlink /proc/${pid}/fd/* || true`)).trim().split('\n')
  const ofDatabase = targets.filter(target => target.endsWith('/state.db')).length
  return targets.length - Number(ofDatabase > 1)
}
