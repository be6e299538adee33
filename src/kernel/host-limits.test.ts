// Host-wide limits, in a directory that stands for /proc.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { raiseHostLimits, readHostUsage } from './host-limits.ts'

const GIB = 2 ** 30
const THRESHOLD = 'sys/net/ipv4/neigh/default/gc_thresh'
const INSTANCES = 'sys/fs/inotify/max_user_instances'

function makeProc(t: ExecutionContext, files: Record<string, number | string>): string {
  const proc = mkdtempSync(join(tmpdir(), 'tapmesh-proc-'))
  t.teardown(() => rmSync(proc, { recursive: true }))
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(proc, path)), { recursive: true })
    writeFileSync(join(proc, path), `${content}\n`)
  }
  return proc
}

test('low limits are raised once, higher ones stay, and missing ones are skipped', t => {
  const files = { [`${THRESHOLD}1`]: 20_000, [`${THRESHOLD}2`]: 512, [`${THRESHOLD}3`]: 1024, [INSTANCES]: 128 }
  const proc = makeProc(t, files)
  t.is(raiseHostLimits(1.9 * GIB, proc).length, 3)
  t.deepEqual(Object.keys(files).map(path => Number(readFileSync(join(proc, path), 'utf8'))),
    [20_000, 98_304, 131_072, 8192])
  t.deepEqual(raiseHostLimits(1.9 * GIB, proc), [])
})

test('the neighbor table grows with the memory', t => {
  const sizes = [0.25, 16, 1024].map(size =>
    raiseHostLimits(size * GIB, makeProc(t, { [`${THRESHOLD}3`]: 1024 }))[0]!.to
  )
  t.deepEqual(sizes, [65_536, 2 ** 20, 2 ** 21])
})

test('nothing is written outside the initial network namespace', t => {
  const proc = makeProc(t, { [INSTANCES]: 128 })
  t.deepEqual(raiseHostLimits(2 * GIB, proc), [])
  t.is(readFileSync(join(proc, INSTANCES), 'utf8'), '128\n')
})

test('usage is read for the limits that the namespace shows', t => {
  const proc = makeProc(t, {
    'net/stat/arp_cache': 'entries  allocs\n000003e8 0000d93d\n000003e8 0000e919',
    [`${THRESHOLD}3`]: 1024,
    'loadavg': '0.10 0.20 0.30 2/345 6789',
    'sys/kernel/threads-max': 15_000,
    'sys/fs/file-nr': '1216\t0\t9000',
    'sys/fs/file-max': 9000,
    'sys/fs/aio-max-nr': 65_536,
    'key-users': '    0:    10 9/9 3/1000000 48/25000000\n 1000:     2 2/2 190/200 28/20000',
    'sys/kernel/keys/root_maxkeys': 1_000_000,
    'sys/kernel/keys/maxkeys': 200,
  })
  t.deepEqual(readHostUsage(proc).map(({ max, sysctl, used }) => `${sysctl} ${used}/${max}`), [
    'net.ipv4.neigh.default.gc_thresh3 1000/1024', 'kernel.threads-max 345/15000', 'fs.file-max 1216/9000',
    'kernel.keys.root_maxkeys 3/1000000', 'kernel.keys.maxkeys 190/200',
  ])
})
