import test from 'ava'
import { allJobs } from './jobs.ts'
import { needsManual } from './manual.ts'

const HELPERS = {
  'native-tests/x/page.ts': "read('README.md')",
  'native-tests/x/reader.test.ts': "import './page.ts'",
  'src/errors.ts': "const HINT = 'see docs/reference/limits.md'",
}

for (const [text, expected, file = 'native-tests/x/a.test.ts'] of [
  ['', false],
  ['// docs/reference/limits.md explains it.', false],
  ["import { HINT } from '../../src/errors.ts'", false],
  ["run('scripts/package tree')", false],
  ["read(join(ROOT, 'docs', 'openapi.json'))", true],
  ["import { text } from './page.ts'", true],
  ["run(join(ROOT, 'scripts', 'package'), 'deb')", true],
  ["runInGuest('6.1', 'x/reader')", true],
  ["runWithoutModules(['a', 'b'],\n  'x/reader.test.ts')", true],
  ['', true, 'native-tests/package/a.test.ts'],
  ['', true, 'scripts/a.long.test.ts'],
]) {
  test(`${file} with ${JSON.stringify(text)} ${expected ? 'gets' : 'does not get'} the manual`, t => {
    const read = (path: string) => path === file ? text : HELPERS[path]
    t.is(needsManual(allJobs([file], read).at(-1), read), expected)
  })
}
