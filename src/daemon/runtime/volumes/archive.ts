// A directory as a tar stream, through the host's GNU tar. By itself, tar ends an archive properly even after an error,
// and accepts one that stops between two members, so both directions check the end-of-archive marker.
import type { Socket } from 'node:net'
import type { Readable } from 'node:stream'
import { AbsentError, TapmeshError } from '../../../base/errors.ts'
import { printableLine } from '../../../base/text.ts'
import { signalProcess } from '../../../kernel/process/processes.ts'
import { spawnPiped } from '../../../kernel/process/spawn-piped.ts'

/** The default of tar. With more padding, a tar at the other end of a pipe exits before the archive is written. */
const RECORD_BYTES = 10_240
/** The marker is two blocks of zeros, and padding fills its last record. */
const TRAILER_BYTES_MAX = 1024 + RECORD_BYTES
const OUTPUT_LENGTH_MAX = 1000
/** tar archives a longer name, but extracts each with one system call. With the leading "./", without the NUL. */
const PATH_BYTES_MAX = 4095
const EXIT_FILES_CHANGED = 1
const EXIT_NO_TAR = 127

const REQUIRE_TAR = `case $(tar --version 2>&1) in *'GNU tar'*) ;; *) exit ${EXIT_NO_TAR} ;; esac`
/**
 * ACLs travel as extended attributes, because --acls stores user names. SELinux labels belong to the host, and
 * Linux cannot store the attributes that the tar of macOS adds.
 */
const COMMON_OPTIONS = ['--file=-', `--record-size=${RECORD_BYTES}`, '--numeric-owner', '--xattrs',
  '--xattrs-include=*', '--xattrs-exclude=security.selinux', '--xattrs-exclude=com.apple.*']
/** An import would refuse the archive, perhaps when it is the only copy. */
const PACK = `refusal=$(find . \\( -type b -o -type c \\) -printf '%p: a volume cannot export device files' -quit \\
  -o -path '${'?'.repeat(PATH_BYTES_MAX + 1)}*' \\
  -printf '%.200p...: the path has more than ${PATH_BYTES_MAX} bytes; move it up in the tree' -quit 2>/dev/null) || :
if [ -n "$refusal" ]; then printf '%s' "$refusal" | tr '\\n' '?' >&2; exit 2; fi
exec tar --create --format=posix --sparse --warning=no-file-ignored "$@" .`
const ALLOW_CHANGES = ['--warning=no-file-changed', '--warning=no-file-removed', '--warning=no-file-shrank']
/** In an empty directory, tar follows no link out of it, and reports absolute names and "..". */
const UNPACK = `tar --extract --same-owner --same-permissions --ignore-zeros --block-number \\
  --warning=no-timestamp --warning=no-unknown-keyword "$@"
find . \\( -type b -o -type c \\) -printf '%p: a volume cannot import device files\\n' -quit >&2
sync -f .`
/** The last lines that --block-number prints for a complete archive. */
const END_REPORT = /block (\d+): \*\* Block of NULs \*\*\n.* Block of NULs \*\*\nblock (\d+): \*\* End of File \*\*\n$/

/** tar failed, or the archive is incomplete. */
export class ArchiveError extends TapmeshError {
  constructor(message: string) {
    super('TM_ARCHIVE', message)
  }
}

/**
 * Yields the end of the archive only after tar has succeeded.
 * @param allowChanges files may change while they are read
 */
export async function* pack(directory: string, allowChanges: boolean, signal: AbortSignal): AsyncGenerator<Buffer> {
  const tar = startTar(PACK, allowChanges ? ALLOW_CHANGES : [], directory, signal)
  try {
    tar.input.end()
    let held = Buffer.alloc(0)
    for await (const chunk of tar.output as AsyncIterable<Buffer>) {
      held = Buffer.concat([held, chunk])
      if (held.length <= TRAILER_BYTES_MAX) continue
      yield held.subarray(0, -TRAILER_BYTES_MAX)
      held = held.subarray(-TRAILER_BYTES_MAX)
    }
    await tar.succeeded(allowChanges ? [0, EXIT_FILES_CHANGED] : [0])
    yield held
  } finally {
    await tar.stop()
  }
}

