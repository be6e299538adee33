// The descriptors that a task with a terminal or an open stdin starts with, and the daemon's ends of them. Keeper
// processes, which do nothing else, hold copies of these ends. So the task's streams survive the daemon, and the next
// daemon takes them from the keepers.
import { chownSync, closeSync, fchmodSync, openSync, statSync } from 'node:fs'
import { closeDescriptor, copyDescriptorOf, openPipe } from '../../../kernel/descriptor.ts'
import { joinWords, makeCgroup } from '../../../kernel/process/cgroup.ts'
import { isProcess, processStart, signalProcess } from '../../../kernel/process/processes.ts'
import { spawnProgram, type Streams } from '../../../kernel/process/spawn.ts'
import { openTerminal, type WindowSize } from '../../../kernel/process/terminal.ts'
import type { KeeperRecord, TaskRecord } from '../../store/state.ts'
import { inNetns } from './host-network.ts'
import type { Home } from './processes.ts'
import { DEFAULT_PATH, HOST_ROOT, hostProgram } from './rootfs.ts'
import { resolveUser } from './user.ts'

/** The daemon's descriptors; null where the task has none. */
export type StreamEnds = {
  terminal: number | null
  input: number | null
  output: number | null
  errors: number | null
}

export type OpenedStreams = Readonly<{
  /** What the task is started with. */
  given: Streams
  ours: StreamEnds
  keepers: KeeperRecord[]
  /** Call once the task has inherited them. */
  closeGiven(): void
}>

const NONE: Readonly<StreamEnds> = { terminal: null, input: null, output: null, errors: null }

/** Clients attach to other tasks through the log, so a container without a log has streams too. */
export const hasStreams = ({ container, logDriver, stdin, tty }: TaskRecord): boolean =>
  tty || stdin !== 'none' || (container !== undefined && logDriver === 'none')

/** @throws KernelError if the kernel has no terminal, pipe or process left */
export function openStreams(task: TaskRecord, home: Home, window: WindowSize | null): OpenedStreams {
  const ours = { ...NONE }
  const given: number[] = []
  const keepers: KeeperRecord[] = []
  const closeGiven = (): void => given.splice(0).forEach(closeDescriptor)
  try {
    if (task.tty) {
      const { master, path } = openTerminal(window)
      ours.terminal = master
      if (task.user !== null && task.rootfs === null) giveTerminal(path, task.user)
      keepers.push(keep('terminal', home, master))
      return { given: { terminal: path }, ours, keepers, closeGiven }
    }
    const [input, output, errors] = [openPipe(), openPipe(), openPipe()]
    given.push(input.from, output.to, errors.to)
    given.forEach(fd => fchmodSync(fd, 0o666)) // so that any user of the task can open /dev/stdout
    Object.assign(ours, { input: input.to, output: output.from, errors: errors.from })
    if (task.stdin === 'none') {
      given.push(input.to)
      ours.input = null
    } else keepers.push(keep('input', home, input.to))
    keepers.push(keep('output', home, output.from, errors.from))
    return { given: { input: input.from, output: output.to, errors: errors.to }, ours, keepers, closeGiven }
  } catch (error) {
    closeGiven()
    closeEnds(ours)
    keepers.forEach(endKeeper)
    throw error
  }
}

export function closeEnds(ends: StreamEnds): void {
  for (const end of Object.values(ends)) if (end !== null) closeDescriptor(end)
  Object.assign(ends, NONE)
}

/**
 * Copies the descriptors that the keepers hold.
 * @throws KernelError if CAP_SYS_PTRACE is missing, or Linux is older than 5.6
 */
export function takeUpEnds(keepers: readonly KeeperRecord[]): StreamEnds {
  const ends = { ...NONE }
  try {
    for (const { holds, pid, start } of keepers) {
      if (!isProcess(pid, start)) continue
      ends[holds] = copyDescriptorOf(pid, 0)
      if (holds === 'output') ends.errors = copyDescriptorOf(pid, 1)
    }
    return ends
  } catch (error) {
    closeEnds(ends)
    throw error
  }
}

export function endKeeper({ pid, start }: KeeperRecord): void {
  if (isProcess(pid, start)) signalProcess(pid, 'SIGKILL')
}

/** Starts a keeper in the task's cgroup and network namespace, where the cleanup finds all processes of a task. */
function keep(holds: KeeperRecord['holds'], { cgroup, netns }: Home, first: number, second?: number): KeeperRecord {
  if (cgroup !== null) makeCgroup(cgroup)
  const nowhere = openSync('/dev/null', 'r+')
  try {
    const { pid } = inNetns(netns, () => spawnProgram({
      argv: [...joinWords([cgroup]), hostProgram('sleep'), 'infinity'], cwd: '/', env: { PATH: DEFAULT_PATH },
      input: first, output: second ?? nowhere, errors: nowhere,
    }))
    return { holds, pid, start: processStart(pid) ?? '' }
  } finally {
    closeSync(nowhere)
  }
}

/** Sets the terminal's owner, because programs also open it by name. */
function giveTerminal(path: string, user: string): void {
  chownSync(path, resolveUser(user, HOST_ROOT).uid, statSync(path).gid)
}
