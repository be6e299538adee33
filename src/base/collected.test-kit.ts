// Finds out whether code keeps an object in memory.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** A compilation in the background can hold an object for a moment. */
const COLLECTIONS_MAX = 20

setFlagsFromString('--expose-gc')
const collect: () => void = runInNewContext('gc')

/** Whether the object that `use` receives is garbage once `use` has finished. */
export async function isCollected(use: (object: object) => Promise<unknown>): Promise<boolean> {
  const reference = new WeakRef({})
  await use(reference.deref()!)
  for (let n = 0; n < COLLECTIONS_MAX && reference.deref() !== undefined; n += 1) {
    await nextTurn()
    collect()
  }
  return reference.deref() === undefined
}
