// Clients that create, label and remove services without tasks, and the record that linearizability is judged by.
import { ConflictError, messageOf, NoMajorityError, NotFoundError } from '../../base/errors.ts'
import { violationsOf } from '../../cluster/agreement/linearizability.test-kit.ts'
import type { ServiceView } from '../client.ts'
import type { Host } from './host.test-kit.ts'

export const OBJECTS = ['a', 'b', 'c']

export type Change = 'create' | 'add' | 'remove'
type Result = { outcome: 'ok' | 'refused' | 'unchanged' | 'unknown'; labels?: string[] }
type Operation = Result & { object: string; kind: Change | 'read'; label: string; node: string; startMs: number;
  endMs?: number }

const found = ({ spec }: ServiceView): Result => ({ outcome: 'ok', labels: Object.keys(spec.labels) })

function failed(error: unknown): Result {
  if (error instanceof NoMajorityError) return { outcome: error.facts['outcome'] as Result['outcome'] }
  if (error instanceof NotFoundError) return { outcome: 'refused' }
  if (error instanceof ConflictError) return { outcome: /already exists/.test(error.message) ? 'refused' : 'unchanged' }
  return { outcome: 'unknown' }
}

async function send({ client }: Host, { kind, label, object }: Operation): Promise<Result> {
  const labels = { [label]: '' }
  // The name may also be the start of another service's ID.
  if (kind === 'read')
    return client.service(object).then(one => (one.name === object ? found(one) : { outcome: 'refused' }))
  if (kind === 'add') return found((await client.updateService(object, { labelsAdd: labels })).service)
  if (kind === 'remove') return client.removeService(object).then(() => ({ outcome: 'ok' }))
  return found((await client.createService({ name: object, labels, replicas: 0, command: ['sleep', '600'] })).service)
}

export class Clients {
  /** One for each operation that has ended. The reader removes them. */
  readonly lines: string[] = []
  readonly #operations: Operation[] = []
  /** Those whose response counts. */
  readonly #awaited = new Set<Operation>()
  readonly #responses: Promise<unknown>[] = []

  /** @param isVoid it must have no effect, whatever the response is */
  request(host: Host, kind: Operation['kind'], object: string, isVoid = false): Promise<Result['outcome']> {
    const operation: Operation = { object, kind, label: kind === 'read' ? '' : `l${this.#operations.length}`,
      node: host.name, startMs: performance.now(), outcome: isVoid ? 'unchanged' : 'unknown' }
    this.#operations.push(operation)
    if (!isVoid) this.#awaited.add(operation)
    const end = (result: Result, text = result.labels?.join(' ') ?? ''): Result['outcome'] => {
      if (this.#awaited.delete(operation)) Object.assign(operation, result, { endMs: performance.now() })
      if (kind !== 'read')
        this.lines.push(`${host.name} ${kind} ${object} ${operation.label}: ${result.outcome} ${text}`)
      return operation.outcome
    }
    const response = send(host, operation).then(end, error => end(failed(error), messageOf(error)))
    this.#responses.push(response)
    return response
  }

  async finish(): Promise<void> {
    await Promise.all(this.#responses.splice(0))
  }

  /** The daemon is killed, so the outcomes of its requests stay unknown. */
  disconnect({ name }: Host): void {
    for (const operation of this.#awaited) if (operation.node === name) this.#awaited.delete(operation)
  }

  /** A forced new cluster may lose the changes since `sinceMs`, but not those that `keeper` has acknowledged. */
  mayLose(sinceMs: number, keeper?: Host): void {
    const recent = this.#operations.filter(({ startMs }) => startMs >= sinceMs)
    const kept = recent.filter(({ node, outcome }) => node === keeper?.name && outcome === 'ok')
    for (const operation of recent.filter(one => !kept.includes(one))) {
      if (kept.some(({ startMs }) => startMs > (operation.endMs ?? Infinity))) continue
      if (operation.outcome === 'refused') operation.outcome = 'unchanged'
      if (operation.outcome === 'ok') Object.assign(operation, { outcome: 'unknown', labels: undefined })
    }
  }

  get violations(): string[] {
    return violationsOf(this.#operations)
  }
}
