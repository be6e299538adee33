// Finds a bind source whose file system does not respond, such as an NFS mount of the host whose server is down. It
// blocks any process that touches it, so a child process does that before the daemon does.
import type { TaskMount } from '../../../cluster/services/spec/mounts.ts'
import { signalProcess } from '../../../kernel/process/processes.ts'
import { runProgram } from '../../../kernel/process/spawn.ts'

/** It prints a dot after each path. */
const TOUCH = 'for path; do test -e "$path"; printf .; done'

export function bindSourcesOf(mounts: readonly TaskMount[]): string[] {
  return mounts.flatMap(({ source, type }) => type === 'bind' && source !== undefined ? [source] : [])
}

/** A missing path counts as a response. The paths after the one that is returned have not been tried. */
export async function findHungSource(sources: readonly string[], timeoutMs: number): Promise<string | null> {
  const paths = [...new Set(sources)]
  if (paths.length === 0) return null
  const { exitCode, output } = await runProgram({ argv: ['/bin/sh', '-c', TOUCH, 'sh', ...paths], cwd: '/', env: {} },
    timeoutMs, paths.length, pid => signalProcess(pid, 'SIGKILL'))
  return exitCode === null ? paths[output.length] ?? null : null
}
