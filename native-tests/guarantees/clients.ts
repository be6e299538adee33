// Clients that change the same few objects on every manager, and record each operation for the linearizability checker.
import { setTimeout as pause } from 'node:timers/promises'
import { ApiError, type Client, ConflictError, NotFoundError, TapmeshError } from '../../src/api/client.ts'
import { pick, type Random32 } from '../../src/base/prng.ts'
import type { Lab } from '../harness/lab.ts'

const CLIENTS_PER_NODE = 2
/** Clients start their requests together, so that these conflict. */
const BEAT_MS = 700
const JITTER_MS = 40
/** Then the clients turn to new objects, which limits their labels and the checker's search. */
const OPERATIONS_PER_GENERATION = 200

type Labels = Readonly<Record<string, string>>
type Verb = 'create' | 'add' | 'remove'
type Outcome = 'ok' | 'refused' | 'unchanged' | 'unknown'

/** As linearizability.test-kit.ts describes it. */
export type Operation = Readonly<{
  object: string
  kind: Verb | 'read'
  label?: string
  node: string
  startMs: number
  endMs: number
  outcome: Outcome
  labels?: readonly string[]
  error?: string
}>

/** Resolves with the labels that the object has afterwards. */
type Request = (client: Client, name: string, labels: Labels) => Promise<Labels>
type ObjectType = Readonly<{ verbs: readonly Verb[]; create: Request; read: Request; add?: Request; remove?: Request }>

const service: ObjectType = {
  verbs: ['create', 'add', 'add', 'add', 'remove'],
  create: async (client, name, labels) =>
    (await client.createService({ name, labels, replicas: 0, command: ['sleep', '1'] })).service.spec.labels,
  add: async (client, name, labelsAdd) => (await client.updateService(name, { labelsAdd })).service.spec.labels,
  remove: (client, name) => client.removeService(name).then(() => ({})),
  read: async (client, name) => (await client.service(name)).spec.labels,
}

/** Changed by compare-and-set. It is never removed, because a new policy would repeat the versions of the old one. */
const policy: ObjectType = {
  verbs: ['create', 'add', 'add', 'add', 'add'],
  create: async (client, name, labels) =>
    (await client.createPolicy({ name, labels, targets: [{ service: 'absent' }], ingress: [] })).policy.spec.labels,
  async add(client, name, added) {
    const { spec, version } = await client.policy(name).catch((error: Error) => {
      throw new ConflictError(`a local read failed: ${error.message}`)
    })
    const labels = { ...spec.labels, ...added }
    return (await client.replacePolicy(name, { ...spec, labels, version })).policy.spec.labels
  },
  read: async (client, name) => (await client.policy(name)).spec.labels,
}

const network: ObjectType = {
  verbs: ['create', 'remove'],
  create: async (client, name, labels) => (await client.createNetwork({ name, labels })).labels,
  remove: (client, name) => client.removeNetwork(name).then(() => ({})),
  read: async (client, name) => (await client.network(name)).labels,
}

const secret: ObjectType = {
  verbs: ['create', 'remove'],
  create: async (client, name, labels) =>
    (await client.createSecret({ name, labels, data: btoa(JSON.stringify(labels)) })).labels,
  remove: (client, name) => client.removeSecret(name).then(() => ({})),
  read: async (client, name) => (await client.secret(name)).labels,
}

const OBJECTS = Object.entries({ 'service-a': service, 'service-b': service, policy, network, secret })

/** Returns null for an error that no fault explains. */
function outcomeOf(kind: Operation['kind'], error: unknown): Outcome | null {
  if (error instanceof NotFoundError) return kind === 'create' ? null : 'refused'
  if (error instanceof ConflictError) return /already exists/.test(error.message) ? 'refused' : 'unchanged'
  if (error instanceof ApiError) return error.message.startsWith('cannot connect') ? 'unchanged' : 'unknown'
  if (error instanceof TapmeshError && error.code === 'TM_NO_MAJORITY') return error.facts['outcome'] as Outcome
  return null
}

export class Clients {
  readonly operations: Operation[] = []
  readonly unexpectedErrors: string[] = []
  readonly #lab: Lab
  readonly #random: Random32
  readonly #objects = new Map<string, ObjectType>()
  #loops: Promise<void>[] = []
  #requests = 0
  #isStopped = false

  constructor(lab: Lab, random: Random32) {
    this.#lab = lab
    this.#random = random
  }

  start(): void {
    this.#loops = this.#lab.nodes.flatMap(node => Array.from({ length: CLIENTS_PER_NODE }, () => this.#loop(node)))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#loops)
  }

  /** Reads are local, so call this only when the cluster has settled. */
  async readAll(): Promise<void> {
    for (const [name, type] of this.#objects) {
      for (const node of this.#lab.nodes) this.operations.push(await this.#perform(node, name, type, 'read'))
    }
  }

  async #loop(node: string): Promise<void> {
    while (!this.#isStopped) {
      await pause(BEAT_MS - (performance.now() % BEAT_MS) + pick(this.#random, JITTER_MS))
      if (!await this.#isManager(node)) continue
      const [prefix, type] = OBJECTS[pick(this.#random, OBJECTS.length)]!
      const name = `${prefix}-${Math.floor(this.#requests / OPERATIONS_PER_GENERATION)}`
      this.#objects.set(name, type)
      const operation = await this.#perform(node, name, type, type.verbs[pick(this.#random, type.verbs.length)]!)
      // A node that has just been demoted refuses from its own tables, which may be old.
      const isLocal = operation.outcome === 'refused' && !await this.#isManager(node)
      this.operations.push(isLocal ? { ...operation, outcome: 'unchanged' } : operation)
    }
  }

  async #isManager(node: string): Promise<boolean> {
    return (await this.#lab.client(node).cluster().catch(() => null))?.role === 'manager'
  }

  async #perform(node: string, object: string, type: ObjectType, kind: Operation['kind']): Promise<Operation> {
    const label = `l${this.#requests++}`
    const begun = { object, kind, label, node, startMs: performance.now() }
    try {
      const labels = Object.keys(await type[kind]!(this.#lab.client(node), object, { [label]: '' }))
      return { ...begun, endMs: performance.now(), outcome: 'ok', labels }
    } catch (error) {
      const outcome = outcomeOf(kind, error)
      if (outcome === null) this.unexpectedErrors.push(`${node}: ${kind} ${object}: ${String(error)}`)
      return { ...begun, endMs: performance.now(), outcome: outcome ?? 'unknown', error: String(error) }
    }
  }
}
