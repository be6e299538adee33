// The load generator of client.c, which runs for as long as a row is measured.
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { programOf } from '../common/compile.ts'
import { BenchError, lastWords } from '../common/hosts.ts'
import type { Target } from './programs.ts'

/** `allRequests` includes those outside the measured time; the other two do not. */
export type Load = Readonly<{ allRequests: number; bytes: number; latenciesUs: number[] }>

export type Client = Readonly<{
  /** Generates load for both times, and measures the second. @throws BenchError if a request fails */
  turn(leadMs: number, measuredMs: number): Promise<Load>
  close(): Promise<void>
}>

/** With autogroup scheduling, CPU time is divided among sessions, so the client has its own, as a task does. */
export function startClient({ host, netns }: Target, args: readonly string[]): Client {
  const child = host.spawn(['setsid', programOf('client'), ...args], netns)
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const closed = once(child, 'close')
  let errors = ''
  child.stderr.on('data', chunk => errors += String(chunk))
  child.stdin.on('error', () => {}) // turn() reports why it has exited
  return {
    async turn(leadMs, measuredMs) {
      child.stdin.write(`${leadMs} ${measuredMs}\n`)
      const line = await lines.next()
      if (line.done !== true) return JSON.parse(line.value) as Load
      await closed
      throw new BenchError(lastWords(errors) || 'the load generator was killed')
    },
    async close() {
      child.stdin.end()
      await closed
    },
  }
}
