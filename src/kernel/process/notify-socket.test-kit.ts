// A service manager for tests: a notification socket, and the messages that arrive on it.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { AF_UNIX, SOCK_DGRAM, SOCK_NONBLOCK } from '../constants.ts'
import { addressOf, bind, close, read, socket } from '../syscalls.ts'

/** @returns a function that reads one datagram from the socket at `path`, or "" if there is none */
export function listen(t: ExecutionContext, path: string): () => string {
  const fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0)
  const name = Buffer.from(`${path.replace(/^@/, '\0')}${path.startsWith('@') ? '' : '\0'}`)
  const family = Buffer.from(new Uint16Array([AF_UNIX]).buffer)
  t.is(bind(fd, Buffer.concat([family, name])), 0)
  t.teardown(() => close(fd))
  const into = new Uint8Array(new ArrayBuffer(4096))
  return () => {
    const octets = read(fd, addressOf(into), into.length)
    return octets < 0 ? '' : Buffer.from(into.subarray(0, octets)).toString()
  }
}

export function folderOf(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-notify-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  return folder
}
