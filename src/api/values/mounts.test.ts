// Docker's mount syntax, and the errors for invalid mounts.
import test from 'ava'
import { mountOf, tmpfsOf, volumeOf } from './mounts.ts'

const mounts: [words: string, mount: object][] = [
  ['target=/data', { type: 'volume', target: '/data' }],
  ['source=data,dst=/data,ro', { type: 'volume', source: 'data', target: '/data', readOnly: true }],
  ['type=volume,src=data,destination=/data,volume-nocopy,volume-label=a=b=c,volume-label=d,volume-driver=local',
    { type: 'volume', source: 'data', target: '/data', noCopy: true, labels: { a: 'b=c', d: '' } }],
  ['type=bind,"source=/srv/a, ""b""",target=/ä ö,readonly=1,bind-propagation=rslave',
    { type: 'bind', source: '/srv/a, "b"', target: '/ä ö', readOnly: true, propagation: 'rslave' }],
  ['TYPE=bind,source=./a,target=/a,readonly=false',
    { type: 'bind', source: `${process.cwd()}/a`, target: '/a', readOnly: false }],
  ['type=tmpfs,target=/tmp,tmpfs-size=64m,tmpfs-mode=1770',
    { type: 'tmpfs', target: '/tmp', sizeOctets: 64 << 20, mode: 0o1770 }],
]
for (const [words, mount] of mounts) test(`--mount ${words}`, t => t.deepEqual(mountOf(words), mount))

const wrong: [words: string, line: RegExp][] = [
  ['', /unknown key ""; valid keys: type, source/],
  ['source=data', /target is required/],
  ['type=bind,target=/a', /source is required/],
  ['type=npipe,target=/a', /bind, volume or tmpfs/],
  ['target=/a,colour=red', /unknown key "colour"/],
  ['target=/a,constructor=red', /unknown key "constructor"/],
  ['target', /"target" requires a value/],
  ['target=/a,ro=perhaps', /readonly must be true or false/],
  ['type=tmpfs,target=/a,volume-nocopy', /volume-nocopy cannot be used with type=tmpfs/],
  ['target=/a,tmpfs-size=1m', /tmpfs-size cannot be used with type=volume/],
  ['type=tmpfs,target=/a,tmpfs-size=much', /"much" is not a size/],
  ['type=tmpfs,target=/a,tmpfs-mode=888', /"888" is not an octal mode/],
  ['target=/a,volume-driver=nfs', /only the "local" volume driver/],
  ['type=bind,source=/a"b,target=/a', /invalid CSV/],
]
for (const [words, line] of wrong) {
  test(`invalid --mount: ${words}`, t => t.throws(() => mountOf(words), { code: 'TM_USAGE', message: line }))
}

test('-v: a path is a directory that is created if missing, and a name is a volume', t => {
  const said = (words: string) => JSON.parse(JSON.stringify(volumeOf(words)))
  t.deepEqual(said('/srv/a:/data:ro'),
    { type: 'bind', source: '/srv/a', target: '/data', readOnly: true, createSource: true })
  t.deepEqual(said('./a:/data'), { type: 'bind', source: `${process.cwd()}/a`, target: '/data', createSource: true })
  t.deepEqual(said('data:/data:nocopy,ro'),
    { type: 'volume', source: 'data', target: '/data', readOnly: true, noCopy: true })
  t.deepEqual(said('/data'), { type: 'volume', target: '/data' })
  for (const words of ['a:b:c:d', ':/data', 'data:', '']) t.throws(() => volumeOf(words), { code: 'TM_USAGE' }, words)
  t.throws(() => volumeOf('a:/b:rshared'), { message: /unknown option "rshared"; valid options: ro, rw/ })
})

test('--tmpfs', t => {
  t.deepEqual(tmpfsOf('/run'), { type: 'tmpfs', target: '/run' })
  t.deepEqual(tmpfsOf('/run:rw,noexec,size=1.5g,mode=755,exec'),
    { type: 'tmpfs', target: '/run', sizeOctets: 1.5 * 2 ** 30, mode: 0o755, exec: true })
  t.throws(() => tmpfsOf('/run:uid=3'), { message: /unknown option "uid"/ })
})
