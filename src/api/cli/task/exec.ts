// tapmesh exec: a command beside a task, in its network, host name and mounts.
import { closeSync, existsSync } from 'node:fs'
import { posix } from 'node:path'
import type { Command } from 'commander'
import { AbsentError, ConflictError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { quotingHint } from '../../../cluster/services/spec/program-hint.ts'
import { inheritedDescriptors } from '../../../kernel/process/inherited.ts'
import type { Client, ExecPlaceView, TaskView } from '../../client.ts'
import { phaseIn } from '../../values/task-status.ts'
import { clientOf } from '../connect.ts'
import { environmentIn } from '../../values/env-file.ts'
import { complain, ExitError } from '../failure.ts'
import { environmentOf } from '../../values/words.ts'
import { DETACH_KEYS, parseDetachKeys } from '../../values/detach-keys.ts'
import { addExample, collect } from '../words.ts'
import { runInBackground, runInherited } from './exec-run.ts'
import { ExecLog, EXIT_NOT_FOUND } from '../../../daemon/runtime/tasks/exec-log.ts'
import { earlierPlaceOf, execWords, netnsPathOf } from '../../../daemon/runtime/tasks/exec-words.ts'
import { checkOwnTerminal, ownWindow } from './own-terminal.ts'

/** What a terminal is, where nothing says which. */
const TERMINAL = 'xterm'

type Options = {
  detach?: boolean
  detachKeys?: string
  env?: string[]
  envFile?: string[]
  interactive?: boolean
  privileged?: boolean
  tty?: boolean
  user?: string
  workdir?: string
}

export function define(command: Command): void {
  command
    .description("Run a command in the network, UTS and mount namespaces of a task, with the task's user, working "
      + "directory and environment. A program missing from the task's PATH is looked up in yours. Exits with the "
      + "command's exit code, 126 if it cannot be executed, or 127 if it is not found. Requires root.")
    .argument('<name>', 'task name or ID')
    .argument('<command...>', 'program and its arguments')
    .option('-i, --interactive', 'with -t, attach stdin; without -t, stdin is always attached')
    .option('-t, --tty', 'allocate a pseudo-TTY')
    .option('--detach-keys <keys>', `key sequence for detaching; later output is discarded (default: ${DETACH_KEYS})`)
    .option('-d, --detach', 'run the command in the background and discard its output')
    .option('-e, --env <key=value>', 'set an environment variable; KEY alone takes the value from the current '
      + 'environment (repeatable)', collect)
    .option('--env-file <file>', 'read environment variables from a file, one per line; --env overrides them', collect)
    .option('-w, --workdir <directory>', "working directory inside the task (default: the task's)")
    .option('-u, --user <name[:group]>', "user and group, by name or ID (default: the task's)")
    .option('--privileged', 'ignore the --cap-drop of a host process; an error with an image or --rootfs')
    .passThroughOptions()
    .action(async (name: string, words: string[], options: Options) => {
      const argv = words[0] === '--' ? words.slice(1) : words
      if (argv.length === 0) throw new UsageError("missing required argument 'command'")
      const detachKeys = parseDetachKeys(options.detachKeys ?? DETACH_KEYS)
      if (process.geteuid?.() !== 0) {
        throw new AbsentError("exec requires root to enter the task's namespaces")
      }
      const isInteractive = options.interactive === true
      const isTerminal = options.tty === true && options.detach !== true
      if (isTerminal && isInteractive) checkOwnTerminal()
      const client = clientOf(command)
      const task = await client.task(name)
      if (phaseIn(task) === 'starting') {
        throw new ConflictError(`task "${task.name}" is still starting; try again when it is running`, { name })
      }
      if (phaseIn(task) === 'paused') {
        throw new ConflictError(`task "${task.name}" is paused; run \`docker unpause\` first`, { name })
      }
      if (task.pid === null && task.hostNetwork === true) {
        throw new ConflictError(`task "${task.name}" is not running`, { name })
      }
      if (task.pid === null && !existsSync(netnsPathOf(task))) {
        throw new ConflictError(`task "${task.name}" has exited and its network namespace no longer exists`, { name })
      }
      const isInside = task.pid !== null && task.runtime === 'crun'
      if (isInside && options.privileged === true) {
        throw new ConflictError(`--privileged is not supported for task "${task.name}", which runs in a container; `
          + 'omit the option', { name })
      }
      const place = await placeOf(client, task, options.user)
      const { workdir = place.workdir } = options
      const capabilities = options.privileged === true ? undefined : place.capabilities
      const env = [...isTerminal ? [`TERM=${process.env['TERM'] ?? TERMINAL}`] : [],
        ...(options.envFile ?? []).flatMap(environmentIn), ...environmentOf(options.env ?? [])]
      if (!isInside) refuseQuotedCommand(task, argv[0]!, workdir, [...place.env, ...env])
      const crunLog = isInside && options.detach !== true ? ExecLog.open() : null
      const hasTerminal = isTerminal || options.detach !== true && process.stdin.isTTY
      const exit = (code: number): ExitError => {
        const outcome = crunLog?.outcome(code)
        if (outcome !== undefined && hasTerminal) process.stdout.write(outcome.unshown)
        return new ExitError(outcome?.exitCode ?? code)
      }
      const run = execWords(task, argv, {
        place: { ...place, workdir, capabilities }, window: isTerminal ? await ownWindow() : null,
        isTerminal: hasTerminal, env, logPath: crunLog?.path,
      }, process.env['PATH'] ?? '')
      for (const fd of inheritedDescriptors()) closeSync(fd)
      if (options.detach === true) return runInBackground(run)
      if (!isTerminal) throw exit(await runInherited(run))
      const { runAtTerminal } = await import('./exec-terminal.ts')
      throw exit(await runAtTerminal(run, { isInside, isInteractive, detachKeys,
        uid: isInside ? 0 : place.user.uid }) ?? 0)
    })
  addExample(command, 'tapmesh exec web -- ip address', 'tapmesh exec -it web sh')
}

/** For a missing program with a space in its name, env(1) would print advice on shebang lines. */
function refuseQuotedCommand({ pid }: TaskView, program: string, workdir: string, env: readonly string[]): void {
  const hint = quotingHint(program)
  if (hint === '') return
  const taskPath = env.findLast(entry => entry.startsWith('PATH='))?.slice('PATH='.length) ?? ''
  const directories = program.includes('/') ? [''] : `${taskPath}:${process.env['PATH'] ?? ''}`.split(':')
  const root = pid === null ? '' : `/proc/${pid}/root`
  if (directories.some(directory => existsSync(root + posix.resolve('/', workdir, directory, program)))) return
  complain(`cannot run "${program}": executable file not found${hint}`)
  throw new ExitError(EXIT_NOT_FOUND)
}

async function placeOf(client: Client, task: TaskView, user: string | undefined): Promise<ExecPlaceView> {
  try {
    return await client.execPlace(task.id, user)
  } catch (error) {
    // The task was there a moment ago: it is the route that the daemon does not have.
    if (!(error instanceof NotFoundError)) throw error
    if (user === undefined) return earlierPlaceOf(task)
    throw new ConflictError('the running daemon is too old to support --user; restart it')
  }
}
