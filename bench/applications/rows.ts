// The workloads of bench/apps, and the services that they use.
import { type Client, nginx, pgbench, postgres, redis, redisGet, type Server, wrk } from './programs.ts'

/** `vip` and `encrypted`: a task calls the service's virtual IP. `port`: an outside client calls a published port. */
export type Access = 'vip' | 'encrypted' | 'port'
export type Service = Readonly<{ name: string; server: Server; access: Access }>
export type Row = Readonly<{ key: string; title: string; service: Service; client: Client }>

const WEB: Service = { name: 'web', server: nginx, access: 'vip' }
const PUBLISHED: Service = { name: 'published', server: nginx, access: 'port' }
const ENCRYPTED: Service = { name: 'encrypted-web', server: nginx, access: 'encrypted' }
const REDIS: Service = { name: 'redis', server: redis, access: 'vip' }
const POSTGRES: Service = { name: 'postgres', server: postgres, access: 'vip' }

function row(key: string, title: string, service: Service, client: Client): Row {
  return { key, title, service, client }
}

export const ROWS: readonly Row[] = [
  row('http64', 'HTTP 600 B, 64 connections', WEB, wrk('small', 64)),
  row('http4', 'HTTP 600 B, 4 connections', WEB, wrk('small', 4)),
  row('http-large', 'HTTP 100 kB, 16 connections', WEB, wrk('large', 16)),
  row('http-new', 'HTTP 600 B, new connections', WEB, wrk('small', 32, '-H', 'Connection: close')),
  row('port64', 'HTTP 600 B, 64 connections, published port', PUBLISHED, wrk('small', 64)),
  row('port-large', 'HTTP 100 kB, 16 connections, published port', PUBLISHED, wrk('large', 16)),
  row('port-new', 'HTTP 600 B, new connections, published port', PUBLISHED,
    wrk('small', 32, '-H', 'Connection: close')),
  row('redis', 'Redis GET, 50 connections', REDIS, redisGet(50)),
  row('postgres', 'PostgreSQL SELECT, 16 connections', POSTGRES, pgbench(16)),
  row('encrypted64', 'HTTP 600 B, 64 connections, encrypted', ENCRYPTED, wrk('small', 64)),
  row('encrypted-large', 'HTTP 100 kB, 16 connections, encrypted', ENCRYPTED, wrk('large', 16)),
]
