// The workloads of bench/apps, and the services that they use.
import { FILE_BYTES, HTTP_PORT, nginx, postgres, redis, type Server, type Target } from './programs.ts'

/** `vip` and `encrypted`: a task calls the service's virtual IP. `port`: an outside client calls a published port. */
export type Access = 'vip' | 'encrypted' | 'port'
export type Service = Readonly<{ name: string; server: Server; access: Access }>
/** What a row compares. `µs` is the median round trip. */
export type Unit = '/s' | 'Gbit/s' | 'µs'

export type Row = Readonly<{
  key: string
  title: string
  service: Service
  /** The arguments of client.c */
  client(target: Target): string[]
  unit: Unit
  /** CPU-bound processes run on both hosts. */
  isBusy?: boolean
  /** The rate of the link between the hosts. Otherwise it has no limit. */
  linkGbits?: number
  /** The client also downloads from the server, without a pause and with CUBIC. */
  hasDownload?: boolean
}>

const WEB: Service = { name: 'web', server: nginx, access: 'vip' }
const PUBLISHED: Service = { name: 'published', server: nginx, access: 'port' }
const ENCRYPTED: Service = { name: 'encrypted-web', server: nginx, access: 'encrypted' }
const REDIS: Service = { name: 'redis', server: redis, access: 'vip' }
const POSTGRES: Service = { name: 'postgres', server: postgres, access: 'vip' }

function row(key: string, title: string, service: Service, client: Row['client'], more: Partial<Row> = {}): Row {
  return { key, title, service, client, unit: '/s', ...more }
}

function tcp(protocol: string, port: number, connections: number, ...more: string[]): Row['client'] {
  return ({ address }) => [protocol, address, String(port), String(connections), ...more]
}

function http(file: keyof typeof FILE_BYTES, connections: number, protocol = 'http'): Row['client'] {
  return tcp(protocol, HTTP_PORT, connections, `/${file}`, String(FILE_BYTES[file]))
}

/** The client's own node replies for a virtual IP, so this pings the server's task. */
const ping: Row['client'] = ({ backend }) => ['ping', backend]

export const ROWS: readonly Row[] = [
  row('ping', 'Ping', WEB, ping, { unit: 'µs' }),
  row('http64', 'HTTP 600 B, 64 connections', WEB, http('small', 64)),
  row('http4', 'HTTP 600 B, 4 connections', WEB, http('small', 4)),
  row('http1', 'HTTP 600 B, 1 connection', WEB, http('small', 1)),
  row('http-large', 'HTTP 100 kB, 16 connections', WEB, http('large', 16)),
  row('http-new', 'HTTP 600 B, new connections', WEB, http('small', 32, 'http-close')),
  row('port64', 'Published port: HTTP 600 B, 64 connections', PUBLISHED, http('small', 64)),
  row('port-large', 'Published port: HTTP 100 kB, 16 connections', PUBLISHED, http('large', 16)),
  row('port-new', 'Published port: HTTP 600 B, new connections', PUBLISHED, http('small', 32, 'http-close')),
  row('redis', 'Redis GET, 50 connections', REDIS, tcp('redis', 6379, 50)),
  row('postgres', 'PostgreSQL SELECT, 16 connections', POSTGRES, tcp('postgres', 5432, 16)),
  row('link1', 'Download, 1 Gbit/s link', WEB, http('download', 1), { unit: 'Gbit/s', linkGbits: 1 }),
  row('link10', 'Download, 10 Gbit/s link', WEB, http('download', 1), { unit: 'Gbit/s', linkGbits: 10 }),
  row('ping-cubic', 'Ping beside a CUBIC download, 1 Gbit/s FIFO', WEB, ping,
    { unit: 'µs', linkGbits: 1, hasDownload: true }),
  row('ping-busy', 'Busy: ping', WEB, ping, { unit: 'µs', isBusy: true }),
  row('http64-busy', 'Busy: HTTP 600 B, 64 connections', WEB, http('small', 64), { isBusy: true }),
  row('http4-busy', 'Busy: HTTP 600 B, 4 connections', WEB, http('small', 4), { isBusy: true }),
  row('encrypted64', 'Encrypted: HTTP 600 B, 64 connections', ENCRYPTED, http('small', 64)),
  row('encrypted-large', 'Encrypted: HTTP 100 kB, 16 connections', ENCRYPTED, http('large', 16)),
]
