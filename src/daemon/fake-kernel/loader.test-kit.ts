// Loads a second copy of src/daemon, src/overlay and src/kernel, in which given exports are replaced. Modules that a
// test imports by itself are not affected, whatever the order of its imports.
import { registerHooks } from 'node:module'
import type { Modules } from './modules.test-kit.ts'

const SRC = new URL('../../', import.meta.url).href
const MARK = '?fake-kernel'

/** By module. Exports that are not listed stay. */
export type Fakes = { readonly [Name in keyof Modules]?: Partial<Modules[Name]> }

const byModule = new Map<string, object>()

export const replacements: Readonly<{
  get(name: string): object | undefined
  /** Discards the module's earlier replacements. */
  set<Name extends keyof Modules>(name: Name, fakes: NonNullable<Fakes[Name]>): void
}> = byModule

/** Keeps the earlier replacements of other exports. */
export function extendReplacements(modules: Fakes): void {
  for (const [name, fakes] of Object.entries(modules)) byModule.set(name, { ...byModule.get(name), ...fakes })
}

registerHooks({
  resolve(specifier, context, nextResolve) {
    if (context.parentURL?.endsWith(MARK) !== true) return nextResolve(specifier, context)
    const resolved = nextResolve(specifier, context)
    const name = resolved.url.replace(SRC, '')
    const url = /^(?:daemon|kernel|overlay)\//.test(name) ? resolved.url + MARK : resolved.url
    const replaced = replacements.get(name)
    if (replaced === undefined) return { ...resolved, url }
    const source = `export * from ${JSON.stringify(url)}
      import { replacements } from ${JSON.stringify(import.meta.url)}
      export const { ${Object.keys(replaced).join(', ')} } = replacements.get('${name}')`
    return { url: `data:text/javascript,${encodeURIComponent(source)}`, format: 'module', shortCircuit: true }
  },
})

/** Only a class itself satisfies a type with private fields, so this checks the public members. */
export function asInstance<Class>(fake: NoInfer<Pick<Class, keyof Class>>): Class {
  return fake as Class
}

/** @param name path below src/ */
export function importCopy<Module>(name: string): Promise<Module> {
  return import(SRC + name + MARK)
}
