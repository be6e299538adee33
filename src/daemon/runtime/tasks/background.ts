// A command that puts itself into the background: its process ends at once, and what it has begun lives
// on. A task ends with its process, and all the rest with it, so people are told how the command stays.
import { type Clock, sleep } from '../../../base/clock.ts'
import { programsIn } from '../../../kernel/process/cgroup.ts'
import type { TaskRecord } from '../../store/state.ts'

/** Who ends later has done some work, and may leave a helper behind. */
const AT_ONCE_MS = 10_000
/** What ends by itself together with the command is gone by then. */
const SETTLED_MS = 200
const LOOK_MS = 20
const COMMAND_LENGTH_MAX = 200

type Ended = Pick<TaskRecord, 'command' | 'exitCode' | 'finishedAt' | 'runtime' | 'startedAt' | 'state'>

/**
 * Why a task that has ended was of no use, or null. It is to be asked before the rest of the task is
 * killed, and waits for SETTLED_MS at most.
 * @param state  of the task before its end: one that was stopped has not gone anywhere
 * @param cgroup path of its control group; null: it has none, and nothing is known
 */
export async function backgroundReason(task: Ended, cgroup: string | null, clock: Clock): Promise<string | null> {
  const { command, exitCode, finishedAt, runtime, startedAt, state } = task
  const livedMs = Date.parse(finishedAt ?? '') - Date.parse(startedAt ?? '')
  if (exitCode !== 0 || state !== 'running' || !(livedMs < AT_ONCE_MS)) return null
  // The kernel ends all of a container with its first process: nobody is left to be seen.
  if (runtime === 'crun') return command.length === 1 ? backgroundText(command, []) : null
  const untilMs = clock.nowMs() + SETTLED_MS
  for (;;) {
    const left = cgroup === null ? [] : programsIn(cgroup)
    if (left.length === 0) return null
    if (clock.nowMs() > untilMs) return backgroundText(command, left)
    await sleep(clock, LOOK_MS)
  }
}

/** How a program is kept in the foreground: what is said besides, and what is left out. */
type Way = Readonly<{ program?: string; add?: readonly string[]; drop?: readonly (readonly string[])[] }>

const APACHE: Way = { program: 'apache2ctl', add: ['-D', 'FOREGROUND'], drop: [['-k', 'start'], ['start']] }
const WAYS: Readonly<Record<string, Way>> = {
  apache2: APACHE, apache2ctl: APACHE, apachectl: APACHE,
  cron: { add: ['-f'] },
  dnsmasq: { add: ['-k'] },
  haproxy: { add: ['-db'], drop: [['-D']] },
  httpd: { add: ['-D', 'FOREGROUND'], drop: [['-k', 'start']] },
  keepalived: { add: ['-n'] },
  lighttpd: { add: ['-D'] },
  mariadbd: { drop: [['--daemonize']] },
  memcached: { drop: [['-d']] },
  mongod: { drop: [['--fork']] },
  mysqld: { drop: [['--daemonize'], ['-D']] },
  mysqld_safe: { program: 'mysqld' },
  named: { add: ['-f'] },
  nginx: { add: ['-g', 'daemon off;'] },
  'php-fpm': { add: ['-F'], drop: [['-D'], ['--daemonize']] },
  'redis-server': { add: ['--daemonize', 'no'], drop: [['--daemonize', 'yes']] },
  squid: { add: ['-N'] },
  sshd: { program: '/usr/sbin/sshd', add: ['-D'] },
  supervisord: { add: ['-n'] },
}

/**
 * @param left names of the processes that live on, as the kernel has them: 15 letters
 * @returns "nginx daemonized; run it in the foreground with: nginx -g 'daemon off;'"; null: nobody has
 */
export function backgroundText(command: readonly string[], left: readonly string[]): string | null {
  const typed = command[0]?.split('/').at(-1) ?? ''
  const known = [typed, ...left].find(name => Object.hasOwn(WAYS, name))
  if (known === undefined) {
    return left.length === 0 ? null : 'the process daemonized; run it in the foreground'
  }
  const { program = known, add = [], drop = [] } = WAYS[known]!
  // Options of a shell, or of who began it, are none of the program.
  const isTyped = typed === known && program.split('/').at(-1) === known
  const own = isTyped ? drop.reduce(without, command) : [program]
  const whole = shellText([...own, ...add])
  const way = whole.length <= COMMAND_LENGTH_MAX ? whole : shellText([program, ...add])
  return `${known} daemonized; run it in the foreground with: ${way}`
}

/** Without the words of `gone`, where they follow one another. */
function without(words: readonly string[], gone: readonly string[]): readonly string[] {
  const at = words.findIndex((_, n) => gone.every((word, m) => words[n + m] === word))
  return at < 0 ? words : words.toSpliced(at, gone.length)
}

/** As it is typed. */
function shellText(words: readonly string[]): string {
  return words.map(word => /^[\w./:=@%+,-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`)
    .join(' ')
}
