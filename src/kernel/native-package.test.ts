import test from 'ava'
import { adviceFor } from './native-package.ts'

const MISSING = "Cannot find module 'cap'"
const NO_LIBPCAP = 'libpcap.so.0.8: cannot open shared object file: No such file or directory'
const OTHER_NODE = 'was compiled against a different Node.js version using NODE_MODULE_VERSION 115'

const rows: [name: string, reason: string, isTree: boolean, advice: RegExp][] = [
  ['not compiled in a tree', MISSING, true, /run `rm -r node_modules && scripts\/setup`$/],
  ['not in a package', MISSING, false, /lacks for Node \d+.* on \w+; .*scripts\/package/],
  ['made for another Node', OTHER_NODE, false, /lacks for Node/],
  ['libpcap is missing', NO_LIBPCAP, false, /apt install libpcap0\.8`$/],
  ['libpcap is missing in a tree', NO_LIBPCAP, true, /apt install libpcap0\.8`$/],
]
for (const [name, reason, isTree, advice] of rows) {
  test(`a native package that does not load: ${name}`, t => t.regex(adviceFor(reason, isTree), advice))
}
