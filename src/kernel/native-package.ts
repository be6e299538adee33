// Native packages that are optional: loaded when they are needed, and if they cannot be, it is said
// what leads to them here.
import { createRequire } from 'node:module'
import { AbsentError } from '../base/errors.ts'

type NativePackage = 'cap' | 'raw-socket'
/** A working tree runs TypeScript, an installed package JavaScript. */
const IS_TREE = import.meta.url.endsWith('.ts')

/**
 * @param what it is for, to begin a sentence with
 * @throws AbsentError when it is not there, or does not fit this machine
 */
export function loadNativePackage(name: NativePackage, what: string): unknown {
  try {
    return createRequire(import.meta.url)(name)
  } catch (error) {
    throw new AbsentError(`${what} requires the optional package "${name}", `
      + adviceFor(String((error as Error).message), IS_TREE), { addon: name }, error)
  }
}

/** What is wrong, by the words of the loader, and what to do about it. */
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
