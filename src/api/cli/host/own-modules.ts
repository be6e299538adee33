// The daemon is hundreds of modules, and for each import Node asks the disk for the file, its real path and its
// package. A module of ours that names another needs none of that.
import { registerHooks } from 'node:module'

const OURS = new URL('../../../', import.meta.url).href
/** Packages have JavaScript. */
const [ENDING, FORMAT] = import.meta.url.endsWith('.ts') ? ['.ts', 'module-typescript'] : ['.js', 'module']

let isRegistered = false

/** From now on, in this thread. */
export function resolveOwnModulesAtOnce(): void {
  if (isRegistered) return
  isRegistered = true
  registerHooks({
    resolve(specifier, context, next) {
      const { parentURL = '' } = context
      const isOwn = specifier.startsWith('.') && specifier.endsWith(ENDING) && parentURL.startsWith(OURS)
      return isOwn ? { url: new URL(specifier, parentURL).href, format: FORMAT, shortCircuit: true }
        : next(specifier, context)
    },
  })
}
