import test from 'ava'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { gzipSync } from 'node:zlib'
import { UsageError } from '../../../base/errors.ts'
import fc from '../../../base/fast-check.test-kit.ts'
import { commentHeader, TAR_END, tarOf } from '../../../base/tar.ts'
import { extract } from './extract.ts'
import { pack } from './pack.ts'

const OPTIONS = { keepKinds: true }
const OWNER = { uid: process.getuid!(), gid: process.getgid!() }
const LIST = `find . -mindepth 1 -printf '%p %y %m %n %l %Ts\\n' -type f -exec cksum {} + | sort`
const TREE = `cd from; mkdir -p d/empty d/${'long'.repeat(40)}; seq 50000 >d/big; : >none; echo x >'名 字'; mkfifo pipe
  ln d/big hard; ln -s /${'far/'.repeat(40)} link; chmod 4750 d/big; touch -d 2001-02-03 d none
  touch -d 1960-01-02 old; mkdir -p ${'directory/'.repeat(12)}; : >${'directory/'.repeat(12)}file`
/** As formats of printf(1). */
const NAMES = ['é\\nx', 'è\\nx', `${'n'.repeat(120)}\\n12 path=x\\n`, 'caf\\351', '\\377'.repeat(255), '文'.repeat(85),
  '\\357\\277\\275', `${'s'.repeat(97)}/after`, 'a=b', ' ']
const ODD_NAMES = NAMES.map((name,
  n) => `name=$(printf '${name}.'); name=\${name%.}; mkdir -p "${n}/$name"; cd "${n}/$name"
  top=$OLDPWD; echo ${n} >file; ln file hard; ln -s "$name" link; mkdir sub; mkfifo "sub/\${name##*/}"; cd "$top"`)
  .join('\n')

const packed = (path: string): Buffer => Buffer.concat([...pack(path, ''), TAR_END])

function setUp(t, script) {
  const top = mkdtempSync(`${tmpdir()}/tapmesh-copy-`)
  t.teardown(() => rmSync(top, { recursive: true }))
  const sh = (text, input = Buffer.alloc(0)) => execFileSync('sh', ['-ec', text], { cwd: top, input })
  sh(`mkdir from to; ${script}`)
  return { sh, from: `${top}/from`, to: `${top}/to`, list: name => sh(`cd ${name}; ${LIST}`).toString('latin1') }
}

test('GNU tar reads a packed tree, and so does extract, whatever the names', async t => {
  const { from, list, sh, to } = setUp(t, `${TREE}; ${ODD_NAMES}`)
  sh('mkdir gnu; tar -xpC gnu --warning=no-timestamp', packed(from))
  t.is(list('gnu'), list('from'))
  await extract([packed(from)], to, OPTIONS)
  t.is(list('to'), list('from'))
})

for (const flags of ['--format=gnu', '--format=posix', '--gzip']) {
  test(`an archive of tar ${flags} is extracted, also in small chunks and over an earlier copy`, async t => {
    const { list, sh, to } = setUp(t, `${TREE}; ${ODD_NAMES}`)
    const archive = sh(`tar -cC from ${flags} .`)
    await extract([archive], to, OPTIONS)
    t.is(list('to'), list('from'))
    const chunks = Array.from({ length: archive.length / 101 + 1 }, (_, n) => archive.subarray(n * 101, n * 101 + 101))
    await extract(chunks, to, OPTIONS)
    t.is(list('to'), list('from'))
  })
}

test('a ustar prefix, a global header, and a name that starts like a compressed file are understood', async t => {
  const { list, sh, to } = setUp(t, `cd from; mkdir -p ${'é/'.repeat(45)}; : >${'é/'.repeat(45)}f; : >BZh9; : >'\x1f'`)
  await extract([sh('tar -cC from --format=ustar BZh9 é')], to, OPTIONS)
  await extract([commentHeader('text'), sh(`tar -cC from '\x1f'`)], to, OPTIONS)
  t.is(list('to'), list('from'))
})

test('an archive may end after any whole entry, as in Docker', async t => {
  const { sh, to } = setUp(t, 'printf one >from/a; printf two >from/b')
  const whole = sh('tar -cC from -b1 --format=ustar a b')
  // Without the padding, with a part of it, without the end marker, and with half of that.
  for (const length of [1539, 1600, 2048, 2560]) {
    for (const archive of [whole.subarray(0, length), gzipSync(whole.subarray(0, length))]) {
      await extract([archive], to, OPTIONS)
      t.is(sh('cat to/*; rm to/*').toString(), 'onetwo', `${length}`)
    }
  }
})

test('an archive that is cut anywhere else is refused, and leaves each file old or new', async t => {
  const { sh, to } = setUp(t, `cd from; seq 300 >data; head -c 1024 /dev/zero >zeros; ln -s 文件 link`)
  const plain = sh('tar -cC from -b1 --format=posix data zeros link')
  // Each entry has three blocks of headers.
  const isAfterEntry = (length: number) =>
    length >= 1536 + 1092 && length <= 3072 || [5632, 7168, 7680].includes(length)
  for (const [archive, stepBytes] of [[plain, 128], [gzipSync(plain), 7]] as const) {
    const lengths = Array.from({ length: archive.length / stepBytes }, (_, n) => n * stepBytes)
      .filter(length => archive !== plain || !isAfterEntry(length))
    sh('echo old >to/data')
    for (const length of [...lengths, archive.length - 4, archive.length - 1]) {
      await t.throwsAsync(extract([archive.subarray(0, length)], to, OPTIONS), { message: /truncated/ }, `${length}`)
      t.true([4, 1092].includes(readFileSync(`${to}/data`).length))
      t.false(readdirSync(to).some(name => name.startsWith('.')))
    }
  }
})