/**
 * Extracts into an empty directory. The files are on disk when it returns; after an error, nothing writes there.
 * @param hasTextAcls the archive may come from `tar --acls`; that option discards ACLs in extended attributes
 */
export async function unpack(archive: Readable, directory: string, hasTextAcls: boolean,
  signal: AbortSignal): Promise<void> {
  const tar = startTar(UNPACK, hasTextAcls ? ['--acls'] : [], directory, signal)
  try {
    archive.on('error', error => tar.output.destroy(error)).pipe(tar.input)
    let report = ''
    let hasMembers: boolean | undefined
    for await (const text of tar.output.setEncoding('latin1') as AsyncIterable<string>) {
      hasMembers ??= !text.startsWith('block 0:')
      report = (report + text).slice(-OUTPUT_LENGTH_MAX)
    }
    await tar.succeeded([0])
    if (hasMembers !== true) throw new ArchiveError('the archive is empty')
    const [, zeros, end] = END_REPORT.exec(report) ?? []
    if (Number(zeros) + 2 !== Number(end)) throw new ArchiveError('the archive is truncated')
  } finally {
    archive.unpipe(tar.input)
    await tar.stop()
  }
}

type Tar = Readonly<{
  input: Socket
  output: Socket
  /** Waits for its end. Any warning is a failure, because tar only warns when it drops an attribute. */
  succeeded(exitCodes: readonly number[]): Promise<void>
  stop(): Promise<void>
}>

function startTar(script: string, options: readonly string[], cwd: string, signal: AbortSignal): Tar {
  signal.throwIfAborted()
  const { close, errors, input, output, ...child } = spawnPiped({
    argv: ['/bin/sh', '-ec', `${REQUIRE_TAR}\n${script}`, 'sh', ...COMMON_OPTIONS, ...options],
    cwd,
    env: { PATH: process.env['PATH'] ?? '', LC_ALL: 'C' },
  })

  let isRunning = true
  // The child does not keep this process alive, so a command would exit with code 0 while it waits.
  const keepAlive = setInterval(() => {}, 60_000)
  const ended = child.ended.finally(() => {
    isRunning = false
    clearInterval(keepAlive)
  })
  const kill = (): void => {
    if (isRunning) signalProcess(-child.pid, 'SIGKILL')
  }
  signal.addEventListener('abort', kill)
  let message = ''
  errors.setEncoding('utf8').on('error', kill).on('data', (text: string) => {
    message = (message + text).slice(0, OUTPUT_LENGTH_MAX)
    if (message.includes('\n')) kill() // it would continue to the end of the archive
  })
  const reported = new Promise(resolve => errors.once('close', resolve))
  return {
    input,
    output,
    async succeeded(exitCodes) {
      await reported
      const exitCode = await ended
      signal.throwIfAborted()
      if (message !== '') throw new ArchiveError(explain(message.split('\n')[0]!))
      if (exitCode === EXIT_NO_TAR)
        throw new AbsentError('GNU tar is not installed on this node; run `apt install tar`')
      if (exitCode === null || !exitCodes.includes(exitCode)) throw new ArchiveError(`tar exited with code ${exitCode}`)
    },
    async stop() {
      signal.removeEventListener('abort', kill)
      kill()
      close()
      await ended
    },
  }
}

function explain(message: string): string {
  if (/^tar: (Unexpected EOF|Unaligned block)/.test(message)) return 'the archive is truncated'
  if (message.startsWith('tar: Archive is compressed')) return 'the archive is compressed; decompress it in the pipe'
  if (message.startsWith('tar: Removing leading')) return 'the archive has a name that is absolute or contains ".."'
  if (/: Wrote only \d+ of/.test(message)) return `${printableLine(message)}; the disk may be full`
  const [, attribute] = /Cannot set '(.*)' extended attribute/.exec(message) ?? []
  if (attribute !== undefined && message.endsWith('not supported')) {
    return `this file system cannot store the extended attribute "${printableLine(attribute)}"; extract the archive `
      + 'elsewhere, and create it again without --xattrs'
  }
  return printableLine(message)
}
