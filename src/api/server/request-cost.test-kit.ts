// The child process of request-cost.long.test.ts: a daemon on the fake kernel, and a client that sends it the most
// expensive requests that it can derive from the route tables. Prints one Cost per line.
// Arguments: route IDs or Docker paths; default: all routes.
import { request } from 'node:http'
import type { ExecutionContext } from 'ava'
import { serveDocker } from '../docker/docker.test-kit.ts'
import { type Route, ROUTES } from '../routes.ts'
import * as requests from '../schema/requests.ts'
import { type Collection, collectionsOf, type Path, recordReads } from './body-fields.test-kit.ts'
import { entryWith, type Lab, NO_VALID_ENTRY, type Sample, SAMPLES, validEntry } from './body-samples.test-kit.ts'
import { startNode } from './daemon.test-kit.ts'
import { BODY_OCTETS_MAX } from '../http/http.ts'
import { BODY_ENTRIES_MAX, LIST_ENTRIES_MAX } from '../http/json-limits.ts'

export type Cost = Readonly<{
  what: string
  status: number
  cpuMs: number
  /** The highest resident size of the process so far. */
  peakBytes: number
  /** Why the request does not prove what it should. */
  problem?: string | undefined
}>

type Target = Readonly<
  { key: string; method: string; path: string; isDocker: boolean; sample: Sample; field?: string | 0 | undefined }
>

/** Node accepts 16 KiB of headers. */
const QUERY_BYTES = 15_000
/** Most lists within the entries of another list accept this many. */
const INNER_ENTRIES = 256
const HOLE = '<hole>'

const teardowns: (() => unknown)[] = []
const t = { teardown: (run: () => unknown) => teardowns.unshift(run) } as unknown as ExecutionContext
const [manager, alone] = [await startLab('node1'), await startLab('node2')]
let sent = 0

async function startLab(name: string): Promise<Lab> {
  const daemon = await startNode(t, name)
  return { ...daemon, docker: await serveDocker(t, daemon) }
}

async function populate({ client }: Lab): Promise<void> {
  await client.initCluster({})
  for (const name of ['mynet', 'other']) await client.createNetwork({ name })
  await client.addVtep({ address: '192.0.2.1' })
  for (const name of ['a', 'old']) {
    await client.createSecret({ name, data: 'YQ==' })
    await client.createConfig({ name, data: 'YQ==' })
  }
  await client.runTask({ name: 'web', image: 'app', networks: [{ network: 'mynet' }] })
}

/** Does not wait for the end of a stream. */
function exchange(socketPath: string, method: string, path: string, body: Buffer) {
  return new Promise<{ status: number; text: string }>((resolve, reject) => {
    const headers = { 'content-length': body.length }
    request({ socketPath, method, path, headers, agent: false }, response => {
      const status = response.statusCode!
      if (status < 300 || method === 'HEAD') resolve({ status, text: '' })
      if (status < 300) response.destroy()
      else response.once('data', part => resolve({ status, text: String(part).slice(0, 300) }))
    }).on('error', reject).end(body)
  })
}

/** @param isValid the request must succeed */
async function measure(target: Target, what: string, json: string, isValid = false): Promise<void> {
  const { isAlone, prepare, status: validStatus, undo } = target.sample
  const lab = isAlone ? alone : manager
  const [parameter, query] = (await prepare?.(lab, target.field) ?? 'none').split('?')
  const path = target.path.replace(/(?<=\/)[:*]\w+/, parameter!) + (query === undefined ? '' : `?${query}`)
  const body = Buffer.from(json.replace('@', String(sent += 1)))
  const before = process.cpuUsage()
  const { status, text } = await exchange((target.isDocker ? lab.docker : lab).socketPath, target.method, path, body)
  const { system, user } = process.cpuUsage(before)
  const isUnexpected = isValid ? status >= 300 && status !== validStatus : status === 413 || status === 500
  const cost: Cost = {
    what: `${target.key} ${what}`,
    status,
    cpuMs: Math.round((system + user) / 1000),
    peakBytes: process.resourceUsage().maxRSS * 1024,
    problem: isUnexpected ? `status ${status}: ${text}` : undefined,
  }
  console.log(JSON.stringify(cost))
  await undo?.(lab)
  // The test server records every request.
  lab.logged.length = 0
  lab.forgetRequests()
}

/** `value` with HOLE among the entries or fields at `path`. Each list along the path gets one valid entry. */
function withHole(key: string, { kind, path }: Collection, value: unknown, depth = 0): unknown {
  const step = path[depth]
  if (step === undefined) return kind === 'object' || kind === 'map' ? { ...value as object, [HOLE]: 0 } : [HOLE]
  const inner = (part: unknown) => withHole(key, { kind, path }, part, depth + 1)
  if (step === 0) return [inner(entryWith(key, path.slice(0, depth), path.slice(depth + 1)))]
  return { ...value as object, [step]: inner((value as Record<string, unknown> | undefined)?.[step]) }
}

function fill(template: unknown, entries: string): string {
  return JSON.stringify(template).replace(new RegExp(`"${HOLE}"(?::0)?`), () => entries)
}

const repeated = new Map<string, string>()

/** As many as fit into `bytesMax`, up to `count`. */
function repeat(entry: string, count: number, bytesMax = BODY_OCTETS_MAX - 1000): string {
  const key = `${count} ${bytesMax} ${entry}`
  if (repeated.has(key)) return repeated.get(key)!
  const parts = entry.split('#')
  const entries: string[] = []
  for (let bytes = 0; entries.length < count;) {
    const next = parts.join(String(entries.length))
    bytes += next.length + 1
    if (bytes > bytesMax) break
    entries.push(next)
  }
  const text = entries.join()
  if (count === Infinity) repeated.set(key, text)
  return text
}

