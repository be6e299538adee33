// TCP echo servers and their clients in a lab: echo.py.
import { join } from 'node:path'
import type { Lab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'

const ECHO = ['python3', '-IS', join(import.meta.dirname, 'echo.py')]

/** Connections from one place of the lab. */
export type Path = Readonly<{
  from: string
  /** Of a process on that host, whose network namespace is used. */
  pid?: string
  /** Each is ADDRESS:PORT, or [ADDRESS]:PORT. */
  to: readonly string[]
}>
export type Reached = Readonly<{ elapsedMs: number; failures: readonly string[] }>

export const echoServer = (port: number): string[] => [...ECHO, 'serve', String(port)]

export const withPort = (port: number, ...addresses: string[]): string[] =>
  addresses.map(address => address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`)

const commandOf = ({ pid, to }: Path,
  ...words: string[]): string[] => [...pid === undefined ? [] : ['nsenter', '--target', pid, '--net'], ...ECHO,
  ...words, ...to]

const labeled = ({ from, pid }: Path, failures: readonly string[]): string[] =>
  failures.map(failure => `from ${pid === undefined ? from : `a container on ${from}`}: ${failure}`)

export async function startEchoServer(lab: Lab, host: string, port: number): Promise<Running> {
  const server = lab.start(host, ...echoServer(port))
  await until(`${host} listens on port ${port}`, () => {
    if (server.stderr !== '') throw new Error(server.stderr)
    return server.stdout !== ''
  })
  return server
}

/** Retries until a new connection works on every path. */
export async function reach(lab: Lab, paths: readonly Path[], timeoutMs = DEADLINE_MS): Promise<Reached> {
  const results = await Promise.all(paths.map(async path => {
    const result = JSON.parse(
      await lab.out(path.from, ...commandOf(path, 'reach', String(timeoutMs / 1000))),
    ) as Reached
    return { ...result, failures: labeled(path, result.failures) }
  }))
  return {
    elapsedMs: Math.max(0, ...results.map(({ elapsedMs }) => elapsedMs)),
    failures: results.flatMap(({ failures }) => failures),
  }
}

/** Connections that stay in use. They are established when the first call of `failures` returns. */
export class Connections {
  readonly #clients: readonly Readonly<{ path: Path; client: Running }>[]
  #reports = 0

  /** @param mode "watch" also opens new connections all the time, and none of them may fail */
  constructor(lab: Lab, paths: readonly Path[], mode: 'hold' | 'watch') {
    this.#clients = paths.map(path => ({ path, client: lab.start(path.from, ...commandOf(path, mode)) }))
  }

  /** Waits until every connection has worked once more, or has failed. @returns all failures so far */
  async failures(): Promise<string[]> {
    const index = this.#reports++
    const lists = await Promise.all(this.#clients.map(async ({ client, path }) => {
      client.write('\n')
      const line = await until(`${path.from} reports its connections`, () => {
        if (client.stderr !== '') throw new Error(client.stderr)
        return client.stdout.split('\n').slice(0, -1)[index]
      }, 2 * DEADLINE_MS)
      return labeled(path, JSON.parse(line) as string[])
    }))
    return lists.flat()
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map(({ client }) => client.stop()))
  }
}
