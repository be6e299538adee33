// An npm installation of tapmesh, with its daemons on the hosts of a lab.
import { join } from 'node:path'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import type { Lab } from '../harness/lab.ts'
import type { InstalledHost } from './main-job.ts'
import { until } from '../harness/wait.ts'

export const ROOT = join(import.meta.dirname, '..', '..')
/** npm fetches 60 MB, of which nearly all is Node. */
const TIMEOUT_MS = 600_000

/** Runs a command without the NODE_OPTIONS that tap passes to every child process. */
export function plain(...command: string[]): Promise<ExecResult> {
  return exec(['env', '-u', 'NODE_OPTIONS', ...command], TIMEOUT_MS)
}

/** Starts the daemon of an installation on a lab node that has none. */
export async function startInstalled(lab: Lab, node: string, command: string):
  Promise<InstalledHost> {
  const running = lab.start(node, command, 'daemon', '--config', '/etc/tapmesh/tapmesh.yaml')
  const host = { command, out: (...words: string[]) => lab.out(node, ...words) }
  const early = running.ended.then(code => {
    throw new Error(`the daemon of ${node} ended (${code}): ${running.stdout}${running.stderr}`)
  })
  await Promise.race([early, until(`the daemon of ${node} answers`, () =>
    lab.status(node).catch(() => false))])
  return host
}
