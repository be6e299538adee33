// Environment files: valid lines, and lines that are not variables.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { environmentIn } from './env-file.ts'

function read(text: string | Buffer): string[] {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-env-'))
  try {
    writeFileSync(join(folder, 'env'), text)
    return environmentIn(join(folder, 'env'))
  } finally {
    rmSync(folder, { recursive: true })
  }
}

test('one variable per line, taken literally', t => {
  process.env['TAPMESH_TEST_WORD'] = 'ours'
  t.deepEqual(read('# note\n\nA=b c\r\n  B="x"=y #z \nTAPMESH_TEST_WORD\nNO_SUCH_VARIABLE_1\nC='),
    ['A=b c', 'B="x"=y #z ', 'TAPMESH_TEST_WORD=ours', 'C='])
})

for (const [what, text, message] of [
  ['no name', 'A=1\n=hidden', /env:2: missing variable name/],
  ['"export"', 'export A=hidden', /env:1: .*remove "export"$/],
  ['spaces around "="', '\r\nB = hidden', /env:2: the variable name contains whitespace/],
  ['the second line of a value', 'A="one\nhidden words"', /env:2: the variable name contains whitespace/],
  ['a zero-width space', 'A\u200b=hidden', /env:1: .*U\+200B/],
  ['Latin-1', Buffer.from('A=1\nCITY=K\u00f6ln\nB=2', 'latin1'), /env:2: the line is not valid UTF-8; save/],
  ['Latin-1 after a valid U+FFFD', Buffer.from([...Buffer.from('A=\ufffd\n\nB='), 0xe4]), /env:3: .*not valid UTF-8/],
  ['UTF-16 without a byte order mark', Buffer.from('A=1', 'utf16le'), /env:1: the line contains a NUL byte/],
] as const) {
  test(`${what} is refused with file and line, and without the value`, t => {
    t.notRegex(t.throws(() => read(text), { code: 'TM_USAGE', message }).message, /hidden/)
  })
}

test('a name that every object has is not a variable', t => t.deepEqual(read('constructor\ntoString'), []))

test('a file that is missing, a directory or endless is refused', t => {
  t.throws(() => environmentIn('/no/such'), { code: 'TM_NOT_FOUND', message: 'no such file: /no/such' })
  t.throws(() => environmentIn('/'), { code: 'TM_NOT_FOUND', message: '/ is a directory, not a file' })
  t.throws(() => environmentIn('/dev/zero'), { code: 'TM_USAGE', message: /larger than the limit of 1 MiB/ })
})

test('encodings and line endings of other systems give the same result', t => {
  for (const saved of ['A=b\rC=d', '\uFEFFA=b\r\nC=d', Buffer.from('\uFEFFA=b\r\nC=d', 'utf16le')]) {
    t.deepEqual(read(saved), ['A=b', 'C=d'])
  }
})
