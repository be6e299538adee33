// Export and import of volumes, with the real tar.
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { PassThrough, Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import test, { type ExecutionContext } from 'ava'
import { tarOf } from '../../../base/tar.ts'
import { until } from '../../../base/until.test-kit.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { exportVolume, importVolume } from './transfer.ts'
import { Volumes } from './volumes.ts'

const OWNER = { uid: process.getuid!(), gid: process.getgid!() }
const NEVER = new AbortController().signal
const MOUNTS = [{ type: 'volume', source: 'db', target: '/data' }] as const

/** A node with the empty volume "db". */
async function nodeOf(t: ExecutionContext) {
  const at = fs.mkdtempSync(`${tmpdir()}/tapmesh-transfer-`)
  t.teardown(() => fs.rmSync(at, { recursive: true, force: true, maxRetries: 5 }))
  const { tasks } = memoryState()
  const volumes = new Volumes({ config: { node: { name: 'node1' }, paths: { state: at, run: at } }, log: { warn() {} },
    state: { tasks, link: null } })
  const { prepare } = Object.getPrototypeOf(volumes.store)
  volumes.store.prepare = ({ mode }) => prepare.call(volumes.store, { ...OWNER, mode }) // only root can give files away
  await volumes.create({ name: 'db', labels: { team: 'blü\ne' } }, false, 0)
  return {
    at,
    volumes,
    data: volumes.dataOf('db'),
    addTask: (name: string, state: string, readOnly = false) =>
      tasks.add({ id: name, name, state, endpoints: [], mounts: [{ ...MOUNTS[0], readOnly }] }),
    save: (force = false) => buffer(exportVolume(volumes, 'db', force, NEVER)),
    load: (name: string, archive: Buffer | Readable, signal = NEVER) =>
      importVolume(volumes, name, Buffer.isBuffer(archive) ? Readable.from([archive]) : archive, () => 0, signal),
    untilClean: () => until(() => fs.readdirSync(`${at}/volumes/.work`).length === 0, 'no leftovers'),
  }
}

const fileArchive = (path: string): Buffer => tarOf([{ path, ...OWNER, mode: 0o600, content: Buffer.from('new') }])

test('a copy has the labels, modes, times, links, holes and long names of the original', async t => {
  const { data, load, save, volumes } = await nodeOf(t)
  const long = `${'d'.repeat(200)}/${'é'.repeat(100)}`
  fs.mkdirSync(`${data}/${'d'.repeat(200)}`)
  fs.writeFileSync(`${data}/${long}`, 'text', { mode: 0o640 })
  fs.utimesSync(`${data}/${long}`, 1000.5, 4e9 + 0.5)
  fs.linkSync(`${data}/${long}`, `${data}/hard`)
  fs.symlinkSync('/etc/passwd', `${data}/soft`)
  fs.writeFileSync(`${data}/sparse`, 'start')
  fs.truncateSync(`${data}/sparse`, 9 * 2 ** 30)
  fs.chmodSync(data, 0o2750)
  t.deepEqual((await load('copy', await save())).labels, { team: 'blü\ne' })
  const copy = volumes.dataOf('copy')
  const listing = (cwd: string) =>
    execFileSync('find', ['.', '-printf', '%p %y %m %n %s %T@ %l\n'], { cwd, encoding: 'utf8' }).split('\n').sort()
  t.deepEqual(listing(copy), listing(data))
  t.is(fs.readFileSync(`${copy}/hard`, 'utf8'), 'text')
  t.true(fs.statSync(`${copy}/sparse`).blocks < 1000)
})

test('any name and the longest path come back, and a longer path fails the export', async t => {
  const { data, load, save, volumes } = await nodeOf(t)
  const sh = (script: string, cwd = data): string =>
    execFileSync('bash', ['--norc', '-ec', script], { cwd, encoding: 'latin1' })
  const down = `for n in {1..20}; do mkdir -p ${'d'.repeat(200)}; cd ${'d'.repeat(200)}; done`
  sh(String.raw`touch $'a\nb' $'caf\351' ./-x; ln -s $'\377\n' link; ${down}; touch ${'f'.repeat(73)}`)
  try {
    await load('copy', await save())
    const list = 'find . -printf "%p %y %l\\n" | sort'
    t.is(sh(list, volumes.dataOf('copy')), sh(list))
    sh(`${down}; touch ${'f'.repeat(74)}`)
    await t.throwsAsync(save(), { message: /"db": \.\/d+\.\.\.: the path has more than 4095 bytes; move it/ })
  } finally {
    sh('rm -rf ../../*/_data/ddd*') // too deep for Node
  }
})

test('the attributes of macOS are ignored, and another unknown one is explained', async t => {
  const { data, load } = await nodeOf(t)
  fs.writeFileSync(`${data}/file`, 'text')
  const withAttribute = (name: string): Buffer =>
    execFileSync('tar', ['-c', '--format=posix', `--pax-option=SCHILY.xattr.${name}:=1`, 'file'], { cwd: data })
  await t.notThrowsAsync(load('mac', withAttribute('com.apple.provenance')))
  await t.throwsAsync(load('other', withAttribute('os2.type')), {
    message: /attribute "os2\.type"; .* without --xattrs/,
  })
})

test('an archive that is cut anywhere is refused, also after a file that ends in zeros', async t => {
  const { data, load, save, untilClean, volumes } = await nodeOf(t)
  fs.writeFileSync(`${data}/wal`, Buffer.concat([Buffer.from('MARK'), Buffer.alloc(4092)]))
  const whole = await save()
  const end = whole.indexOf('MARK') + 4096
  for (const length of [0, 100, 1024, end - 4096, end - 512, end, end + 100, end + 512]) {
    await t.throwsAsync(load('copy', whole.subarray(0, length)), { message: /^cannot import volume "copy": / },
      `${length}`)
  }
  await t.throwsAsync(load('copy', whole.subarray(0, end)), { message: /truncated/ })
  await t.throwsAsync(load('copy', Buffer.alloc(1024)), { message: /empty/ })
  await t.throwsAsync(load('copy', gzipSync(whole)), { message: /decompress/ })
  t.deepEqual(volumes.store.names(), ['db'])
  await untilClean()
  await t.notThrowsAsync(load('copy', whole.subarray(0, end + 1024)))
})

test('an export that fails yields no archive that an import accepts', async t => {
  const { data, load, volumes } = await nodeOf(t)
  fs.writeFileSync(`${data}/table`, Buffer.alloc(2 << 20, 1))
  const chunks: Buffer[] = []
  const exportDuringWrites = async (force: boolean): Promise<void> => {
    chunks.length = 0
    for await (const chunk of exportVolume(volumes, 'db', force, NEVER)) {
      if (chunks.push(chunk) === 1) fs.appendFileSync(`${data}/table`, 'more')
    }
  }
  await t.throwsAsync(exportDuringWrites(false), { message: /cannot export volume "db": .*table: file changed/ })
  await t.throwsAsync(load('copy', Buffer.concat(chunks)), { message: /truncated/ })
  await exportDuringWrites(true)
  await t.notThrowsAsync(load('copy', Buffer.concat(chunks)))
})

test('an archive writes nothing outside its volume, and no device', async t => {
  const { at, load, untilClean, volumes } = await nodeOf(t)
  const tar = (...words: string[]): Buffer => execFileSync('tar', ['-cf', '-', ...words], { cwd: at })
  fs.mkdirSync(`${at}/outside`)
  fs.symlinkSync(`${at}/outside`, `${at}/link`)
  fs.writeFileSync(`${at}/file`, 'text')
  await t.throwsAsync(load('copy', fileArchive('../../../../outside/file')), { message: /"\.\."|'\.\.'/ })
  await t.throwsAsync(load('copy', fileArchive(`${at}/outside/file`)), { message: /absolute/ })
  await t.throwsAsync(load('copy', tar('--transform=s,^file,link/file,', 'link', 'file')), { message: /link\/file/ })
  await t.throwsAsync(load('copy', tar('-C', '/dev', 'null')), { message: /null: / })
  t.deepEqual(fs.readdirSync(`${at}/outside`), [])
  t.deepEqual(volumes.store.names(), ['db'])
  await untilClean()
})

test('an import fills an empty volume, but never one with data or a running task', async t => {
  const { addTask, data, load } = await nodeOf(t)
  fs.chmodSync(data, 0o700)
  t.deepEqual((await load('db', fileArchive('a'))).labels, { team: 'blü\ne' })
  t.is(fs.statSync(data).mode & 0o777, 0o700, 'the archive has no top directory')
  await t.throwsAsync(load('db', fileArchive('b')), { code: 'TM_CONFLICT', message: /already has data/ })
  t.deepEqual(fs.readdirSync(data), ['a'])
  fs.rmSync(`${data}/a`)
  addTask('reader', 'running', true)
  await t.throwsAsync(load('db', fileArchive('b')), { message: /in use by task "reader"/ })
})

test('an export refuses a volume that a task can write to', async t => {
  const { addTask, save, volumes } = await nodeOf(t)
  addTask('old', 'exited')
  addTask('reader', 'running', true)
  await t.notThrowsAsync(save())
  const release = volumes.reserve(MOUNTS)
  await t.throwsAsync(save(), { message: /task that is starting/ })
  release()
  addTask('server', 'running')
  await t.throwsAsync(save(), { code: 'TM_CONFLICT', message: /writable by task "server".*--force/ })
  await t.notThrowsAsync(save(true))
})

test('a volume is locked until its export ends', async t => {
  const { data, volumes } = await nodeOf(t)
  fs.writeFileSync(`${data}/table`, Buffer.alloc(1 << 20, 1))
  const chunks = exportVolume(volumes, 'db', false, NEVER)
  await chunks.next()
  t.throws(() => volumes.reserve(MOUNTS), { message: /being exported/ })
  await t.throwsAsync(volumes.remove('db'), { message: /being exported/ })
  t.deepEqual(await volumes.prune({ all: true, labels: [], labelsNot: [] }), [])
  await chunks.return(undefined)
  t.notThrows(() => volumes.reserve(MOUNTS))
})

test('a volume does not exist during its import, or after that is canceled', async t => {
  const { at, data, load, save, untilClean, volumes } = await nodeOf(t)
  fs.writeFileSync(`${data}/table`, Buffer.alloc(1 << 20, 1))
  const input = new PassThrough()
  input.write((await save()).subarray(0, 900_000))
  await volumes.remove('db')
  await untilClean()
  const cancel = new AbortController()
  const loading = load('db', input, cancel.signal)
  const work = `${at}/volumes/.work`
  await until(() => fs.readdirSync(work).some(name => fs.existsSync(`${work}/${name}/_data/table`)), 'the first file')
  t.deepEqual(volumes.list(), [])
  t.throws(() => volumes.reserve(MOUNTS), { message: /being imported/ })
  await t.throwsAsync(volumes.create({ name: 'db', labels: {} }, false, 0), { message: /being imported/ })
  await t.throwsAsync(load('db', fileArchive('a')), { message: /being imported/ })
  cancel.abort(new Error('canceled'))
  await t.throwsAsync(loading, { message: 'canceled' })
  await untilClean()
  t.deepEqual(volumes.list(), [])
  await t.notThrowsAsync(load('db', fileArchive('a')))
})

test('a volume with driver options is refused', async t => {
  const { load, save, volumes } = await nodeOf(t)
  await volumes.remove('db')
  await volumes.create({ name: 'db', labels: {}, options: { type: 'nfs', device: ':/export' } }, false, 0)
  await t.throwsAsync(save(), { message: /driver options/ })
  await t.throwsAsync(load('db', fileArchive('a')), { message: /driver options/ })
})

test.serial('a missing tar is named', async t => {
  const { at, save } = await nodeOf(t)
  const { PATH } = process.env
  process.env['PATH'] = at
  t.teardown(() => void (process.env['PATH'] = PATH))
  await t.throwsAsync(save(), { code: 'TM_ABSENT', message: /GNU tar is not installed/ })
})

test('no task starts on a volume that a service used and that has vanished, until it is imported or removed', async t => {
  const { at, load, volumes } = await nodeOf(t)
  const lose = async (): Promise<void> => {
    await volumes.store.setUses('db', { 'service/1': 1 })
    fs.rmSync(`${at}/volumes/db`, { recursive: true })
    t.throws(() => volumes.reserve(MOUNTS), { message: /data of volume "db" is missing on node1; .*volume import db/ })
    t.deepEqual(volumes.store.usesOf('db'), { 'service/1': 1 })
  }
  await lose()
  await load('db', fileArchive('table'))
  volumes.reserve(MOUNTS)()
  await volumes.store.setUses('db', { 'service/1': 1 })
  await volumes.remove('db')
  t.deepEqual(volumes.store.lostNames(), [])
  await volumes.create({ name: 'db', labels: {} }, false, 0)
  await lose()
  await volumes.remove('db')
  volumes.reserve(MOUNTS)()
})

test('a task gets no empty volume if the loss becomes known while it starts', async t => {
  const { volumes } = await nodeOf(t)
  const mounts = [{ type: 'volume', source: 'later', target: '/data' }] as const
  volumes.reserve(mounts)
  volumes.store.expect('later', { 'service/1': 1 })
  await t.throwsAsync(volumes.settleFor({ mounts, service: null }, new Map()), { message: /"later" is missing/ })
  t.deepEqual(volumes.store.lostNames(), ['later'])
})

test('creating a volume under the name of a lost one warns', async t => {
  const { volumes } = await nodeOf(t)
  volumes.store.expect('lost', { 'service/1': 1 })
  const create = async () => (await volumes.create({ name: 'lost', labels: {} }, false, 0)).warnings
  t.regex(String(await create()), /^the data of volume "lost" was missing on node1, and tasks now start without it; /)
  t.is(await create(), undefined)
})
