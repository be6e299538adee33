// Loads optional native packages on demand. If one cannot be loaded, the error explains how to get it here.
import { createRequire } from 'node:module'
import { AbsentError } from '../base/errors.ts'

type NativePackage = 'cap' | 'raw-socket'
/** A working tree runs TypeScript, an installed package JavaScript. */
const IS_TREE = import.meta.url.endsWith('.ts')

/**
 * @param what the feature that needs it, as the subject of the error message
 * @throws AbsentError if it is missing, or not built for this machine
 */
export function loadNativePackage(name: NativePackage, what: string): unknown {
  try {
    return createRequire(import.meta.url)(name)
  } catch (error) {
    throw new AbsentError(`${what} requires the optional package "${name}", `
      + adviceFor(String((error as Error).message), IS_TREE), { addon: name }, error)
  }
}

/** The cause and the fix, derived from the loader's message. */
export function adviceFor(reason: string, isTree: boolean): string {
  if (reason.includes('libpcap.so')) {
    return 'which requires libpcap; run `apt install libpcap0.8`'
  }
  if (isTree) {
    return 'which has not been built; run `rm -r node_modules && scripts/setup`'
  }
  return `which this installation lacks for Node ${process.versions.node} on ${process.arch}; `
    + 'install a package built with `scripts/package` on that platform'
}
