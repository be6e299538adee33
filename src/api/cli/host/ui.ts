// tapmesh ui: serves a live web UI of the cluster.
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

const LISTEN = '127.0.0.1:4780'
const TOKEN_OCTETS = 24
/** A shorter token could be guessed. */
const TOKEN_LENGTH_MIN = 16

type Options = { listen: string; token?: boolean; tokenFile?: string; host: string[] }

export function define(command: Command): void {
  command
    .description('Serve the web UI until interrupted. It shows a service map, health, nodes, services, networks, '
      + 'policies and packet traces, in English or Chinese. On a worker it shows only that node\'s traffic. A trace '
      + 'sends one ping or opens one connection where possible. Reading logs and scaling services require a token. '
      + 'Cross-origin requests and unknown host names get status 403, and a wrong token gets 401.')
    .option('--listen <address:port>', 'address to listen on; a non-loopback address implies --token', LISTEN)
    .option('--token', 'generate an access token and print it once, in the URL')
    .option('--token-file <path>',
      `read the token (at least ${TOKEN_LENGTH_MIN} characters) from a file, or "-" for stdin`)
    .option('--host <name>', 'host name of a reverse proxy to accept (repeatable)',
      (name: string, names: string[]) => [...names, name], [])
    .action(async ({ host: proxies, listen, token: isWanted, tokenFile }: Options) => {
      const { host, port } = placeOf(listen)
      const isLocal = isLoopback(host)
      const given = tokenFile === undefined ? null : tokenOf(tokenFile)
      const made = given === null && (isWanted === true || !isLocal)
        ? randomBytes(TOKEN_OCTETS).toString('base64url') : null
      const client = clientOf(command)
      await client.status()
      const { startUi } = await import('../../ui/server.ts')
      const stop = Promise.withResolvers<unknown>()
      process.once('SIGTERM', stop.resolve).once('SIGINT', stop.resolve)
      const ui = await startUi({ client, host, port, proxies, token: given ?? made })
      const name = host === '0.0.0.0' || host === '::' ? hostname() : host.includes(':') ? `[${host}]` : host
      print(`http://${name}:${ui.port}/${made === null ? '' : `#token=${made}`}`)
      for (const line of notesOf({ isLocal, port: ui.port, hasToken: (given ?? made) !== null })) {
        process.stderr.write(`${line}\n`)
      }
      await stop.promise
      ui.close()
      // Requests to the daemon may still be pending, and their results are no longer needed.
      process.exit()
    })
  addExample(command, 'tapmesh ui', 'tapmesh ui --listen 192.168.56.11:4780 --token-file /root/ui-token')
}

function notesOf({ hasToken, isLocal, port }: { isLocal: boolean; port: number; hasToken: boolean }): string[] {
  const { SSH_CONNECTION = '' } = process.env
  const here = SSH_CONNECTION.split(' ')[2]
  return [
    ...isLocal && here !== undefined
      ? [`For remote access, run \`ssh -L ${port}:127.0.0.1:${port} ${here}\` on your machine `
        + `and open the same URL.`] : [],
    ...isLocal ? [] : ['The connection is not encrypted: use a trusted network or a TLS proxy.'],
    ...hasToken ? [] : ['The web UI is read-only. To scale services from it, run `tapmesh ui --token`.'],
    'Press Ctrl-C to stop.',
  ]
}

/** "127.0.0.1:4780", "[::1]:4780", "localhost:0", ":4780" */
function placeOf(listen: string): { host: string; port: number } {
  const [, bracketed, plain, digits] = /^(?:\[([\da-f:.]+)\]|([\w.-]*)):(\d{1,5})$/i.exec(listen) ?? []
  const port = Number(digits ?? -1)
  if (port < 0 || port > 65_535) {
    throw new UsageError(`invalid --listen "${listen}": must be an address and port, such as ${LISTEN}`)
  }
  return { host: bracketed ?? (plain === '' ? '0.0.0.0' : plain!), port }
}

function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127\.\d+\.\d+\.\d+$/.test(host)
}

function tokenOf(path: string): string {
  const token = readFileSync(path === '-' ? 0 : path, 'utf8').trim()
  if (token.length >= TOKEN_LENGTH_MIN && /^[\x21-\x7e]+$/.test(token)) return token
  throw new UsageError(`invalid token in ${path}: must be at least ${TOKEN_LENGTH_MIN} printable ASCII characters `
    + 'without spaces; run `openssl rand -hex 24` to generate one')
}
