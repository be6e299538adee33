// The client of scheduler.ts. Until its stdin ends, it sends requests on new connections, and never retries one. It
// prints each backend's name at its first response, and the totals at the end.
import { get, type IncomingMessage } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'

const PATHS = ['/', '/', '/', '/', '/download', '/download', '/download', '/download']
const REQUEST_TIMEOUT_MS = 30_000

const totals = { responses: 0, fromWithdrawn: 0, failures: [] as string[] }
const seen = new Set<string>()
let isRunning = true
process.stdin.resume().on('end', () => isRunning = false)

async function request(path: string): Promise<void> {
  const options = { host: process.argv[2], path, agent: false, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) }
  const response = await new Promise<IncomingMessage>((resolve, reject) => get(options, resolve).on('error', reject))
  const { isWithdrawn, name } = await json(response) as { name: string; isWithdrawn: boolean }
  totals.responses++
  if (isWithdrawn) totals.fromWithdrawn++
  if (!seen.has(name)) console.log(name)
  seen.add(name)
}

await Promise.all(PATHS.map(async path => {
  while (isRunning) {
    await request(path).catch(error => totals.failures.push(`${path}: ${error}`))
    await pause(10)
  }
}))
console.log(JSON.stringify(totals))
