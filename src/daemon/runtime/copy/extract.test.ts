import test from 'ava'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { gzipSync } from 'node:zlib'
import { UsageError } from '../../../base/errors.ts'
import fc from '../../../base/fast-check.test-kit.ts'
import { extract } from './extract.ts'
import { pack } from './pack.ts'

const OPTIONS = { keepKinds: true }
const LIST = `find . -mindepth 1 -printf '%p %y %m %n %l %Ts\\n' -type f -exec cksum {} + | sort`
const TREE = `cd from; mkdir -p d/empty d/${'long'.repeat(40)}; seq 50000 >d/big; : >none; echo x >'名 字'; mkfifo pipe
  ln d/big hard; ln -s /${'far/'.repeat(40)} link; chmod 4750 d/big; touch -d 2001-02-03 d none`

function setUp(t, script) {
  const top = mkdtempSync(`${tmpdir()}/tapmesh-copy-`)
  t.teardown(() => rmSync(top, { recursive: true }))
  const sh = (text, input = Buffer.alloc(0)) => execFileSync('sh', ['-ec', text], { cwd: top, input })
  sh(`mkdir from to; ${script}`)
  return { sh, from: `${top}/from`, to: `${top}/to`, list: name => sh(`cd ${name}; ${LIST}`).toString('latin1') }
}

test('GNU tar reads a packed tree, including names that are not UTF-8', t => {
  const { from, list, sh } = setUp(t, `${TREE}; echo y >"$(printf 'caf\\351')"`)
  sh('tar -xpC to', Buffer.concat([...pack(from, '')]))
  t.is(list('to'), list('from'))
})

for (const flags of ['--format=gnu', '--format=posix', '--gzip']) {
  test(`an archive of tar ${flags} is extracted, also over an earlier copy`, t => {
    const { list, sh, to } = setUp(t, TREE)
    const archive = sh(`tar -cC from ${flags} .`)
    extract([archive], to, OPTIONS)
    t.is(list('to'), list('from'))
    extract([archive.subarray(0, 3), archive.subarray(3, 1111), archive.subarray(1111)], to, OPTIONS)
    t.is(list('to'), list('from'))
  })
}

test('a truncated archive leaves the old file, and no partial one', t => {
  const { sh, to } = setUp(t, 'seq 50000 >from/data; echo old >to/data')
  for (const archive of [sh('tar -cC from data'), gzipSync(sh('tar -cC from data'))]) {
    t.throws(() => extract([archive.subarray(0, 9000)], to, OPTIONS), { instanceOf: UsageError })
    t.deepEqual(readdirSync(to), ['data'])
    t.is(readFileSync(`${to}/data`, 'utf8'), 'old\n')
  }
})

test('entries that cannot be extracted faithfully are refused', t => {
  const { sh, to } = setUp(t, `echo x >from/f; ln from/f from/g; truncate -s 1M from/sparse; : >"$(printf 'caf\\351')"`)
  const refuses = (command, message) => t.throws(() => extract([sh(command)], to, OPTIONS), { message })
  refuses('tar -cPC from --transform s,^,a/../../, f', /outside the destination/)
  refuses('tar -cSC from --format=posix sparse', /sparse/)
  refuses('tar -cSC from --format=gnu sparse', /unsupported type/)
  refuses('tar -cC /dev null', /unsupported type CharacterDevice/)
  refuses('tar -c caf*', /not valid UTF-8/)
  refuses('seq 1000', /invalid archive/)
  extract([Buffer.alloc(1024)], to, OPTIONS)
  t.deepEqual(readdirSync(to), [])
  refuses('tar -cPC from --transform s,^,../from/,Rh f g', /outside the destination/)
})

test('a directory with files is never replaced, and a link to a directory stays', t => {
  const { sh, to } = setUp(t, 'mkdir -p from/lib to/data/base to/usr; ln -s usr to/lib; : >from/data; : >from/lib/so')
  t.throws(() => extract([sh('tar -cC from data')], to, OPTIONS), { message: /cannot overwrite directory/ })
  t.throws(() => extract([sh('tar -cC from data')], to, { ...OPTIONS, keepKinds: false }), { code: 'ENOTEMPTY' })
  extract([sh('tar -cC from lib')], to, OPTIONS)
  t.deepEqual(readdirSync(`${to}/usr`), ['so'])
})

test('a damaged archive is extracted or refused, and leaves no partial file', t => {
  const { from, sh, to } = setUp(t, 'mkdir from/d; seq 200 >from/d/f; ln from/d/f from/g')
  const archive = Buffer.concat([...pack(from, '')])
  const offset = fc.nat(archive.length - 1)
  fc.assert(fc.property(offset, fc.nat(255), offset, (at, byte, length) => {
    try {
      extract([Buffer.from(archive).fill(byte, at, at + 1).subarray(0, length)], to, OPTIONS)
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
    }
  }), { numRuns: 200 })
  t.is(sh('find . -name ".tapmesh*"').toString(), '')
})
