// scripts/guest run: what a command sees in the guest, what reaches the host, and that no QEMU is left.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { ROOT } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'
import { Running } from '../harness/running.ts'
import { until, within } from '../harness/wait.ts'
import { PREPARE_TIMEOUT_MS } from './guest.ts'

const GUEST = join(ROOT, 'scripts', 'guest')
const skip = lacking({})

for (const [words, message] of [
  [[], 'specify run or prepare'],
  [['run'], 'specify a target'],
  [['run', '4.19', '--', 'true'], 'unknown target "4.19"'],
  [['run', '6.1', 'true'], 'specify a command after "--"'],
  [['prepare', '6.1', '--quick'], 'unknown argument "--quick"'],
] as const) {
  t.test(`usage error: ${message}`, async t => {
    const stderr = `guest: ${message}; see scripts/guest --help\n`
    t.same(await exec([GUEST, ...words]), { code: 2, stdout: '', stderr })
  })
}

t.test('the command gets the tree, Node and variables; its output, logs and exit code return', { skip }, async t => {
  const logs = t.testdir()
  const discarded = join(ROOT, 'written-in-a-guest')
  const guest = new Running(['env', 'CI=yes', 'TAP_TIMEOUT=7', 'OTHER=1', `TEST_LOGS=${logs}`, GUEST, 'run', '6.1',
    '--',
    'sh', '-c', `touch "$0"; echo kept >"$TEST_LOGS/log"; echo "$PWD $CI $TAP_TIMEOUT \${OTHER-unset}"
      node --version; ls /sys/class/net; head -c 300000 /dev/zero | tr '\\0' x >&2; exit 42`, discarded])
  t.teardown(() => guest.stop())
  t.equal(await within('the command exits', guest.ended, PREPARE_TIMEOUT_MS), 42)
  t.equal(guest.stdout, `${ROOT} yes 7 unset\n${process.version}\nlo\n`)
  t.equal(guest.stderr.replace(/^guest: (building|waiting|using) .*\n/gm, ''), 'x'.repeat(300_000))
  t.equal(readFileSync(join(logs, 'log'), 'utf8'), 'kept\n')
  t.notOk(existsSync(discarded))
})

t.test('QEMU ends when scripts/guest is killed', { skip }, async t => {
  const guest = new Running([GUEST, 'run', '6.1', '--', 'sleep', 'infinity'])
  t.teardown(() => guest.stop())
  const qemu = await until('QEMU runs',
    async () => (await exec(['pgrep', '--parent', String(guest.pid), 'qemu'])).stdout.trim() || null,
    PREPARE_TIMEOUT_MS)
  await guest.stop('SIGKILL')
  await t.resolves(
    until('QEMU has ended', async () => /^Z?$/.test((await exec(['ps', '-o', 'state=', qemu])).stdout.trim())),
  )
})
