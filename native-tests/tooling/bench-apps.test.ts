// The application benchmark can measure its rows on this tree. Their speed is not asserted.
import { globSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { ROOT } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'

const TIMEOUT_MS = 10 * 60_000
const TOOLS = ['nginx', 'redis-server', 'redis-cli', 'tc', 'wireguard-go']
/** One row for each server, path and condition. The benchmark needs PostgreSQL installed, and scripts/setup only unpacks it. */
const ROWS = ['ping-busy', 'link1', 'port-new', 'redis']
if (globSync('/usr/lib/postgresql/*/bin/postgres').length > 0) ROWS.push('postgres')

t.test('bench/apps --smoke measures each subject', { skip: lacking({ tools: TOOLS, links: ['vxlan'] }) }, async t => {
  const options = ['--smoke', '--json', '--seconds', '2', '--layouts', 'shared', '--rows', `${ROWS.join()},encrypted64`,
    '--subjects', 'tapmesh,swarm,kernel,wireguard-go']
  const { code, stdout, stderr } = await exec([join(ROOT, 'bench', 'apps'), ...options], TIMEOUT_MS)
  if (!t.equal(code, 0, 'no turn fails', { stderr })) return
  const { results, memory: [, worker] } = JSON.parse(stdout)
  t.same(results.filter(({ values }) => values[0] > 0).map(({ row, subject }) => `${row} ${subject}`), [
    ...ROWS.flatMap(row => [`${row} tapmesh`, `${row} swarm`, `${row} kernel`]),
    'encrypted64 tapmesh',
    'encrypted64 wireguard-go',
  ])
  t.ok(worker.privateBytes > 0 && worker.fileBytes > 0)
  t.ok(worker.programs.split(', ').length > 1, 'memory covers more than the daemon')
  t.notMatch(worker.programs, /nginx|redis|postgres/, 'but not the servers')
})
