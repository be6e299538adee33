// Detects a command that daemonizes: its process exits at once, and its children keep running. A task ends with its
// process, which kills the others, so the user gets advice on keeping the command in the foreground.
import type { Clock } from '../../../base/clock.ts'
import { until } from '../../../base/until.ts'
import { programsIn } from '../../../kernel/process/cgroup.ts'
import type { TaskRecord } from '../../store/state.ts'

/** A command that runs for longer has done some work, and may leave a helper process behind. */
const AT_ONCE_MS = 10_000
/** Processes that exit together with the command are gone by then. */
const SETTLED_MS = 200
const LOOK_MS = 20
const COMMAND_LENGTH_MAX = 200

type Ended = Pick<TaskRecord, 'command' | 'exitCode' | 'finishedAt' | 'runtime' | 'startedAt' | 'state'>

/**
 * Explains that an exited task daemonized, or returns null. Call it before the task's remaining processes are killed.
 * It waits for SETTLED_MS at most.
 * @param task as it was before its end; one that was being stopped has not daemonized
 * @param cgroup the path of its cgroup; null if it has none, and then nothing is known
 */
export async function backgroundReason(task: Ended, cgroup: string | null, clock: Clock): Promise<string | null> {
  const { command, exitCode, finishedAt, runtime, startedAt, state } = task
  const livedMs = Date.parse(finishedAt ?? '') - Date.parse(startedAt ?? '')
  if (exitCode !== 0 || state !== 'running' || !(livedMs < AT_ONCE_MS)) return null
  // The kernel kills all processes of a container with its first one, so none is left to detect.
  if (runtime === 'crun') return command.length === 1 ? backgroundText(command, []) : null
  if (cgroup === null) return null
  await until(clock, () => programsIn(cgroup).length === 0, { pollMs: LOOK_MS, timeoutMs: SETTLED_MS })
  const left = programsIn(cgroup)
  return left.length === 0 ? null : backgroundText(command, left)
}

/** How to keep a program in the foreground: the arguments to add, and those to remove. */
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
 * @param left the names of the remaining processes, which the kernel cuts to 15 characters
 * @returns "nginx daemonized; run it in the foreground with: nginx -g 'daemon off;'", or null if nothing daemonized
 */
export function backgroundText(command: readonly string[], left: readonly string[]): string | null {
  const typed = command[0]?.split('/').at(-1) ?? ''
  const known = [typed, ...left].find(name => Object.hasOwn(WAYS, name))
  if (known === undefined) {
    return left.length === 0 ? null : 'the process daemonized; run it in the foreground'
  }
  const { program = known, add = [], drop = [] } = WAYS[known]!
  // The options of a shell, or of another launcher, do not belong to the program.
  const isTyped = typed === known && program.split('/').at(-1) === known
  const own = isTyped ? drop.reduce(without, command) : [program]
  const whole = shellText([...own, ...add])
  const way = whole.length <= COMMAND_LENGTH_MAX ? whole : shellText([program, ...add])
  return `${known} daemonized; run it in the foreground with: ${way}`
}

/** Removes the consecutive words `gone`. */
function without(words: readonly string[], gone: readonly string[]): readonly string[] {
  const at = words.findIndex((_, n) => gone.every((word, m) => words[n + m] === word))
  return at < 0 ? words : words.toSpliced(at, gone.length)
}

/** Quotes the words for a shell. */
function shellText(words: readonly string[]): string {
  return words.map(word => /^[\w./:=@%+,-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`)
    .join(' ')
}
