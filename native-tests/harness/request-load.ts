// Asks web servers in turn, so many times a second and each time by a new connection, until it reads a
// line: a small client that misses nothing. Run as a program: its arguments are its pace as JSON, and URLs.
// It prints the result as one line of JSON, and each newly seen server on stderr.
import { request } from 'node:http'
import type { Lab } from './lab.ts'
import { DEADLINE_MS, until } from './wait.ts'

export const PER_SECOND = 200
const TICK_MS = 5
const TIMEOUT_MS = 10_000
const FAULTS_KEPT_MAX = 2000

/** Times are milliseconds since 1970, so that others can be compared. */
export type Fault = { beganAt: number; endedAt: number; url: string; error: string }
export type Load = {
  answers: number
  perSecond: number
  faults: Fault[]
  /** Answers by what follows "Hostname: ". */
  hosts: Record<string, number>
}

type Pace = Readonly<{
  perSecond: number
  /** No request starts while this many are open. */
  openMax: number
  timeoutMs: number
}>

type LoadOptions = Partial<Pace> & Readonly<{
  /** A place of the lab, such as "node1/TASK". */
  from?: string
}>

/** For tests that expect no failed request: the load slows down with the machine instead of building a backlog. */
export const ADAPTIVE: LoadOptions = { openMax: 8, timeoutMs: DEADLINE_MS }

/** Waits until this many different servers have responded. */
export type UntilServers = (count: number) => Promise<unknown>

/** Requests `urls` while `change` runs. It starts after the first request has finished. */
export async function underLoad(lab: Lab, urls: readonly string[],
  change: (untilServers: UntilServers) => Promise<unknown>, options: LoadOptions = {}): Promise<Load> {
  const { from = 'client', openMax = Number.MAX_SAFE_INTEGER, perSecond = PER_SECOND, timeoutMs = TIMEOUT_MS } = options
  const pace = JSON.stringify({ openMax, perSecond, timeoutMs })
  const calling = lab.start(from, process.execPath, import.meta.filename, pace, ...urls)
  try {
    await until('the first request has finished', () => /^started$/m.test(calling.stderr))
    await change(count => until(`${count} servers have responded`, () =>
      (calling.stderr.match(/^server /gm)?.length ?? 0) >= count))
  } finally {
    calling.write('enough\n')
  }
  await calling.exited()
  return JSON.parse(calling.stdout) as Load
}

function ask(url: string, timeoutMs: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const asked = request(url, { agent: false, timeout: timeoutMs }, response => {
      const parts: Buffer[] = []
      response.on('data', part => parts.push(part as Buffer))
      response.on('end', () => resolve(Buffer.concat(parts).toString()))
      response.on('error', reject)
    })
    asked.on('timeout', () => asked.destroy(new Error('no answer in time')))
    asked.on('error', reject)
    asked.end()
  })
}

async function run({ openMax, perSecond, timeoutMs }: Pace, urls: readonly string[]): Promise<void> {
  const load: Load = { answers: 0, perSecond: 0, faults: [], hosts: {} }
  const beganMs = performance.now()
  const secondsNow = (): number => (performance.now() - beganMs) / 1000
  const open = new Set<Promise<void>>()
  let asked = 0
  let skipped = 0
  const one = async (url: string): Promise<void> => {
    const beganAt = Date.now()
    try {
      const host = /^Hostname: (.+)$/m.exec(await ask(url, timeoutMs))?.[1] ?? ''
      if (load.hosts[host] === undefined) console.error(`server ${host}`)
      load.answers += 1
      load.hosts[host] = (load.hosts[host] ?? 0) + 1
    } catch (error) {
      if (load.faults.length >= FAULTS_KEPT_MAX) return
      load.faults.push({ beganAt, endedAt: Date.now(), url, error: String(error) })
    }
  }
  // A timer that comes late is made up for: so many a second are asked, whatever else runs here.
  const timer = setInterval(() => {
    for (; asked + skipped < secondsNow() * perSecond && open.size < openMax; asked++) {
      const asking = one(urls[asked % urls.length]!).finally(() => open.delete(asking))
      open.add(asking)
      if (asked === 0) void asking.then(() => console.error('started'))
    }
    if (open.size >= openMax) skipped = Math.floor(secondsNow() * perSecond) - asked
  }, TICK_MS)
  await new Promise(resolve => process.stdin.once('data', resolve))
  clearInterval(timer)
  load.perSecond = asked / secondsNow()
  await Promise.all(open)
  process.stdout.write(`${JSON.stringify(load)}\n`, () => process.exit(0))
}

if (import.meta.main) await run(JSON.parse(process.argv[2]!) as Pace, process.argv.slice(3))
