// The routes of `docker cp` and `docker export`.
import { constants } from 'node:fs'
import { parse } from 'node:querystring'
import { Readable } from 'node:stream'
import { UsageError } from '../../base/errors.ts'
import { TAR_END } from '../../base/tar.ts'
import type { BytePath } from '../../daemon/runtime/copy/byte-path.ts'
import type { CopyRequest } from '../../daemon/runtime/copy/copies.ts'
import type { PathStat } from '../../daemon/runtime/copy/copy-main.ts'
import type { Transfer } from '../../daemon/runtime/copy/copy-process.ts'
import { TRANSFER_IDLE_MS_MAX, withUpload } from '../http/streams.ts'
import { findContainer } from './containers.ts'
import { isSet } from './query.ts'
import type { Context, Route } from './route.ts'
import { write } from './streams.ts'

/** How long the client of a copy may stall while its container waits to be started or removed. */
export const COPY_STALL_MS_MAX = 10_000

/** The bits of Go's fs.FileMode, in which clients expect the mode. */
const GO_TYPES: Readonly<Record<number, number>> = {
  [constants.S_IFDIR]: 2 ** 31,
  [constants.S_IFLNK]: 2 ** 27,
  [constants.S_IFBLK]: 2 ** 26,
  [constants.S_IFCHR]: 2 ** 26 + 2 ** 21,
  [constants.S_IFIFO]: 2 ** 25,
  [constants.S_IFSOCK]: 2 ** 24,
}

function statHeader({ mode, ...stat }: PathStat): string {
  const setIdAndSticky = (mode & 0o6000) << 12 | (mode & 0o1000) << 11
  const goMode = (GO_TYPES[mode & constants.S_IFMT] ?? 0) + setIdAndSticky + (mode & 0o777)
  return Buffer.from(JSON.stringify({ ...stat, mode: goMode })).toString('base64')
}

/** URLSearchParams would replace bytes that are not UTF-8. */
function pathOf({ request: { url = '' } }: Context): BytePath {
  const decodeURIComponent = (text: string): BytePath =>
    text.replaceAll(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)))
  const [path = ''] = [parse(url.slice(url.indexOf('?') + 1), '&', '=', { decodeURIComponent })['path']].flat()
  if (path === '' || path.includes('\0'))
    throw new UsageError('invalid parameter "path"; specify a path in the container')
  return path
}

/** Docker's names. */
const EVENTS: Readonly<Partial<Record<CopyRequest['kind'], string>>> = {
  export: 'export',
  read: 'archive-path',
  write: 'extract-to-dir',
}

/** A copy locks its container, so `docker cp … | less` could otherwise keep a crashed one from restarting. */
async function copy({ control, log, params, request, response }: Context, job: CopyRequest,
  transfer: Transfer): Promise<void> {
  const task = findContainer(control, params['id']!)
  const { socket } = request
  let lastBytes = 0
  const timer = setInterval(() => {
    const bytes = socket.bytesRead + socket.bytesWritten
    const awaitsClient = response.writableNeedDrain || (!request.complete && !request.isPaused())
    if (awaitsClient && bytes === lastBytes && control.containers.hasUrgentWork(task)) {
      log.warn({ task: task.name }, 'canceled a stalled copy to start or remove its container')
      socket.destroy()
    }
    lastBytes = bytes
  }, COPY_STALL_MS_MAX)
  await control.copies.run(task, job, transfer).finally(() => clearInterval(timer))
  const action = EVENTS[job.kind]
  if (action !== undefined) control.events.addContainer(task, action)
}

/** The archive and the response end only after success, so the client notices an incomplete archive. */
async function send(context: Context, kind: 'stat' | 'read' | 'export', path: BytePath): Promise<void> {
  const { request, response, signal } = context
  await copy(context, { kind, path }, { signal,
    async onFound(stat, archive) {
      response.setHeader('X-Docker-Container-Path-Stat', statHeader(stat))
      if (kind === 'stat') return
      context.stream('application/x-tar')
      request.socket.setTimeout(TRANSFER_IDLE_MS_MAX)
      for await (const chunk of archive) await write(response, chunk, signal)
    } })
  if (kind !== 'stat') response.write(TAR_END)
}

function receive(context: Context): Promise<void> {
  const { query, signal } = context
  return withUpload(context,
    body =>
      copy(context, { kind: 'write', path: pathOf(context), asUser: isSet(query, 'copyUIDGID'),
        keepKinds: isSet(query, 'noOverwriteDirNonDir') }, { signal,
        input: Readable.from(body).on('error', () => {}) }))
}

const ARCHIVE = { path: '/containers/:id/archive', reads: false, slow: true } as const

export const ARCHIVE_ROUTES: readonly Route[] = [
  { ...ARCHIVE, method: 'HEAD', summary: 'Describe a file of a container',
    handle: context => send(context, 'stat', pathOf(context)) },
  { ...ARCHIVE, method: 'GET', summary: 'Copy files from a container',
    handle: context => send(context, 'read', pathOf(context)) },
  { ...ARCHIVE, method: 'PUT', rawBody: true, summary: 'Copy files into a container', handle: receive },
  { ...ARCHIVE, method: 'GET', path: '/containers/:id/export',
    summary: "Export a container's files, without its mounts", handle: context => send(context, 'export', '/') },
]
