// The files of both cgroup versions, in plain directories.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test, { type ExecutionContext } from 'ava'
import { readOrEmpty } from '../../base/read-file.ts'
import { makeUsageReader } from './cgroup-usage.ts'

const EXPECTED = {
  cpu: { totalNs: 3e7, userNs: 2e7, systemNs: 1e7 },
  throttling: { periods: 9, throttledPeriods: 4, throttledNs: 5000 },
  memory: { usageBytes: 900, workingSetBytes: 700, isEstimate: false },
  pids: 6,
  blockDevices: [{ major: 254, minor: 16, readBytes: 11, writtenBytes: 12 }],
}

function usageOf(t: ExecutionContext, ...groups: Record<string, string>[]) {
  return makeUsageReader(groups.map(files => {
    const group = mkdtempSync(`${tmpdir()}/usage-`)
    t.teardown(() => rmSync(group, { recursive: true }))
    for (const [name, text] of Object.entries(files)) writeFileSync(`${group}/${name}`, `${text}\n`)
    return group
  }), process.pid)(readOrEmpty)
}

test('version 2', t => {
  t.like(usageOf(t, {
    'cgroup.events': '',
    'memory.current': '900',
    'memory.stat': 'anon 500\ninactive_file 200',
    'pids.current': '6',
    'cpu.stat': 'usage_usec 30000\nuser_usec 20000\nsystem_usec 10000\nnr_periods 9\nnr_throttled 4\nthrottled_usec 5',
    'io.stat': '7:0 \n254:16 rbytes=11 wbytes=12 rios=1 wios=1 dbytes=0 dios=0',
  }), EXPECTED)
})

test('version 1', t => {
  t.like(usageOf(t,
    { 'cpu.cfs_quota_us': '50000', 'cpu.stat': 'nr_periods 9\nnr_throttled 4\nthrottled_time 5000' },
    { 'cpuacct.usage': '30000000', 'cpuacct.stat': 'user 2\nsystem 1' }, { 'pids.current': '6' },
    { 'memory.usage_in_bytes': '900', 'memory.stat': 'inactive_file 100\ntotal_inactive_file 200' },
    { 'blkio.throttle.io_service_bytes_recursive': '254:16 Read 11\n254:16 Write 12\n254:16 Total 23\nTotal 23' }),
    EXPECTED)
})

test('without cgroups, the processes are measured', t => {
  const { system, user } = process.cpuUsage()
  const { cpu, memory, pids } = usageOf(t)
  t.true(cpu.totalNs >= (user + system) * 1000 - 2e7)
  t.true(memory.isEstimate)
  t.true(Math.abs(Math.log2(memory.usageBytes / process.memoryUsage.rss())) < 1)
  t.true(pids > 1)
})
