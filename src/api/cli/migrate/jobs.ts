// Reaches the nodes. Each operation is a short job that runs `tapmesh _migrate` there as a host program, with its request
// as an argument and its result in its log. Neither ever contains a secret.
import { setTimeout as delay } from 'node:timers/promises'
import { ConflictError, NotFoundError } from '../../../base/errors.ts'
import { makeObjectId } from '../../../base/ids.ts'
import { WORD_OCTETS_MAX } from '../../../cluster/services/spec/task-template.ts'
import type { Client, NodeView } from '../../client.ts'
import type { Message, Operation, RequestOf, ResultOf } from './node/agent.ts'
import { RELAY_PORT, type Relay } from './node/secrets.ts'
import { pollMsAfter, REACTION_MS_MAX, waitFor } from './wait.ts'

const PREFIX = 'tapmesh-migrate-'
const TEMPORARY = new RegExp(`^${PREFIX}[0-9a-z]{25}$`)
const LOG_POLL_MS = 1000
/** A character takes up to three bytes. */
const WORD = new RegExp(`.{1,${WORD_OCTETS_MAX >> 3}}`, 'gsu')

export type Nodes = Readonly<{
  /** Runs on all of them at once. The first failure ends the others. @param network instead of the host's */
  run: <Name extends Operation>(operation: Name, requests: ReadonlyMap<NodeView, RequestOf<Name>>,
    network?: string) => Promise<Map<NodeView, ResultOf<Name>>>
  /** While `use` runs, a task on this manager stores these secrets for tasks in the given network. */
  withRelay: (names: readonly string[], use: (relay: Relay, network: string) => Promise<unknown>) => Promise<void>
}>

/** Both sockets have the same path on every node. */
export function makeNodes(client: Client, engineSocket: string, report: (line: string) => void): Nodes {
  const commandOf = (name: string, operation: Operation, request: object): string[] => ['tapmesh', '_migrate',
    '--socket', client.socketPath, '--', name, engineSocket, operation, ...JSON.stringify(request).match(WORD)!]
  return {
    async run(operation, requests, network = 'host') {
      const failed = new AbortController()
      const results = await Promise.all([...requests].map(async ([node, request]) => {
        const name = PREFIX + makeObjectId()
        try {
          await client.createService({ name, mode: 'replicated-job', command: commandOf(name, operation, request),
            constraints: [`node.id==${node.id}`], networks: [{ network }], restart: { condition: 'none' } })
          return [node, await follow(client, name, node, report, failed.signal) as ResultOf<typeof operation>] as const
        } catch (error) {
          failed.abort(error)
          return null
        } finally {
          // The next run removes it otherwise.
          await client.removeService(name).catch(() => {})
        }
      }))
      failed.signal.throwIfAborted()
      return new Map(results.filter(one => one !== null))
    },
    async withRelay(names, use) {
      const name = PREFIX + makeObjectId()
      try {
        await client.createNetwork({ name, encrypted: true, internal: true })
        const { endpoints } = await client.runTask({ name, networks: [{ network: name }], remove: true,
          command: commandOf(name, 'relaySecrets', { names }) })
        await use({ host: endpoints[0]!.address, port: RELAY_PORT }, name)
      } finally {
        await removeRelay(client, name)
      }
    },
  }
}

async function follow(client: Client, job: string, node: NodeView, report: (line: string) => void,
  signal: AbortSignal): Promise<unknown> {
  const failure = (cause: string): ConflictError => new ConflictError(`${node.name}: ${cause}`)
  const createdMs = performance.now()
  let readMs = createdMs
  let shown = 0
  for (;; await delay(pollMsAfter(performance.now() - createdMs), undefined, { signal })) {
    const [task] = await client.serviceTasks(job)
    const hasEnded = ['complete', 'failed', 'rejected', 'shutdown'].includes(task?.state ?? '')
    if (task?.isAway === true) throw failure('the node is down; start it')
    if (!hasEnded && task?.state !== 'running') {
      if (performance.now() - createdMs < REACTION_MS_MAX) continue
      throw failure(`the job of the migration does not start: ${task?.error || 'run `tapmesh doctor`'}`)
    }
    if (!hasEnded && performance.now() - readMs < LOG_POLL_MS) continue
    readMs = performance.now()
    const { messages, others } = await readLog(client, job)
    for (const { error, progress, result } of messages.slice(shown)) {
      if (error !== undefined) throw failure(error)
      if (progress === undefined) return result
      report(`${progress} on ${node.name}`)
    }
    shown = Math.max(shown, messages.length)
    if (!hasEnded) continue
    throw failure(`the job of the migration ended without a result: ${others.at(-1) || task!.error || 'no output'}; `
      + 'check that the node has free disk space and this version of tapmesh')
  }
}

async function readLog(client: Client, job: string): Promise<{ messages: Message[]; others: string[] }> {
  const others: string[] = []
  let output = ''
  for await (const entry of client.serviceLogs(job)) {
    if ('note' in entry) others.push(entry.note)
    else if (entry.stream === 'stderr') others.push(entry.line)
    else output += entry.isPartial === true ? entry.line : `${entry.line}\n`
  }
  const messages = output.split('\n').flatMap(line => {
    try {
      return [JSON.parse(line) as Message]
    } catch {
      return [] // not yet complete, or cut by a full disk
    }
  })
  return { messages, others }
}

/** Removes the jobs and relays of an interrupted run. Call it only with the lock, before any job starts. */
export async function removeLeftovers(client: Client): Promise<void> {
  const temporary = <T extends { name: string }>(all: T[]): string[] =>
    all.map(({ name }) => name).filter(name => TEMPORARY.test(name))
  for (const name of temporary(await client.services())) await client.removeService(name).catch(unlessGone)
  for (const name of new Set([...temporary(await client.tasks()), ...temporary(await client.networks())])) {
    await removeRelay(client, name)
  }
}

/** Its task and its network have the same name. */
async function removeRelay(client: Client, name: string): Promise<void> {
  await client.removeTask(name, true).catch(unlessGone)
  await waitFor(() =>
    client.removeNetwork(name).then(() => undefined,
      (error: unknown) => (error instanceof ConflictError ? error.message : unlessGone(error)))
  )
}

function unlessGone(error: unknown): undefined {
  if (!(error instanceof NotFoundError)) throw error
}
