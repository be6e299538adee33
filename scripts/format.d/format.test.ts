// scripts/format in a copy without git: what it selects, what it writes, and its exit codes.
import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import test from 'ava'
import { EXEMPT_LIST } from './format.ts'
import { makeFormatter } from './style.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const UNFORMATTED = 'const f = (x) => { return "a"+x; };\n'
const FORMATTED = "const f = x => {\n  return 'a' + x\n}\n"

test('only files that are not exempt are checked and written', t => {
  const root = mkdtempSync(join(tmpdir(), 'tapmesh-format-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  const tool = ['format', 'format.d/format.ts', 'format.d/main.ts', 'format.d/style.ts'].map(file => `scripts/${file}`)
  for (const file of [...tool, 'package.json']) cpSync(join(ROOT, file), join(root, file))
  const write = (file: string, text: string): void => {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeFileSync(join(root, file), text)
  }
  const read = (file: string): string => readFileSync(join(root, file), 'utf8')
  const format = (...args: string[]): SpawnSyncReturns<string> =>
    spawnSync('scripts/format', args, { cwd: root, encoding: 'utf8' })
  write(EXEMPT_LIST, [...tool, 'src/old.ts'].join('\n'))
  for (const file of ['src/old.ts', 'src/new.ts', 'bench/.cache/other.ts']) write(file, UNFORMATTED)
  symlinkSync(join(ROOT, 'node_modules'), join(root, 'node_modules'))
  symlinkSync(join(ROOT, 'src/base'), join(root, 'src/base'))

  t.like(format('--check'), { status: 1, stderr: 'format: src/new.ts is not formatted; run scripts/format\n' })
  t.is(read('src/new.ts'), UNFORMATTED)
  t.like(format(), { status: 0, stdout: 'src/new.ts\n' })
  t.deepEqual([read('src/new.ts'), read('src/old.ts')], [FORMATTED, UNFORMATTED])
  t.like(format('--check'), { status: 0, stderr: '' })
  t.is(format('src/old.ts').status, 2)
  write('src/broken.ts', 'const = (\n')
  const broken = format()
  t.is(broken.status, 1)
  t.regex(broken.stderr, /^format: cannot format src\/broken\.ts: /)
})

test('long lists wrap at 120 columns, and not after each item', t => {
  const format = makeFormatter()
  const items = Array.from({ length: 30 }, (_, n) => `item${n}`).join(', ')
  for (const text of [`f(${items})`, `const a = [${items}]`, `const a = { ${items} }`]) {
    const lines = format('a.ts', text).trimEnd().split('\n')
    t.true(lines.length === 2 || lines.length === 3, text)
    t.true(lines.every(line => line.length <= 120))
  }
})
