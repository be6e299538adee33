// The linter's rules for imports, tried on planted ones, and applied to the forms of import that it overlooks.
import { dirname, join } from 'node:path'
import test from 'ava'
import { filesIn, isTest, read } from './files.ts'
import { type File, lintImports, withPlainImports } from './lint.test-kit.ts'

const TIMEOUT_MS = 600_000

test('dynamic imports and inline types keep to the layers and form no cycle', t => {
  t.timeout(TIMEOUT_MS)
  const paths = filesIn().filter(path => /^(?:src|bench)\/.*\.tsx?$/.test(path) && !isTest(path))
  t.true(paths.includes('src/api/cli/program.ts'))
  t.deepEqual(lintImports(paths.map(path => withPlainImports([path, read(path)]))), [])
})

test('the overlay loads nothing of services, tasks or secrets through other files', t => {
  const importers = new Map(filesIn().filter(path => /^src\/overlay\/.*\.ts$/.test(path) && !isTest(path))
    .map(path => [path, '']))
  // A Map also iterates over the entries that are added meanwhile.
  for (const path of importers.keys()) {
    for (const [, name] of read(path).matchAll(/(?:from |import ?\(?|new URL\()'(\.[^']*\.ts)'/g)) {
      const target = join(dirname(path), name!)
      if (!importers.has(target)) importers.set(target, path)
    }
  }
  t.true(importers.has('src/wire/vxlan.ts'))
  t.deepEqual([...importers].filter(([path]) => /^src\/(?:api|daemon|cluster\/(?:secrets|services))\//.test(path)), [])
})

/** A file named "a" gets a number, so that each row has its own. */
const imports: [name: string, path: string, text: string, why: RegExp | undefined][] = [
  ['downwards', 'path/a.ts', "import { a } from '../wire/ether.ts'", undefined],
  ['own layer', 'kernel/netlink/a.ts', "import { a } from '../sys.ts'", undefined],
  ['upwards', 'wire/a.ts', "import { a } from '../path/b.ts'", /wire imports nothing/],
  ['upwards from base', 'base/log.ts', "import { a } from '../daemon/b.ts'", /lower layers/],
  ['upwards over lines', 'kernel/a.ts', "import {\n  a,\n  b,\n} from '../path/b.ts'", /lower layers/],
  ['upwards by re-export', 'kernel/a.ts', "export { a } from '../path/b.ts'", /lower layers/],
  ['upwards by re-export of all', 'kernel/a.ts', "export * from '../path/b.ts'", /lower layers/],
  ['upwards at run time', 'kernel/a.ts', "const a = await import('../path/b.ts')", /lower layers/],
  ['upwards for a type', 'kernel/a.ts', "import type { A } from '../path/b.ts'", /lower layers/],
  ['upwards in an inline type', 'kernel/a.ts', "type A = import('../path/b.ts').A", /lower layers/],
  ['upwards behind others', 'kernel/a.ts', "import a from 'a'\nimport '../path/b.ts'", /lower layers/],
  ['upwards in a test', 'kernel/a.test.ts', "import { a } from '../path/b.ts'", undefined],
  ['in a comment', 'kernel/a.ts', "// import { a } from '../path/b.ts'", undefined],
  ['in a string', 'kernel/a.ts', 'const a = "import \'../path/b.ts\'"', undefined],
  ['wire, assert', 'wire/a.ts', "import { assert } from '../base/assert.ts'", undefined],
  ['wire, rest of base', 'wire/a.ts', "import { a } from '../base/text.ts'", /nothing but/],
  ['wire, Node', 'wire/a.ts', "import { a } from 'node:fs'", /wire imports nothing/],
  ['wire, Node in a test kit', 'wire/a.test-kit.ts', "import { a } from 'node:fs'", undefined],
  ['path, port', 'path/a.ts', "import type { A } from '../kernel/io/port.ts'", undefined],
  ['path, ring', 'path/a.ts', "import { a } from '../kernel/io/ring.ts'", undefined],
  ['path, tap', 'path/a.ts', "import { a } from '../kernel/io/tap.ts'", /only port/],
  ['cluster, path', 'cluster/a.ts', "import { a } from '../path/a.ts'", /cluster imports neither/],
  ['cluster, kernel', 'cluster/a.ts', "import { a } from '../kernel/a.ts'", /cluster imports/],
  ['cluster, overlay', 'cluster/a.ts', "import { a } from '../overlay/a.ts'", /lower layers/],
  ['overlay, cluster', 'overlay/a.ts', "import { a } from '../cluster/tables/tables.ts'", undefined],
  ['overlay, daemon', 'overlay/a.ts', "import { a } from '../daemon/a.ts'", /lower layers/],
  ['overlay, daemon for a type', 'overlay/workers/a.ts', "import type { A } from '../../daemon/a.ts'", /lower layers/],
  ['overlay, api', 'overlay/forwarding/a.ts', "import { a } from '../../api/a.ts'", /lower layers/],
  ['overlay, services', 'overlay/a.ts', "import { a } from '../cluster/services/rows.ts'", /nothing of services/],
  ['overlay, services for a type', 'overlay/forwarding/a.ts',
    "import type { A } from '../../cluster/services/spec/a.ts'", /nothing of services/],
  ['daemon, overlay', 'daemon/a.ts', "import { a } from '../overlay/a.ts'", undefined],
  ['api, daemon', 'api/client.ts', "import { a } from '../daemon/a.ts'", /API server/],
  ['api, daemon for a type', 'api/a.ts', "import type { A } from '../daemon/a.ts'", undefined],
  ['api, daemon for a type inside', 'api/a.ts', "import { type A } from '../daemon/a.ts'", /API server/],
  ['api, a value called type', 'api/a.ts', "import type from '../daemon/a.ts'", /API server/],
  ['api, shared definitions', 'api/a.ts', "import { a } from '../daemon/diagnostics/counters/drops.ts'", undefined],
  ['shared definitions, daemon', 'daemon/diagnostics/doctor/findings.ts', "import { a } from './doctor.ts'",
    /Clients load/],
  ['routes, daemon', 'api/server/routes.ts', "import { a } from '../../daemon/a.ts'", undefined],
  ['a namesake of routes', 'api/cli/routes.ts', "import { a } from '../../daemon/a.ts'", /API server/],
  ['views, for a type', 'daemon/a.ts', "import type { A } from './views.ts'", undefined],
  ['views, loaded', 'daemon/network/lb/a.ts', "import { a } from './views.ts'", /for their types/],
  ['views, loaded by the server', 'api/server/server.ts',
    "import { a } from '../../daemon/views.ts'", /for their types/],
  ['views, loaded by others', 'daemon/views.ts', "import { a } from './lb/views.ts'", undefined],
  ['views, loaded for openapi', 'api/openapi/a.ts', "import { a } from '../../daemon/network/lb/views.ts'",
    undefined],
  ['syscalls outside', 'daemon/a.ts', "import { a } from '../kernel/syscalls.ts'", /Only kernel/],
  ['syscalls inside', 'kernel/a.ts', "import { sys } from './syscalls.ts'", undefined],
  ['native package', 'daemon/a.ts', "import koffi from 'koffi'", /belong to kernel/],
  ['part of a native package', 'api/a.ts', "import a from 'netlink/lib/a.js'", /belong to kernel/],
  ['native package in kernel', 'kernel/a.ts', "import koffi from 'koffi'", undefined],
  ['native package, required', 'api/a.ts', "const cap = require('cap')", /require/],
  ['native package in a test', 'api/a.test.ts', "import koffi from 'koffi'", /belong to kernel/],
  ['a package that only begins so', 'api/a.ts', "import a from 'capital'", undefined],
  ['http', 'api/a.ts', "import { request } from 'node:http'", /loads far more/],
  ['http beside a type', 'api/a.ts', "import { request, type Server } from 'http'", /far more/],
  ['http for a type', 'api/a.ts', "import type { Server } from 'node:http'", undefined],
  ['http in a test', 'api/a.test.ts', "import { request } from 'node:http'", undefined],
  ['a test kit in the product', 'path/a.ts', "import { a } from './b.test-kit.ts'", /not in the packages/],
  ['a type of a test kit', 'path/a.ts', "import type { A } from './b.test-kit.ts'", /not in the packages/],
  ['a test kit in a test kit', 'path/a.test-kit.ts', "import { a } from './b.test-kit.ts'", undefined],
  ['fast-check without a seed', 'path/a.test.ts', "import fc from 'fast-check'", /sets a seed/],
  ['no ending', 'path/a.ts', "import { a } from './b'", /ends in \.ts/],
  ['wrong ending', 'path/a.test.ts', "import { a } from './b.js'", /ends in \.ts/],
  ['web UI, its server', 'api/ui/page/a.tsx', "import { a } from '../server.ts'", /runs in a browser/],
  ['web UI, Node', 'api/ui/page/a.ts', "import { a } from 'node:fs'", /runs in a browser/],
  ['web UI, a type', 'api/ui/page/a.ts', "import type { A } from '../trace.ts'", undefined],
  ['web UI, its own parts', 'api/ui/page/a.tsx', "import { useState } from 'preact/hooks'\nimport './b.tsx'",
    undefined],
  ['web UI in Node', 'api/ui/a.ts', "import { a } from './page/b.ts'", /Only the browser/],
  ['outside', 'api/a.ts', "import { a } from '../../bench/a.ts'", /outside of src/],
  ['package.json', 'api/a.ts', "import a from '../../package.json' with { type: 'json' }",
    undefined],
  ['bench in a native test', '../native-tests/cluster/a.test.ts', "import '../../bench/a.ts'", /nothing from bench/],
  ['a namesake of bench', '../native-tests/cluster/a.test.ts', "import './bench/a.ts'", undefined],
]

test('forbidden imports are reported, and no others', t => {
  t.timeout(TIMEOUT_MS)
  const files = imports.map(([, path, text], n) =>
    withPlainImports([join('src', path.replace('/a.', `/a${n}.`)), text])
  )
  t.is(new Map(files).size, imports.length)
  const findings = lintImports(files)
  const wrong = imports.flatMap(([name, , , why = /^$/], n) => {
    const messages = findings.filter(({ path }) => path === files[n]![0]).map(({ message }) => message).join('\n')
    return why.test(messages) ? [] : [{ name, messages }]
  })
  t.deepEqual(wrong, [])
})

test('every form of import closes a cycle', t => {
  t.timeout(TIMEOUT_MS)
  const forms = ["import './a.ts'", "export * from './a.ts'", "import type { A } from './a.ts'",
    "export type { A } from './a.ts'", "await import('./a.ts')", "type A = import('./a.ts').A"]
  const cycles = ['src/base', 'bench', 'scripts', 'native-tests'].flatMap(root =>
    forms.flatMap((form, n): File[] => [[`${root}/${n}/a.ts`, "import './b.ts'"], [`${root}/${n}/b.ts`, form]])
  )
  const diamond: File[] = [['a.ts', "import './b.ts'\nimport './c.ts'"], ['b.ts', "import './c.ts'"], ['c.ts', '']]
  const findings = lintImports([...cycles, ...diamond].map(withPlainImports))
  t.deepEqual(findings.map(({ path }) => path).sort(), cycles.map(([path]) => path).sort())
})
