// Passes Kubernetes objects to the daemon: all of them at first and after a failure, and otherwise only the changes.
import { sleep } from '../../../base/clock.ts'
import { KUBERNETES_CHANGES_MAX, KUBERNETES_OBJECT_BYTES_MAX,
  type KubernetesChange } from '../../../cluster/policy/kubernetes.ts'
import type { Client } from '../../client.ts'
import type { ReflectorParts } from './reflector.ts'

const RETRY_MS_MIN = 250
const RETRY_MS_MAX = 5000

type Parts = Omit<ReflectorParts, 'get'> & Readonly<{ client: Pick<Client, 'updateKubernetes'> }>

export class Sender {
  readonly #parts: Parts
  /** Both by kind and key. */
  readonly #all = new Map<string, KubernetesChange>()
  readonly #unsent = new Map<string, KubernetesChange>()
  #sequence = 0
  #wake = (): void => {}

  constructor(parts: Parts) {
    this.#parts = parts
    parts.signal.addEventListener('abort', () => this.wake())
  }

  put(change: KubernetesChange): void {
    const key = `${change.kind} ${change.key}`
    if (change.value !== null) this.#all.set(key, change)
    else if (!this.#all.delete(key)) return
    this.#unsent.set(key, change)
    this.wake()
  }

  wake(): void {
    this.#wake()
  }

  /** Runs until the signal aborts. @param prepare may put changes before each update */
  async run(prepare: () => void, onEnforced: () => void): Promise<void> {
    const { clock, report, signal } = this.#parts
    let retryMs = RETRY_MS_MIN
    while (!signal.aborted) {
      prepare()
      if (this.#sequence > 0 && this.#unsent.size === 0) {
        await new Promise<void>(resolve => {
          this.#wake = resolve
        })
        continue
      }
      try {
        await this.#send()
        report('daemon', null)
        onEnforced()
        retryMs = RETRY_MS_MIN
      } catch (error) {
        this.#sequence = 0
        report('daemon', error)
        await sleep(clock, retryMs, signal)
        retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)
      }
    }
  }

  async #send(): Promise<void> {
    const { client, signal } = this.#parts
    const batches = batchesOf((this.#sequence === 0 ? this.#all : this.#unsent).values())
    this.#unsent.clear()
    for (const changes of batches) {
      await client.updateKubernetes({ changes, sequence: this.#sequence++, more: changes !== batches.at(-1) }, signal)
    }
  }
}

/** At least one. They are small, because the daemon's main thread parses each without a pause. */
function batchesOf(changes: Iterable<KubernetesChange>): KubernetesChange[][] {
  const batches: KubernetesChange[][] = [[]]
  let bytes = 0
  for (const change of changes) {
    if (bytes > KUBERNETES_OBJECT_BYTES_MAX || batches.at(-1)!.length === KUBERNETES_CHANGES_MAX) {
      batches.push([])
      bytes = 0
    }
    bytes += JSON.stringify(change).length
    batches.at(-1)!.push(change)
  }
  return batches
}
