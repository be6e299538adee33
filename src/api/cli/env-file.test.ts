// Files of variables: what stands in them, and what is no variable.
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

test('a variable a line, as it stands there', t => {
  process.env['TAPMESH_TEST_WORD'] = 'ours'
  t.deepEqual(read('# note\n\nA=b c\r\n  B="x"=y #z \nTAPMESH_TEST_WORD\nNO_SUCH_VARIABLE_1\nC='),
    ['A=b c', 'B="x"=y #z ', 'TAPMESH_TEST_WORD=ours', 'C='])
})

test('what is no variable is named', t => {
  t.throws(() => read('A=1\n=2'), { code: 'TM_USAGE', message: /"=2" is no variable/ })
  t.throws(() => read('A B=1'), { code: 'TM_USAGE' })
  t.throws(() => environmentIn('/no/such'), { code: 'TM_NOT_FOUND', message: /\/no\/such/ })
})

test('it is the same as other systems save it', t => {
  for (const saved of ['A=b\rC=d', '\uFEFFA=b\r\nC=d', Buffer.from('\uFEFFA=b\r\nC=d', 'utf16le')]) {
    t.deepEqual(read(saved), ['A=b', 'C=d'])
  }
})
