// tapmesh doctor: the verdict first, then the fixes, and an exit code for scripts.
import { mkdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import type { Finding } from '../../client.ts'
import { cli, emptyLab, stubLab } from '../cli.test-kit.ts'

/** A server with two checks, of which the first has `findings`. */
async function diagnosing(t: ExecutionContext) {
  const findings: Finding[] = []
  return { findings, ...await stubLab(t, { doctor: () => ({ nodes: ['node1'], notes: [], checks: [
    { name: 'firewall', about: 'nothing is dropped', notTested: [], findings },
    { name: 'clock', about: 'clocks agree', notTested: [{ node: 'node1', reason: 'it is alone' }], findings: [] },
  ] }) }) }
}

test('nothing is wrong: one line, exit code 0', async t => {
  const { run } = await diagnosing(t)
  t.deepEqual(await run('doctor'), { code: 0, stderr: '', stdout: '2 checks found no problems\n' })
})

test('a finding is shown with its node and its fix, exit code 1', async t => {
  const { findings, run } = await diagnosing(t)
  findings.push({ check: 'firewall', node: 'node2', text: 'port 8080 is closed',
    mend: 'nft add rule …', severity: 'error' })
  t.deepEqual(await run('doctor'), { code: 1, stderr: '',
    stdout: '1 of 2 checks found problems: 1 error\n\nerror: node2: port 8080 is closed\n  nft add rule …\n' })
  const { stdout } = await run('doctor', '-v')
  t.regex(stdout, /\n\nfound +firewall: nothing is dropped\n- +clock: clocks agree\n +not tested on node1: it is/)
  const json = await run('doctor', '--json')
  t.is(json.code, 1)
  t.like(JSON.parse(json.stdout), { checks: [{ findings }] })
})

test('findings of an older daemon get the default severity, and a warning also exits with 1', async t => {
  const { findings, run } = await diagnosing(t)
  findings.push({ check: 'leftovers', node: 'node2', text: 'tm-old remains', mend: 'tapmesh doctor --clean' } as never)
  t.deepEqual(await run('doctor'), { code: 1, stderr: '',
    stdout: '1 of 2 checks found problems: 1 warning\n\nwarning: node2: tm-old remains\n  tapmesh doctor --clean\n' })
  t.is(JSON.parse((await run('doctor', '--json')).stdout).checks[0].findings[0].severity, 'warning')
})

test('-v shows the label of a check, and JSON keeps its ID', async t => {
  const { run } = await stubLab(t, { doctor: () => ({ nodes: ['node1'], notes: [],
    checks: [{ name: 'return-way', about: 'nothing is dropped', notTested: [], findings: [] }] }) })
  t.regex((await run('doctor', '-v')).stdout, /^ok +rp-filter: nothing is dropped$/m)
  t.like(JSON.parse((await run('doctor', '--json')).stdout), { checks: [{ name: 'return-way' }] })
})

test('a daemon that is not running is itself the finding', async t => {
  const { code, stderr, stdout } = await cli(['doctor'], { TAPMESH_SOCKET: '/tmp/no-such.sock' })
  t.deepEqual([code, stderr], [1, ''])
  t.regex(stdout,
    /^1 of 1 check found problems: 1 error\n\nerror: \S+: the daemon is not running: cannot connect to \/tmp\/no-such.sock\n {2}\S/)
})

test('--clean prints what it removed', async t => {
  const { folder, run } = await emptyLab(t)
  const orphan = join(folder, 'state', 'tasks', 'ab'.repeat(32))
  mkdirSync(orphan, { recursive: true })
  t.deepEqual(await run('doctor', '--clean'), { code: 0, stderr: '', stdout: `${orphan}\n` })
})

test('a report is a new file that only its owner can read', async t => {
  const { folder, run } = await stubLab(t, { report: ({ response }) => void response.end('archive') })
  const path = join(folder, 'report.tar.gz')
  const { code, stdout } = await run('report', '-o', path)
  t.is(code, 0)
  t.true(stdout.startsWith(`${path} (7 B) contains status, `), stdout)
  t.is(readFileSync(path, 'utf8'), 'archive')
  t.is(statSync(path).mode & 0o777, 0o600)
  t.is((await run('report', '-o', '-')).stdout, 'archive')
  t.deepEqual(await run('report', '-o', '/none/x'), { code: 1, stdout: '',
    stderr: 'tapmesh: cannot write /none/x: directory /none does not exist\n' })
})
