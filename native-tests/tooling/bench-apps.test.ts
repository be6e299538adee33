// The application benchmark can measure its rows on this tree. Their speed is not asserted.
import { globSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { ROOT } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'

const TIMEOUT_MS = 10 * 60_000
const TOOLS = ['nginx', 'wrk', 'redis-server', 'redis-benchmark', 'wireguard-go']
/** One row for each server and path. The benchmark needs PostgreSQL installed, and scripts/setup only unpacks it. */
const ROWS = ['http-large', 'port-new', 'redis', 'encrypted64']
if (globSync('/usr/lib/postgresql/*/bin/postgres').length > 0) ROWS.push('postgres')

t.test('bench/apps --smoke measures both subjects', { skip: lacking({ tools: TOOLS, links: ['vxlan'] }) }, async t => {
  const options = ['--smoke', '--json', '--seconds', '2', '--rows', ROWS.join()]
  const { code, stdout, stderr } = await exec([join(ROOT, 'bench', 'apps'), ...options], TIMEOUT_MS)
  if (!t.equal(code, 0, 'no sample fails', { stderr })) return
  const { samples, memory: [, worker] } = JSON.parse(stdout)
  t.same(samples.map(({ row, subject }) => `${row} ${subject}`),
    ROWS.flatMap(row => [`${row} tapmesh`, `${row} kernel`]))
  t.ok(worker.megabytes > 0)
  t.ok(worker.programs.split(', ').length > 1, 'memory covers more than the daemon')
  t.notMatch(worker.programs, /nginx|redis|postgres/, 'but not the servers')
})
