// The servers and their load generators. Every subject runs the same commands.
import { randomBytes } from 'node:crypto'
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { AbsentError } from '../../src/base/errors.ts'
import { fileIn, type Host, type Netns } from '../common/hosts.ts'
import { firstMatch } from '../common/machine.ts'
import type { Subject } from '../tunnel/subjects.ts'
import { type Load, parsePgbench, parseRedis, parseWrk } from './parsers.ts'

/** Where a client runs, and the address that it connects to. */
export type Target = Readonly<{ host: Host; netns: Netns; address: string }>

export type Server = Pick<Subject, 'name' | 'needs' | 'version'> & Readonly<{
  /** Writes the server's files to an empty directory, and returns its command. */
  install(host: Host, directory: string): Promise<string[]>
  /** Stores the data that the clients read, if any. Rejects until the server is reachable. */
  prepare(target: Target): Promise<unknown>
}>

/**
 * Generates load. The result is a function, so that parsing is not part of the measured CPU time.
 * @param expectedPerSecond sizes the run of a program that has no time limit
 */
export type Client = (target: Target, seconds: number, expectedPerSecond: number) => Promise<() => Load>

export const HTTP_PORT = 8080
const FILE_BYTES = { small: 600, large: 100_000 } as const
const CLIENT_MARGIN_MS = 60_000
const NOBODY = 65_534
const UNPRIVILEGED = ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups']

function run({ host, netns }: Target, argv: readonly string[], seconds = 0): Promise<string> {
  return host.run(argv, netns, seconds * 1000 + CLIENT_MARGIN_MS)
}

export const nginx: Server = {
  name: 'nginx',
  needs: { nginx: 'nginx-light', wrk: 'wrk', curl: 'curl' },
  version: () => firstMatch(['nginx', '-v'], /nginx\/(\S+)/),
  async install(host, directory) {
    for (const [name, bytes] of Object.entries(FILE_BYTES)) {
      writeFileSync(fileIn(host, `${directory}/${name}`), randomBytes(bytes))
    }
    writeFileSync(fileIn(host, `${directory}/nginx.conf`), `
      daemon off; master_process off; pid ${directory}/pid; error_log stderr;
      events { worker_connections 4096; }
      http {
        access_log off; keepalive_requests 100000000; open_file_cache max=10;
        server { listen ${HTTP_PORT} backlog=4096; root ${directory}; }
      }`)
    return ['nginx', '-c', `${directory}/nginx.conf`]
  },
  prepare: target => run(target, ['curl', '-fsSI', '-m', '2', '--noproxy', '*', urlOf(target, 'small')]),
}

function urlOf({ address }: Target, file: string): string {
  return `http://${address}:${HTTP_PORT}/${file}`
}

export function wrk(file: keyof typeof FILE_BYTES, connections: number, ...options: string[]): Client {
  return async (target, seconds) => {
    const argv = ['wrk', '--latency', '-t1', `-c${connections}`, `-d${seconds}`, ...options, urlOf(target, file)]
    const output = await run(target, argv, seconds)
    return () => parseWrk(output, FILE_BYTES[file])
  }
}

export const redis: Server = {
  name: 'redis-server',
  needs: { 'redis-server': 'redis-server', 'redis-benchmark': 'redis-tools' },
  version: () => firstMatch(['redis-server', '--version'], /v=(\S+)/),
  install: async (_, directory) => ['redis-server', '--dir', directory, '--save', '', '--protected-mode', 'no'],
  // Without -r, redis-benchmark reads this literal key.
  prepare: target => run(target, ['redis-cli', '-e', '-h', target.address, 'set', 'key:__rand_int__', 'xxx']),
}

export function redisGet(connections: number): Client {
  return async (target, seconds, expectedPerSecond) => {
    const requests = Math.ceil(seconds * expectedPerSecond)
    const options = ['--csv', '-t', 'get', '-c', String(connections), '-n', String(requests)]
    const output = await run(target, ['redis-benchmark', '-h', target.address, ...options], seconds)
    return () => parseRedis(output, requests)
  }
}

/** Debian keeps these programs outside PATH. */
function postgresProgram(name: string): string {
  const server = globSync('/usr/lib/postgresql/*/bin/postgres').sort().at(-1)
  if (server === undefined) throw new AbsentError('missing: postgres; run apt-get install postgresql')
  return join(dirname(server), name)
}

export const postgres: Server = {
  name: 'postgres',
  needs: { setpriv: 'util-linux' },
  version: () => firstMatch([postgresProgram('postgres'), '--version'], /\) (\S+)/),
  async install(host, directory) {
    await host.run(['chown', String(NOBODY), directory])
    await host.run([...UNPRIVILEGED, postgresProgram('initdb'), '--no-sync', '--no-locale', '-U', 'postgres',
      directory],
      null, CLIENT_MARGIN_MS)
    writeFileSync(fileIn(host, `${directory}/pg_hba.conf`), 'host all all all trust\n')
    // With mmap, a killed server leaves nothing in the machine's /dev/shm.
    const settings = ['--listen_addresses=*', '--unix_socket_directories=', '--autovacuum=off',
      '--dynamic_shared_memory_type=mmap']
    return [...UNPRIVILEGED, postgresProgram('postgres'), '-D', directory, ...settings]
  },
  prepare: target => run(target, pgbenchCommand(target, ['--initialize', '--quiet'])),
}

function pgbenchCommand({ address }: Target, options: readonly string[]): string[] {
  return [postgresProgram('pgbench'), '-h', address, '-U', 'postgres', ...options, 'postgres']
}

/** Read-only transactions, because writes would measure the disk and row locks. */
export function pgbench(connections: number): Client {
  return async (target, seconds) => {
    const prefix = '/run/pgbench'
    const logs = (): string[] => globSync(fileIn(target.host, `${prefix}.*`))
    for (const log of logs()) rmSync(log)
    const options = ['--select-only', '--no-vacuum', '--protocol=prepared', '--log', `--log-prefix=${prefix}`]
    const output = await run(target, pgbenchCommand(target, [...options, `-c${connections}`, `-T${seconds}`]), seconds)
    return () => parsePgbench(output, logs().map(log => readFileSync(log, 'utf8')).join(''))
  }
}
