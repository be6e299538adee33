// Loads a second copy of src/daemon and src/kernel, in which given exports are replaced. Modules that a test imports
// by itself are not affected, whatever the order of its imports.
import { registerHooks } from 'node:module'

const SRC = new URL('../../', import.meta.url).href
const MARK = '?fake-kernel'

/** By module: its path below src/, or the name of a Node module. Exports that are not listed stay. */
export const replacements = new Map<string, object>()

registerHooks({
  resolve(specifier, context, nextResolve) {
    if (context.parentURL?.endsWith(MARK) !== true) return nextResolve(specifier, context)
    const resolved = nextResolve(specifier, context)
    const name = resolved.url.replace(SRC, '')
    const url = /^(?:daemon|kernel)\//.test(name) ? resolved.url + MARK : resolved.url
    const replaced = replacements.get(name)
    if (replaced === undefined) return { ...resolved, url }
    const source = `export * from ${JSON.stringify(url)}
      import { replacements } from ${JSON.stringify(import.meta.url)}
      export const { ${Object.keys(replaced).join(', ')} } = replacements.get('${name}')`
    return { url: `data:text/javascript,${encodeURIComponent(source)}`, format: 'module', shortCircuit: true }
  },
})

/** @param name path below src/ */
export function importCopy<Module>(name: string): Promise<Module> {
  return import(SRC + name + MARK)
}
