// `library-package.ts DIRECTORY` writes the npm package tapmesh-overlay, except its types. Its only dependency is
// koffi's compiled addon for the machine, so an installation runs no script and adds no command.
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { writeLibraryModules } from './library-modules.ts'

type Manifest = Readonly<
  { version: string; license: string; private: boolean; engines: object; dependencies: Record<string, string> }
>

const ROOT = join(import.meta.dirname, '..', '..')
const NAME = 'tapmesh-overlay'
const ARCHITECTURES = ['arm64', 'x64']
const ENTRY = { types: './types/overlay/overlay.d.ts', default: './dist/overlay.js' }
const README = `# ${NAME}

The overlay network of tapmesh as a library: it connects network namespaces on several Linux hosts through VXLAN, and
balances virtual IPs, without a daemon. It requires root and Node.js 26 or later.

Start with [the example](examples/vip.ts) and [the reference](docs/reference/library.md).
`

const target = process.argv[2]
if (target === undefined) throw new Error('usage: library-package.ts DIRECTORY')
const own = JSON.parse(read('package.json')) as Manifest

await writeLibraryModules(ROOT, 'overlay/overlay.ts', join(target, 'dist'), 'included')
for (const directory of ARCHITECTURES.map(cpu => `prebuilds/linux-${cpu}`)) {
  cpSync(join(ROOT, 'node_modules/netlink', directory), join(target, directory), { recursive: true })
}
for (const file of ['LICENSE', 'examples/vip.ts', 'docs/reference/library.md']) {
  write(file, read(file).replaceAll("from 'tapmesh/overlay'", `from '${NAME}'`))
}
write('README.md', README)
write('package.json', `${JSON.stringify(manifest(), null, 2)}\n`)

function manifest(): object {
  return {
    name: NAME,
    version: own.version,
    description: 'A userspace VXLAN overlay network for Linux, as a library',
    license: own.license,
    private: own.private,
    type: 'module',
    // Installed under the name "tapmesh", it serves the programs that import tapmesh/overlay.
    exports: { '.': ENTRY, './overlay': ENTRY },
    engines: own.engines,
    os: ['linux'],
    cpu: ARCHITECTURES,
    optionalDependencies: Object.fromEntries(
      ARCHITECTURES.map(cpu => [`@koromix/koffi-linux-${cpu}`, own.dependencies['koffi']]),
    ),
  }
}

function read(file: string): string {
  return readFileSync(join(ROOT, file), 'utf8')
}

function write(file: string, text: string): void {
  const path = join(target!, file)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
