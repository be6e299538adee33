// The process that copies files from or to one container. It confines itself to the container's files before it uses
// any path of the client. The job is on descriptor 5, the archive on stdin or stdout, and each report a line on stderr.
import { lstatSync, readFileSync, readlinkSync, readSync, realpathSync, statSync, writeFileSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { messageOf, NotFoundError, UsageError } from '../../../base/errors.ts'
import { confineTo, type FileView } from '../../../kernel/namespace/confine.ts'
import { nodeErrorCode } from '../../../kernel/node-error.ts'
import { type BytePath, bytePath, bytesOf, shown } from './byte-path.ts'
import { extract, type ExtractOptions } from './extract.ts'
import { pack } from './pack.ts'

export type Operation = Readonly<{ kind: 'stat' | 'read' | 'write' | 'export'; path: BytePath }> & ExtractOptions
export type CopyJob = Readonly<{ view: FileView; operation: Operation }>
/** `mode` is that of stat(2). `linkTarget` is absolute, and '' for anything but a symbolic link. */
export type PathStat = Readonly<{ name: string; size: number; mode: number; mtime: string; linkTarget: string }>
export type Failure = Readonly<{ kind: 'missing' | 'refused' | 'failed'; message: string }>
/** First the path's status, then the end. A failure replaces either. */
export type Report = Readonly<{ stat?: PathStat; failure?: Failure }>

const [STDIN, STDOUT, STDERR, JOB] = [0, 1, 2, 5]
const CHUNK_BYTES = 65_536
const REFUSALS: Readonly<Record<string, string>> = {
  EROFS: 'the destination is marked read-only, or is a tmpfs; copy to a writable volume',
  EBUSY: 'the destination is a mount point; change its source, or write to it with `docker exec`',
  ENOTEMPTY: 'a file would replace a directory that is not empty; remove the directory first',
  ENOTDIR: 'a part of the path is not a directory',
  ELOOP: 'too many levels of symbolic links',
  ENAMETOOLONG: 'a file name is too long',
}

void main()

async function main(): Promise<void> {
  try {
    const job = JSON.parse(readFileSync(`/proc/self/fd/${JOB}`, 'utf8')) as CopyJob
    process.umask(0o022)
    confineTo(job.view)
    await run(job)
    report({})
  } catch (error) {
    report({ failure: failureOf(error) })
  } finally {
    // A normal exit would save the compile cache, inside the container.
    process.kill(process.pid, 'SIGKILL')
  }
}

async function run({ operation, view }: CopyJob): Promise<void> {
  const path = `/${operation.path}`
  const hidden = view.mounts.findLast(({ target }) => `${withoutLinks(path)}/`.startsWith(`${bytePath(target)}/`))
  // The docker CLI shows the error of a copy, but not that of its preceding stat.
  if (hidden?.source === null && operation.kind !== 'stat') {
    throw new UsageError(`${hidden.target} exists only in memory; run tar or cat with \`docker exec\` instead`)
  }
  const stat = statOf(path)
  report({ stat })
  if (operation.kind === 'write') {
    if (!statSync(bytesOf(path)).isDirectory()) throw new UsageError('extraction point is not a directory')
    await extract(readInput(), realPath(path), operation)
  } else if (operation.kind !== 'stat') {
    // Docker names the entries of the root directory "/bin", and its clients depend on that.
    const name = operation.kind === 'export' ? '' : nameOf(path)
    for (const chunk of pack(path, name)) writeFileSync(STDOUT, chunk)
  }
}

/** As in cp(1), a path that ends with "/" or "/." is a directory, and the latter stands for its contents. */
function nameOf(path: BytePath): BytePath {
  return basename(path) === '.' ? '.' : basename(resolve(path)) || '/'
}

function statOf(path: BytePath): PathStat {
  const stats = lstatSync(bytesOf(path), { throwIfNoEntry: false })
  if (stats === undefined) throw new NotFoundError(shown(path))
  const directory = withoutLinks(dirname(path))
  return {
    name: shown(nameOf(path)),
    size: stats.size,
    mode: stats.mode,
    mtime: stats.mtime.toISOString(),
    linkTarget: stats.isSymbolicLink() ? shown(withoutLinks(resolve(directory, readlinkSync(bytesOf(path), 'latin1'))))
      : '',
  }
}

function realPath(path: BytePath): BytePath {
  return realpathSync.native(bytesOf(path), 'latin1')
}

/** Resolves the part of an absolute path that exists. */
function withoutLinks(path: BytePath): BytePath {
  try {
    return realPath(path)
  } catch {
    return resolve(withoutLinks(dirname(path)), basename(path))
  }
}

function* readInput(): Generator<Buffer> {
  for (;;) {
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
    const readBytes = readSync(STDIN, chunk)
    if (readBytes === 0) return
    yield chunk.subarray(0, readBytes)
  }
}

function failureOf(error: unknown): Failure {
  const refusal = error instanceof UsageError ? error.message : REFUSALS[nodeErrorCode(error) ?? '']
  if (refusal !== undefined) return { kind: 'refused', message: refusal }
  if (nodeErrorCode(error) === 'ENOSPC') {
    return { kind: 'failed', message: 'no space left on device; free up space on the node, and copy the files again' }
  }
  return { kind: error instanceof NotFoundError ? 'missing' : 'failed', message: messageOf(error) }
}

function report(line: Report): void {
  writeFileSync(STDERR, `${JSON.stringify(line)}\n`)
}
