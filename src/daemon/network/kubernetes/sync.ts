// Receives the Kubernetes objects from this node's agent, and holds new pods back until their rules are known.
import { join } from 'node:path'
import { ConflictError, LimitError, messageOf } from '../../../base/errors.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { nextTurn } from '../../../base/next-turn.ts'
import { until } from '../../../base/until.ts'
import { closingPolicy, KUBERNETES_OBJECTS_MAX, type KubernetesChange,
  type KubernetesUpdate } from '../../../cluster/policy/kubernetes.ts'
import { namespaceOf, POD_UID_LABEL } from '../../../cluster/policy/pods.ts'
import { Exclusive } from '../../common/exclusive.ts'
import type { Needs } from '../parts.ts'
import type { KubernetesObjects } from '../policy-tables/kubernetes.ts'
import { KubernetesJournal } from './journal.ts'

type Parts = Needs<'clock' | 'config' | 'log'> & Readonly<{
  objects: KubernetesObjects
  /** Resolves when this node enforces the policies that it has now. */
  enforced: () => Promise<void>
}>

/** Less than the timeout of the CNI plugin's request. */
export const POD_WAIT_MS = 15_000
const POLL_MS = 20
/** Applied without a pause, unless a namespace has more policies. */
const SLICE_CHANGES = 32
const STAGED_MAX = 8 * KUBERNETES_OBJECTS_MAX
/** The kubelet derives it from the pod's file. Those of the API server have hyphens. */
const STATIC_POD_UID = /^[0-9a-f]{32}$/

export class KubernetesSync {
  readonly #parts: Parts
  readonly #journal: KubernetesJournal
  readonly #updates = new Exclusive()
  readonly #once = new LogOnce()
  #staged: KubernetesChange[] = []
  #isComplete = false
  #nextSequence = 0
  #isApplying = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#journal = new KubernetesJournal(join(parts.config.paths.state, 'kubernetes.journal'))
  }

  /** Start it before the first forwarding tables are published. */
  start(): void {
    const { clock, log, objects } = this.#parts
    try {
      const changes = this.#journal.read()
      if (changes !== null) objects.apply(changes)
    } catch (error) {
      const { path } = this.#journal
      log.error({ path, reason: messageOf(error) },
        'cannot read the stored NetworkPolicy objects; pods are isolated until the agent reaches the API server')
      const value = closingPolicy(undefined, new Date(clock.wallMs()).toISOString(),
        `${path} is unreadable, so this node's pods are isolated until it reaches the API server`)
      objects.apply([{ kind: 'policy', key: value.spec.name, value }])
    }
  }

  stop(): Promise<void> {
    return this.#updates.close(() => {})
  }

  /** Without `more`, it resolves when the changes are stored and enforced. */
  async update(update: KubernetesUpdate): Promise<void> {
    await this.#updates.run(() => this.#take(update))
    if (!update.more) await this.#parts.enforced()
  }

  /**
   * The agent reports a new pod of this node only together with the policies that are older than it. A static pod must
   * start without the API server, so after the wait it starts as a pod with unknown labels.
   * @param labels of a task that is about to start
   */
  async admit(labels: Readonly<Record<string, string>> | undefined): Promise<void> {
    const { clock, objects } = this.#parts
    let pod = objects.podOf(labels)
    let isKnown = false
    await until(clock, () => {
      pod = objects.podOf(labels)
      isKnown = pod === undefined || (pod.labels !== null && pod.namespaceLabels !== null && !this.#isApplying)
      return isKnown || this.#updates.isClosed
    }, { pollMs: POLL_MS, timeoutMs: POD_WAIT_MS })
    if (isKnown || STATIC_POD_UID.test(labels?.[POD_UID_LABEL] ?? '')) return
    throw new ConflictError(`the network policies of pod ${pod!.namespace}/${pod!.name} are unknown, because this node `
      + 'has not received the pod from the Kubernetes API server; check the log of its tapmesh pod')
  }

  /** A pod's policies are all in its namespace, and change together. Returns the number of omitted objects. */
  async #apply(changes: readonly KubernetesChange[]): Promise<number> {
    const { objects } = this.#parts
    const policies = Map.groupBy(changes.filter(({ kind }) => kind === 'policy'), ({ key }) => namespaceOf(key))
    // The policy that isolates all namespaces goes last.
    const groups = [...changes.filter(({ kind }) => kind !== 'policy').map(change => [change]),
      ...[...policies].sort(([a], [b]) => Number(a === '*') - Number(b === '*')).map(([, group]) => group)]
    const slice: KubernetesChange[] = []
    let omitted = 0
    this.#isApplying = true
    for (const group of groups) {
      if (slice.length > 0 && slice.length + group.length > SLICE_CHANGES) {
        omitted += objects.apply(slice.splice(0))
        await nextTurn()
      }
      for (const change of group) slice.push(change)
    }
    omitted += objects.apply(slice)
    this.#isApplying = false
    return omitted
  }

  async #take({ changes, more, sequence }: KubernetesUpdate): Promise<void> {
    const { log, objects } = this.#parts
    if (sequence === 0) [this.#staged, this.#isComplete] = [[], true]
    else if (sequence !== this.#nextSequence) {
      throw new ConflictError(`Kubernetes update ${sequence} is out of sequence; send all objects again, starting at 0`)
    }
    if (this.#staged.length >= STAGED_MAX) {
      throw new LimitError(`a Kubernetes update exceeds the limit of ${STAGED_MAX} objects; delete some`)
    }
    this.#nextSequence = sequence + 1
    this.#staged.push(...changes)
    if (more) return
    const [staged, isComplete] = [this.#staged.splice(0), this.#isComplete]
    this.#isComplete = false
    const omitted = await this.#apply(isComplete ? objects.replacement(staged) : staged)
    if (omitted > 0 && this.#once.isNew('limit')) {
      log.error({ limit: KUBERNETES_OBJECTS_MAX }, 'too many pods or namespaces; further ones cannot start here and '
        + 'match no label selector; delete some, then restart the tapmesh pod')
    }
    // A full disk must not keep a policy from taking effect.
    await this.#journal.write(isComplete ? null : staged, () => objects.all()).then(() => this.#once.forget('write'),
      err => {
        if (!this.#once.isNew('write')) return
        log.error({ err, path: this.#journal.path },
          'failed to store NetworkPolicy objects; after a restart, older rules apply until the API server responds')
      })
  }
}
