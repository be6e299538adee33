// A faster module resolver for tapmesh's own files. The daemon has hundreds of modules, and for each import Node reads
// the file's status, real path and package from disk. Relative imports within tapmesh need none of that.
import { registerHooks } from 'node:module'

const OURS = new URL('../../../', import.meta.url).href
/** An installed package contains JavaScript, and a working tree TypeScript. */
const [ENDING, FORMAT] = import.meta.url.endsWith('.ts') ? ['.ts', 'module-typescript'] : ['.js', 'module']

let isRegistered = false

/** Applies to later imports in this thread. */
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