test('archives and entries that cannot be extracted faithfully are refused', async t => {
  const { sh, to } = setUp(t, 'echo x >from/f; ln from/f from/g; truncate -s 1M from/sparse')
  const refuses = (archive: Buffer, message: RegExp) => t.throwsAsync(extract([archive], to, OPTIONS), { message })
  await refuses(sh('tar -cPC from --transform s,^,a/../../, f'), /outside the destination/)
  await refuses(sh('tar -cSC from --format=posix sparse'), /sparse/)
  await refuses(sh('tar -cSC from --format=gnu sparse'), /unsupported type/)
  await refuses(sh('tar -cC /dev null'), /unsupported type CharacterDevice/)
  await refuses(sh('seq 1000'), /invalid archive/)
  await refuses(Buffer.from('BZh91AY&SY'), /compressed with bzip2; decompress it/)
  await refuses(Buffer.from('fd377a585a00', 'hex'), /compressed with xz/)
  await refuses(commentHeader('x'.repeat(1 << 20)), /extended header has more than/)
  await extract([Buffer.alloc(1024)], to, OPTIONS)
  t.deepEqual(readdirSync(to), [])
  await refuses(sh('tar -cPC from --transform s,^,../from/,Rh f g'), /outside the destination/)
  const compressed = sh('tar -czC from f')
  await refuses(Buffer.from(compressed.with(-6, compressed.at(-6)! ^ 1)), /gzip: incorrect data check/)
})

test('a number in a header is read or refused, and never taken for 0', async t => {
  const { sh, to } = setUp(t, 'printf text >from/f')
  const changed = (at: number, field: string): Buffer[] => {
    const archive = sh('tar -cC from --format=ustar f').fill(' ', 148, 156)
    archive.write(field, at, 'latin1')
    archive.write(`${archive.subarray(0, 512).reduce((sum, byte) => sum + byte).toString(8)}\0`, 148)
    return [archive]
  }
  const [MODE, UID, GID, SIZE, MTIME] = [100, 108, 116, 124, 136]
  for (const at of [MODE, UID, GID, SIZE, MTIME])
    await t.throwsAsync(extract(changed(at, '\x81'), to, OPTIONS), { message: /corrupt header/ }, `${at}`)
  await t.throwsAsync(extract(changed(SIZE, '4x'), to, OPTIONS), { message: /corrupt header/ })
  t.deepEqual(readdirSync(to), [])
  await extract(changed(SIZE, '0000000004\0 '), to, OPTIONS)
  t.is(readFileSync(`${to}/f`, 'utf8'), 'text')
})

test('a file is extracted whole if its name is cut after a slash in the header', async t => {
  const { list, sh, to } = setUp(t, `mkdir from/${'d'.repeat(99)}; echo text >from/${'d'.repeat(99)}/f`)
  await extract([sh('cd from; tar -c --format=gnu d*')], to, OPTIONS)
  t.is(list('to'), list('from'))
})

test('a directory with files is never replaced, and a link to a directory stays', async t => {
  const { sh, to } = setUp(t, 'mkdir -p from/lib to/data/base to/usr; ln -s usr to/lib; : >from/data; : >from/lib/so')
  await t.throwsAsync(extract([sh('tar -cC from data')], to, OPTIONS), { message: /cannot overwrite directory/ })
  await t.throwsAsync(extract([sh('tar -cC from data')], to, { keepKinds: false }), { code: 'ENOTEMPTY' })
  await extract([sh('tar -cC from lib')], to, OPTIONS)
  t.deepEqual(readdirSync(`${to}/usr`), ['so'])
})

test('a damaged archive is extracted or refused, and leaves no partial file', async t => {
  const { from, sh, to } = setUp(t, 'mkdir from/d; seq 200 >from/d/f; ln from/d/f from/g')
  const pax = tarOf([{ ...OWNER, path: 'é\nx', mode: 0o600, content: Buffer.from('text') }])
  const archive = Buffer.concat([pax.subarray(0, -TAR_END.length), packed(from)])
  // Half of the changes are in the pax records, which have no checksum.
  const offset = fc.oneof(fc.nat(archive.length - 1), fc.integer({ min: 512, max: 550 }))
  await fc.assert(fc.property(offset, fc.nat(255), async (at, byte) => {
    await extract([Buffer.from(archive).fill(byte, at, at + 1)], to, { owner: OWNER }).catch(error => {
      if (!(error instanceof UsageError) && !['ENOTDIR', 'ENOTEMPTY'].includes(error.code)) throw error
    })
  }), { numRuns: 200 })
  t.is(sh('find . -name ".tapmesh*"').toString(), '')
})
