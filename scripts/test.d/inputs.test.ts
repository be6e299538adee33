import test from 'ava'
import { Inputs } from './inputs.ts'
import { allJobs } from './jobs.ts'

const PRODUCT = { 'src/errors.ts': "const HINT = 'see docs/reference/limits.md'", 'scripts/lab': '' }
const MANUAL = { 'README.md': '', 'src/README.md': '', 'docs/openapi.json': '', 'bench/results/apps.json': '',
  'native-tests/documents/sequels/a.txt': '' }
const OTHERS = {
  'src/b.test.ts': '',
  'src/clock.test-kit.ts': '',
  'src/world.test-kit.ts': "import './clock.test-kit.ts'",
  'native-tests/x/b.test.ts': '',
  'native-tests/y/page.ts': "read('README.md')",
  'native-tests/y/reader.test.ts': "import './page.ts'",
  'native-tests/z/client.py': '',
  'native-tests/z/server.ts': "import '../../src/clock.test-kit.ts'",
  'bench/run': '',
  'vagrant/nodes': '',
}
const PAGES = Object.keys(MANUAL)
const READER = [...PAGES, 'native-tests/y/page.ts', 'native-tests/y/reader.test.ts']
const Z = ['native-tests/z/client.py', 'native-tests/z/server.ts']
const ALL = [...PAGES, ...Object.keys(OTHERS)]

for (const [text, expected, file = 'native-tests/x/a.test.ts'] of [
  ['', []],
  ['// docs/reference/limits.md and vagrant/nodes explain it.', []],
  ["import { HINT } from '../../src/errors.ts'", []],
  ["run('scripts/package tree')", []],
  ["read(join(ROOT, 'docs', 'openapi.json'))", PAGES],
  ["import { text } from '../y/page.ts'", [...PAGES, 'native-tests/y/page.ts']],
  ["runInGuest('6.1', 'y/reader')", READER],
  ["runWithoutModules(['a', 'b'],\n  'y/reader.test.ts')", READER],
  ["run('python3', `${ROOT}/native-tests/z/client.py`)", Z],
  ["start(join(import.meta.dirname, '../z/server.ts'))", ['src/clock.test-kit.ts', ...Z]],
  ["read('vagrant/nodes')", ['vagrant/nodes']],
  ["run(join(ROOT, 'scripts', 'package'), 'deb')", ALL],
  ['', ALL, 'native-tests/package/a.test.ts'],
  ['', ALL, 'scripts/a.long.test.ts'],
  ["await import('./b.test.ts')", ['src/b.test.ts'], 'src/a.long.test.ts'],
  ["new URL('world.test-kit.ts', url)", ['src/clock.test-kit.ts', 'src/world.test-kit.ts'], 'src/a.long.test.ts'],
]) {
  test(`the inputs of ${file} with ${JSON.stringify(text)}`, t => {
    const tree = { [file]: text, ...PRODUCT, ...MANUAL, ...OTHERS }
    const read = (path: string) => tree[path]
    t.deepEqual(new Inputs(Object.keys(tree), read).of(allJobs([file], read).at(-1)),
      [file, ...Object.keys(PRODUCT), ...expected])
  })
}