/** Repeats the entry of the list that encloses the hole until the body has nearly BODY_ENTRIES_MAX entries. */
function nested({ key, sample }: Target, collection: Collection, entries: string): string {
  const depth = collection.path.lastIndexOf(0)
  const [outer] = withHole(key, collection, undefined, depth) as [unknown]
  const entry = fill(outer, entries)
  const count = Math.floor((BODY_ENTRIES_MAX - 100) / (entry.match(/[,[{]/g)!.length + 1))
  return fill(withHole(key, { kind: 'list', path: collection.path.slice(0, depth) }, sample.body), repeat(entry, count))
}

const nameOf = (path: Path): string => path.map(key => key === 0 ? '[]' : `.${key}`).join('') || '.'

const seen = new Set<string>()

function isFirst(...key: unknown[]): boolean {
  return seen.size < seen.add(JSON.stringify(key)).size
}

async function flood(target: Target, collection: Collection): Promise<void> {
  const { kind, path } = collection
  const name = nameOf(path)
  const longest = Math.min(collection.max ?? Infinity, LIST_ENTRIES_MAX - 10)
  const isKeyed = kind === 'map' || kind === 'object'
  const template = withHole(target.key, collection, target.sample.body)
  const minimal = isKeyed ? '"#":0' : '{}'
  const entries = [minimal]
  const valid = kind === 'list' || kind === 'map' ? validEntry(target.key, path, isKeyed) : NO_VALID_ENTRY
  if (valid !== NO_VALID_ENTRY) {
    entries.push(isKeyed ? JSON.stringify(valid).slice(1, -1) : JSON.stringify(valid))
    await measure(target, `${name}: one valid entry`, fill(template, repeat(entries[1]!, 1)), true)
  }
  await measure(target, `${name}: 4 MiB of ${minimal}`, fill(template, repeat(minimal, Infinity)))
  // The longest lists that pass the limits of the body and the schema are expensive, and routes share their converters.
  // So a field gets them once for a new object and once for a change, and nested lists of scalars once for each parent.
  const parent = path[path.lastIndexOf(0) - 1]
  const shape = kind === 'list' && typeof valid === 'object' ? path.at(-1) : kind
  for (const entry of entries) {
    if (isFirst(path.slice(-2), entry, target.sample.prepare !== undefined)) {
      await measure(target, `${name}: longest list of ${entry}`, fill(template, repeat(entry, longest)))
    }
    if (parent === undefined || kind === 'object' || kind === 'unchecked') continue
    if (!isFirst(parent, shape, entry === minimal)) continue
    await measure(target, `${name}: many lists of ${entry}`,
      nested(target, collection, repeat(entry, Math.min(longest, INNER_ENTRIES))))
  }
}

async function floodAll(target: Target, found: readonly Collection[]): Promise<void> {
  const all: Collection[] = [{ path: [], kind: 'object' }, ...found]
  const distinct = new Map(all.map(one => [`${one.kind} ${nameOf(one.path)}`, one]))
  for (const collection of distinct.values()) await flood({ ...target, field: collection.path[0] }, collection)
}

function sampleOf(key: string): Sample {
  if (SAMPLES[key] === undefined) throw new Error(`add a valid request for ${key} to SAMPLES`)
  return SAMPLES[key]
}

async function testNativeRoute(key: string, { body, method, path }: Route): Promise<void> {
  const target = { key, method, path, isDocker: false, sample: { body: {} } }
  if (body === undefined) return measure({ ...target, path: `${path}?${'a&'.repeat(QUERY_BYTES / 2)}` }, 'query', '')
  // This route checks each service by itself.
  const inner = key === 'checkServices' ? collectionsOf(requests.serviceCreate, ['services', 0]) : []
  const found = [...collectionsOf(requests[body]), ...inner]
  // Without lists, the body is refused for its unknown keys, whatever else it has.
  const hasLists = found.some(({ kind }) => kind !== 'object')
  await floodAll(hasLists ? { ...target, sample: sampleOf(key) } : target, found)
}

async function testDockerRoute(method: string, path: string, hasBody: boolean): Promise<void> {
  if (!hasBody) {
    const filters = `filters={"label":[${repeat('"#"', Infinity, QUERY_BYTES)}]}`
    const target = { key: path, method, path: `${path}?${filters}`, isDocker: true, sample: { body: {} } }
    return measure(target, `${method} with filters`, '')
  }
  const target = { key: path, method, path, isDocker: true, sample: sampleOf(path) }
  const read = (what: string, json: string) => recordReads(() => measure(target, what, json, true))
  const found = await read('sample', JSON.stringify(target.sample.body))
  // This also visits what it appends.
  for (const list of found) {
    const entry = list.kind === 'list' ? validEntry(path, list.path) : undefined
    if (typeof entry !== 'object' || !isFirst(path, list.path)) continue
    const template = withHole(path, list, target.sample.body)
    found.push(...await read(`${nameOf(list.path)}: sample`, fill(template, repeat(JSON.stringify(entry), 1))))
  }
  await floodAll(target, found)
}

const isWanted = (key: string): boolean => process.argv.length === 2 || process.argv.includes(key)
try {
  await populate(manager)
  for (const [key, route] of Object.entries(ROUTES)) if (isWanted(key)) await testNativeRoute(key, route)
  for (const { method, path, rawBody, reads } of (await import('../docker/routes.ts')).ROUTES) {
    if (isWanted(path)) await testDockerRoute(method, path, method === 'POST' && rawBody !== true && !reads)
  }
} finally {
  for (const teardown of teardowns) await teardown()
}
