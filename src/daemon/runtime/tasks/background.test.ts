// The messages for commands that daemonize.
import { spawn } from 'node:child_process'
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { systemClock } from '../../../base/clock.ts'
import { stopTime } from '../../../base/virtual-time.test-kit.ts'
import { backgroundReason, backgroundText } from './background.ts'

const rows: [command: string[], left: string[], way: string | null][] = [
  [['nginx'], ['nginx', 'nginx'], "nginx daemonized; run it in the foreground with: nginx -g 'daemon off;'"],
  [['/usr/sbin/nginx', '-c', '/a b'], ['nginx'], "/usr/sbin/nginx -c '/a b' -g 'daemon off;'"],
  [['service', 'nginx', 'start'], ['nginx'], "run it in the foreground with: nginx -g 'daemon off;'"],
  [['redis-server', '--appendonly', 'yes', '--daemonize', 'yes'], ['redis-server'],
    'run it in the foreground with: redis-server --appendonly yes --daemonize no'],
  [['apache2ctl', 'start'], ['apache2'], 'run it in the foreground with: apache2ctl -D FOREGROUND'],
  [['sh', '-c', 'apache2ctl start'], ['apache2'], 'run it in the foreground with: apache2ctl -D FOREGROUND'],
  [['mysqld_safe', '--user=mysql'], ['mysqld_safe', 'mysqld'], 'run it in the foreground with: mysqld'],
  [['/usr/sbin/sshd'], ['sshd'], 'run it in the foreground with: /usr/sbin/sshd -D'],
  [['haproxy', '-D', '-f', '/etc/a.cfg'], ['haproxy'], 'run it in the foreground with: haproxy -f /etc/a.cfg -db'],
  [['nginx', '-c', 'x'.repeat(300)], ['nginx'], "run it in the foreground with: nginx -g 'daemon off;'"],
  [['constructor'], ['x'], 'the process daemonized; run it in the foreground'],
  [['own-daemon'], ['own-daemon'], 'the process daemonized; run it in the foreground'],
  [['nginx'], [], "run it in the foreground with: nginx -g 'daemon off;'"],
  [['true'], [], null],
]
for (const [command, left, way] of rows) {
  test(`background: ${command.join(' ').slice(0, 60)}, left: ${left.join(' ')}`, t => {
    const text = backgroundText(command, left)
    if (way === null) t.is(text, null)
    else t.true(text?.endsWith(way), String(text))
  })
}

const AT = '2026-01-02T03:04:00.000Z'
const task = { command: ['sh', '-c', 'start'], exitCode: 0, state: 'running', runtime: 'process',
  startedAt: AT, finishedAt: '2026-01-02T03:04:02.000Z' } as const

test.serial('a process that stays in the cgroup is detected, and one that exits with the command is not', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-background-'))
  copyFileSync('/bin/sleep', join(folder, 'nginx'))
  const child = spawn(join(folder, 'nginx'), ['60'])
  t.teardown(() => {
    child.kill()
    rmSync(folder, { recursive: true })
  })
  await new Promise(resolve => child.once('spawn', resolve))
  t.is(readFileSync(`/proc/${child.pid}/comm`, 'utf8'), 'nginx\n')
  writeFileSync(join(folder, 'cgroup.procs'), `${child.pid}\n`)
  t.regex(await backgroundReason(task, folder, systemClock) ?? '', /^nginx daemonized/)
  for (const [what, change] of Object.entries({
    'it failed': { exitCode: 1 }, 'it was stopped': { state: 'stopping' as const },
    'it has worked': { finishedAt: '2026-01-02T03:05:00.000Z' } })) {
    t.is(await backgroundReason({ ...task, ...change }, folder, systemClock), null, what)
  }
  const clock = stopTime(t)
  const reason = backgroundReason(task, folder, systemClock)
  await new Promise(resolve => child.once('exit', resolve).kill())
  clock.advance(50)
  t.is(await reason, null)
  t.is(await backgroundReason(task, null, systemClock), null)
})

test('a container leaves no process to detect, so a known daemon without options is reported', async t => {
  const inside = { ...task, runtime: 'crun' } as const
  t.regex(await backgroundReason({ ...inside, command: ['nginx'] }, null, systemClock) ?? '', /^nginx daemonized/)
  t.is(await backgroundReason({ ...inside, command: ['nginx', '-t'] }, null, systemClock), null)
  t.is(await backgroundReason({ ...inside, command: ['true'] }, null, systemClock), null)
})
