// The daemon's side of copy-main.ts: starts the process, connects its streams, and turns its reports into results.
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { NotFoundError, TapmeshError, UsageError } from '../../../base/errors.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { printableLine } from '../../../base/text.ts'
import { closeDescriptor, openMemory } from '../../../kernel/descriptor.ts'
import { signalProcess } from '../../../kernel/process/processes.ts'
import { ordinarySchedule } from '../../../kernel/process/schedule.ts'
import { type PipedChild, spawnPiped } from '../../../kernel/process/spawn-piped.ts'
import { KILL_TIMEOUT_MS } from '../tasks/processes.ts'
import { hostPath, hostProgram } from '../tasks/rootfs.ts'
import { shown } from './byte-path.ts'
import type { CopyJob, Failure, PathStat, Report } from './copy-main.ts'

const MAIN = fileURLToPath(new URL('./copy-main.ts', import.meta.url))

export type Transfer = Readonly<{
  signal: AbortSignal
  /** The archive to extract. */
  input?: Readable
  /** Called when the path is found. It must read all of the archive, if there is one. */
  onFound?: (stat: PathStat, archive: AsyncIterable<Buffer>) => void | Promise<void>
}>

/** @param shim the process in whose mount namespace the container's files are mounted; null: it does not run */
export async function runCopy(name: string, shim: number | null, job: CopyJob, transfer: Transfer): Promise<void> {
  const { input, onFound, signal } = transfer
  signal.throwIfAborted()
  const child = startProcess(shim, job)
  const lines = createInterface({ input: child.errors, signal })[Symbol.asyncIterator]()
  const nextReport = async (): Promise<Report> => {
    const line: string = (await lines.next()).value ?? 'the copy process was killed'
    signal.throwIfAborted()
    const report: Report = line.startsWith('{') ? JSON.parse(line) : { failure: { kind: 'failed', message: line } }
    if (report.failure !== undefined) throw errorOf(report.failure, name, shown(job.operation.path))
    return report
  }
  signal.addEventListener('abort', child.close)
  try {
    const { stat } = await nextReport()
    input?.pipe(child.input)
    await onFound?.(stat!, child.output)
    await nextReport()
  } finally {
    signal.removeEventListener('abort', child.close)
    input?.unpipe(child.input)
    // Without its pipes, the process removes a partial file and exits.
    child.close()
    if (!await settlesWithin(child.ended, KILL_TIMEOUT_MS)) {
      signalProcess(child.pid, 'SIGKILL')
      await settlesWithin(child.ended, KILL_TIMEOUT_MS)
    }
  }
}

function startProcess(shim: number | null, job: CopyJob): PipedChild {
  const enter = shim === null ? [] : [hostProgram('nsenter'), '--target', String(shim), '--mount', '--']
  const unshare = [hostProgram('unshare'), '--mount', '--propagation', 'private', '--']
  const node = [process.execPath, '--no-warnings', '--disable-sigusr1', MAIN]
  const handed = openMemory(Buffer.from(JSON.stringify(job)))
  try {
    const argv = [...enter, ...unshare, ...ordinarySchedule(), ...node]
    return spawnPiped({ argv, cwd: '/', env: { PATH: hostPath() }, handed })
  } finally {
    closeDescriptor(handed)
  }
}

function errorOf({ kind, message }: Failure, name: string, path: string): Error {
  if (kind === 'missing') return new NotFoundError(`Could not find the file ${path} in container ${name}`, { path })
  const text = `cannot copy files at ${name}:${path}: ${printableLine(message)}`
  return kind === 'refused' ? new UsageError(text, { path }) : new TapmeshError('TM_ARCHIVE', text, { path })
}
