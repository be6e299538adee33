// The servers. Every subject runs the same commands.
import { randomBytes } from 'node:crypto'
import { globSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { AbsentError } from '../../src/base/errors.ts'
import { fileIn, type Host, type Netns } from '../common/hosts.ts'
import { firstMatch } from '../common/machine.ts'
import type { Subject } from '../tunnel/subjects.ts'

/** Where a client runs, the address that it connects to, and the server's own address. */
export type Target = Readonly<{ host: Host; netns: Netns; address: string; backend: string }>

export type Server = Pick<Subject, 'name' | 'needs' | 'version'> & Readonly<{
  /** Writes the server's files to an empty directory, and returns its command. */
  install(host: Host, directory: string): Promise<string[]>
  /** Stores the data that the clients read, if any. Rejects until the server is reachable. */
  prepare(target: Target): Promise<unknown>
}>

export const HTTP_PORT = 8080
export const FILE_BYTES = { small: 600, large: 100_000, download: 8_000_000 } as const
const PREPARE_TIMEOUT_MS = 60_000
const CURL_TIMED_OUT = 28
const NOBODY = 65_534
const UNPRIVILEGED = ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups']

function run({ host, netns }: Target, argv: readonly string[]): Promise<string> {
  return host.run(argv, netns, PREPARE_TIMEOUT_MS)
}

export const nginx: Server = {
  name: 'nginx',
  needs: { nginx: 'nginx-light', curl: 'curl' },
  version: () => firstMatch(['nginx', '-v'], /nginx\/(\S+)/),
  async install(host, directory) {
    for (const [name, bytes] of Object.entries(FILE_BYTES)) {
      writeFileSync(fileIn(host, `${directory}/${name}`), randomBytes(bytes))
    }
    await host.run(['truncate', '--size', '1T', `${directory}/endless`])
    writeFileSync(fileIn(host, `${directory}/nginx.conf`), `
      daemon off; master_process off; pid ${directory}/pid; error_log stderr;
      events { worker_connections 4096; }
      http {
        access_log off; keepalive_requests 100000000; keepalive_timeout 1h; open_file_cache max=10;
        server { listen ${HTTP_PORT} backlog=4096; root ${directory}; }
      }`)
    return ['nginx', '-c', `${directory}/nginx.conf`]
  },
  prepare: target => run(target, ['curl', '-fsSI', '-m', '2', '--noproxy', '*', urlOf(target, 'small')]),
}

/** Downloads a sparse file from nginx for this long. Rejects if the download does not start, or ends earlier. */
export async function downloadFor(target: Target, durationMs: number): Promise<void> {
  const curl = `curl -sS --noproxy '*' -o /dev/null -m ${durationMs / 1000} -w '%{http_code} %{exitcode}'`
  await run(target, ['sh', '-c', `test "$(${curl} ${urlOf(target, 'endless')})" = '200 ${CURL_TIMED_OUT}'`])
}

function urlOf({ address }: Target, file: string): string {
  return `http://${address}:${HTTP_PORT}/${file}`
}

export const redis: Server = {
  name: 'redis-server',
  needs: { 'redis-server': 'redis-server', 'redis-cli': 'redis-tools' },
  version: () => firstMatch(['redis-server', '--version'], /v=(\S+)/),
  install: async (_, directory) => ['redis-server', '--dir', directory, '--save', '', '--protected-mode', 'no'],
  prepare: target => run(target, ['redis-cli', '-e', '-h', target.address, 'set', 'key', 'xxx']),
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
      null, PREPARE_TIMEOUT_MS)
    writeFileSync(fileIn(host, `${directory}/pg_hba.conf`), 'host all all all trust\n')
    // With mmap, a killed server leaves nothing in the machine's /dev/shm.
    const settings = ['--listen_addresses=*', '--unix_socket_directories=', '--autovacuum=off',
      '--dynamic_shared_memory_type=mmap']
    return [...UNPRIVILEGED, postgresProgram('postgres'), '-D', directory, ...settings]
  },
  prepare: target =>
    run(target, [postgresProgram('pgbench'), '-h', target.address, '-U', 'postgres', '--initialize', '--quiet',
      'postgres']),
}
