// Writes PER_SECOND numbers a second into a database, as a client that reconnects and retries, and ends when every
// number has been acknowledged. The rate drops if the machine cannot keep up. Run as a program, it takes the kind of
// database and the addresses to use in turn, and prints the result as one line of JSON.
import { request } from 'node:http'
import { exec } from '../../src/base/exec.ts'
import type { Lab } from '../harness/lab.ts'
import { within } from '../harness/wait.ts'

const PER_SECOND = 50
const PER_CONNECTION = 10
const CONNECTIONS_MAX = 8
const TICK_MS = 100
const TIMEOUT_MS = 10_000
/** How long failed writes may take to be acknowledged at the end. */
const LAST_MS = 180_000

export type Writes = {
  /** All numbers below this one were acknowledged. */
  acknowledged: number
  /** Why connections ended before all their writes were acknowledged. */
  faults: string[]
  /** The faults of connections on which no write succeeded. Others may have outlasted the drain of a task. */
  refusals: string[]
}

type Written = { acknowledged: number[]; fault: string }

const DATABASES = { galera: writeRows, etcd: writeKeys }
type Database = keyof typeof DATABASES

/**
 * Writes while `change` runs, and returns the result.
 * @param place a host, followed by the command prefix that enters the namespace to write from
 */
export async function underWrites(lab: Lab, [host, ...words]: readonly [string, ...string[]], database: Database,
  addresses: readonly string[], change: () => Promise<void>): Promise<Writes> {
  const writing = lab.start(host, ...words, process.execPath, import.meta.filename, database, ...addresses)
  await change()
  writing.write('enough\n')
  const code = await within('all is acknowledged', writing.ended, LAST_MS)
  if (code !== 0) throw new Error(writing.stderr)
  return JSON.parse(writing.stdout) as Writes
}

/** Each row also records the size of the cluster at that moment. */
async function writeRows(address: string, numbers: readonly number[]): Promise<Written> {
  const statements = numbers.map(number => `INSERT IGNORE INTO test.numbers SELECT ${number}, VARIABLE_VALUE
    FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'WSREP_CLUSTER_SIZE'; SELECT ${number};`)
  const { stdout, stderr } = await exec(['mariadb', '--no-defaults', '--unbuffered', '--connect-timeout=5',
    '-h', address, '-u', 'writer', '-N', '-e', statements.join('')], TIMEOUT_MS)
  return { acknowledged: stdout.split('\n').filter(line => line !== '').map(Number), fault: stderr.trim() }
}

async function writeKeys(address: string, numbers: readonly number[]): Promise<Written> {
  const written: Written = { acknowledged: [], fault: '' }
  for (const number of numbers) {
    try {
      await put(address, `n/${number}`)
      written.acknowledged.push(number)
    } catch (error) {
      written.fault = String(error)
    }
  }
  return written
}

function put(address: string, key: string): Promise<void> {
  const body = JSON.stringify({ key: btoa(key), value: btoa('') })
  return new Promise((resolve, reject) => {
    const asked = request(`http://${address}:2379/v3/kv/put`, { method: 'POST', agent: false,
      timeout: TIMEOUT_MS }, response => {
      let answer = ''
      response.on('data', part => { answer += part })
      response.on('end', () => response.statusCode === 200 ? resolve() : reject(new Error(answer)))
      response.on('error', reject)
    })
    asked.on('timeout', () => asked.destroy(new Error('no answer in time')))
    asked.on('error', reject)
    asked.end(body)
  })
}

async function run(database: Database, addresses: readonly string[]): Promise<void> {
  const beganMs = performance.now()
  const faults: string[] = []
  const refusals: string[] = []
  const open = new Set<Promise<void>>()
  let waiting: number[] = []
  let next = 0
  let turn = 0
  const write = async (numbers: readonly number[]): Promise<void> => {
    const { acknowledged, fault } = await DATABASES[database](addresses[turn++ % addresses.length]!, numbers)
    const left = numbers.filter(number => !acknowledged.includes(number))
    if (left.length > 0) faults.push(fault)
    if (acknowledged.length === 0) refusals.push(fault)
    waiting.push(...left)
  }
  const begin = (numbers: readonly number[]): void => {
    const writing = write(numbers).finally(() => open.delete(writing))
    open.add(writing)
  }
  const tick = (): void => {
    const due = (performance.now() - beganMs) / 1000 * PER_SECOND
    while (open.size < CONNECTIONS_MAX && next < due) {
      for (; waiting.length < PER_CONNECTION; next++) waiting.push(next)
      begin(waiting.splice(0, PER_CONNECTION))
    }
  }
  const timer = setInterval(tick, TICK_MS)
  await new Promise(resolve => process.stdin.once('data', resolve))
  clearInterval(timer)
  while (waiting.length > 0 || open.size > 0) {
    if (waiting.length > 0) begin(waiting.splice(0))
    await Promise.all(open)
  }
  console.log(JSON.stringify({ acknowledged: next, faults, refusals } satisfies Writes))
  process.exit(0)
}

if (import.meta.main) await run(process.argv[2] as Database, process.argv.slice(3))
