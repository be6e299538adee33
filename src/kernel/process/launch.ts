// The last steps before a task's host program runs. Until privileges are dropped, the helpers (sh, unshare, mount,
// nsenter, setpriv) run as root, so nothing that the task's user controls may affect them.
import { posix } from 'node:path'

/** Without /usr/local and the daemon's own PATH, where a task may have mounted a volume. */
export const HELPER_PATH = '/usr/sbin:/usr/bin:/sbin:/bin'

/** The end of a command line, and the whole environment of the helpers that precede it. */
export type Launch = Readonly<{ argv: string[]; env: Readonly<Record<string, string>> }>

export type LaunchSpec = Readonly<{
  command: readonly string[]
  env: Readonly<Record<string, string>>
  workdir: string
  /** The user that `dropPrivileges` changes to. */
  uid: number
  /** Programs such as setpriv, with their arguments. Each runs the next. */
  dropPrivileges: readonly string[]
  /** As `docker exec`, exit with 126 or 127 instead of 125 if `workdir` is inaccessible or missing. */
  isExec?: boolean
}>

/**
 * Arguments: UID DIRECTORY COMMAND…. Root enters DIRECTORY only as far as the user cannot redirect it with a link,
 * and the user enters the rest. So a working directory below a private one, such as /root/app, works as in Docker.
 */
const ENTER_AS_ROOT = `cd /; set -f; IFS=/
for name in \${2#/}; do
  case $(stat -c %u:%A .) in "$1":*) break ;; *:d????-??-?) ;; *) break ;; esac
  [ ! -L "./$name" ] && cd "./$name" 2>/dev/null || break
done; shift 2; exec "$@"`

/** Arguments: DIRECTORY COMMAND…. It continues from the current directory, whose parents may be inaccessible. */
const enterScript = (
  exit: string,
): string => `case $1 in "$PWD") ;; "$PWD"/*) cd -P "./\${1#"$PWD"/}" ;; *) cd -P "$1" ;; esac 2>/dev/null ||
  { echo "tapmesh: cannot enter the working directory $1; check that it exists and the user has access" >&2; ${exit}; }
shift; exec "$@"`

/** The deepest part of the path that the user can see is a closed directory, or else the rest is missing. */
const EXIT_OF_EXEC = 'at=$1; until [ -e "$at/" ]; do at=${at%/*}; done; [ -x "$at/" ] && exit 127; exit 126'

/** With its prefix, a piece of an entry stays below the kernel's limit of 128 KiB for one variable. */
const PIECE = /.{1,32000}/gsu

export function launchOf({ command, dropPrivileges, env, isExec, uid, workdir }: LaunchSpec): Launch {
  const directory = posix.resolve('/', workdir)
  const enter = ['/bin/sh', '-c', enterScript(isExec === true ? EXIT_OF_EXEC : 'exit 125'), 'sh', directory]
  const steps = uid === 0 || directory === '/'
    ? [...enter, ...dropPrivileges]
    : ['/bin/sh', '-c', ENTER_AS_ROOT, 'sh', String(uid), directory, ...dropPrivileges, ...enter]
  const applied = withEnvironment(env, command)
  return { argv: [...steps, ...applied.argv], env: { ...applied.env, PATH: HELPER_PATH } }
}

/**
 * The entries pass the helpers as the values of TM_ENV_0, TM_ENV_1 and so on, which no program interprets. `env -S`
 * expands these itself, so no command line shows a value.
 */
function withEnvironment(env: LaunchSpec['env'], command: readonly string[]): Launch {
  const pieces: string[] = []
  const references = Object.entries(env).map(([name, value]) =>
    `${name}=${value}`.replace(PIECE, piece => `\${TM_ENV_${pieces.push(piece) - 1}}`)
  )
  // env(1) would take such a program for one more variable.
  const program = command[0]?.includes('=') === true ? ['/usr/bin/nice', '-n', '0', '--'] : []
  return {
    argv: ['/usr/bin/env', '-S', ['-i -- PWD=${PWD}', ...references].join(' '), ...program, ...command],
    env: Object.fromEntries(pieces.map((piece, n) => [`TM_ENV_${n}`, piece])),
  }
}
