// A member keeps the name under which it joined, because its certificate has it.
import type { Config } from '../../common/config.ts'

/** For the log and `doctor`: why a new hostname or `node.name` has no effect. */
export function renameNotes({ node: { name, configuredName = name } }: Pick<Config, 'node'>): string[] {
  return configuredName === name ? [] : [`node ${name} keeps the name under which it joined, although its hostname or `
    + `node.name is now ${configuredName}; to rename it, leave the cluster and join it again, or else set node.name to ${name}`]
}
