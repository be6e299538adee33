// Watches pods, namespaces and NetworkPolicy objects, and passes them to this node's daemon.
//
// The watches are independent, so a pod can arrive before a policy that was created earlier. The daemon starts a pod
// once it knows it. So a new pod of this node is held back until the policies of its namespace are known to be current.
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { KUBERNETES_LABELS_MAX, KUBERNETES_OBJECT_BYTES_MAX, kubernetesChange, type KubernetesChange,
  type KubernetesPod, type KubernetesPolicy } from '../../../cluster/policy/kubernetes.ts'
import { namespaceOf } from '../../../cluster/policy/pods.ts'
import type { Client } from '../../client.ts'
import { KubernetesError } from '../http-client.ts'
import { retry } from '../retries.ts'
import type { ApiObject, NetworkPolicy, Pod } from './objects.ts'
import { Reflector } from './reflector.ts'
import type { Get } from './requests.ts'
import { Sender } from './sender.ts'
import { translatePod, translatePolicy, withinLimits } from './translate.ts'

type Parts = Readonly<{
  client: Pick<Client, 'updateKubernetes'>
  clock: Clock
  log: Log
  get: Get
  /** As Kubernetes names it. */
  node: string
  signal: AbortSignal
}>

type PlacedPod = Readonly<{ pod: KubernetesPod; isLocal: boolean }>

const NETWORKING = '/apis/networking.k8s.io/v1'
const RUNNING_PODS = { fieldSelector: 'spec.nodeName!=,status.phase!=Succeeded,status.phase!=Failed' }

/** It runs from its creation until the signal aborts. Create one for each start of the daemon. */
export class PolicyFeed {
  readonly #parts: Parts
  readonly #sender: Sender
  readonly #pods: Reflector<Pod, PlacedPod>
  readonly #namespaces: Reflector<ApiObject, Readonly<Record<string, string>>>
  readonly #policies: Reflector<NetworkPolicy, KubernetesPolicy>
  /** The UIDs of the pods that are held back, by key. */
  readonly #held = new Map<string, string>()
  readonly #failures = new Map<string, string>()
  readonly #firstOutcome = Promise.withResolvers<void>()
  #sentPolicies = new Map<string, KubernetesPolicy>()
  #arePoliciesStale = false
  #isReleasing = false
  #isEnforced = false

  constructor(parts: Parts) {
    const shared = { ...parts, report: (subject: string, error: unknown) => this.#report(subject, error) }
    this.#parts = parts
    this.#sender = new Sender(shared)
    this.#pods = new Reflector(shared, '/api/v1/pods', (object: Pod) => {
      const pod = translatePod(object)
      return pod === null ? undefined : { pod, isLocal: object.spec.nodeName === parts.node }
    }, RUNNING_PODS)
    this.#namespaces = new Reflector(shared, '/api/v1/namespaces', ({ metadata }) => metadata.labels ?? {})
    this.#policies = new Reflector(shared, `${NETWORKING}/networkpolicies`, translatePolicy)
    parts.signal.addEventListener('abort', () => this.#firstOutcome.resolve())
    if (parts.signal.aborted) this.#firstOutcome.resolve()
    else void this.#run()
  }

  /** Waits for the first success or failure. @throws KubernetesError unless the daemon has had all objects */
  async check(): Promise<void> {
    await this.#firstOutcome.promise
    if (this.#isEnforced) return
    const [reason = 'still loading'] = this.#failures.values()
    throw new KubernetesError(`NetworkPolicy objects are not loaded: ${reason}`)
  }

  async #run(): Promise<void> {
    // The first list of pods precedes that of the policies, so none of them has to be held back.
    await this.#pods.refresh()
    let isWatching = false // a new watcher is first called with each existing entry
    this.#pods.values.watch((key, after, before) => {
      if (after?.isLocal !== true) this.#held.delete(key)
      else if (isWatching && after.pod.uid !== before?.pod.uid) this.#held.set(key, after.pod.uid)
      this.#putPod(key)
      if (this.#isEnforced) void this.#release()
    })
    isWatching = true
    this.#namespaces.values.watch((key, value) => this.#put({ kind: 'namespace', key, value: value ?? null }))
    this.#policies.values.watch(() => {
      this.#arePoliciesStale = true
      this.#sender.wake()
    })
    await Promise.all([this.#namespaces.refresh(), this.#policies.refresh()])
    await this.#sender.run(() => this.#putPolicies(), () => {
      if (this.#isEnforced) return
      this.#isEnforced = true
      this.#parts.log.info({ policies: this.#sentPolicies.size }, 'enforcing NetworkPolicy objects')
      this.#firstOutcome.resolve()
      void this.#release()
    })
  }

  async #release(): Promise<void> {
    if (this.#isReleasing) return
    this.#isReleasing = true
    while (this.#held.size > 0) {
      const held = [...this.#held]
      const namespaces = [...new Set(held.map(([key]) => namespaceOf(key)))]
      if ((await Promise.all(namespaces.map(name => this.#isCurrent(name)))).includes(false))
        await this.#policies.refresh()
      for (const [key, uid] of held) if (this.#held.get(key) === uid && this.#held.delete(key)) this.#putPod(key)
    }
    this.#isReleasing = false
  }

  /** A failure that retries do not overcome counts as false. The refresh that follows reports it. */
  async #isCurrent(namespace: string): Promise<boolean> {
    const path = `${NETWORKING}/namespaces/${namespace}/networkpolicies`
    const onRetry = (error: unknown): void => this.#report(path, error)
    const listed = await retry(this.#parts, () => this.#policies.list(path, onRetry), onRetry).catch(() => null)
    this.#report(path, null)
    return isDeepStrictEqual(listed?.values,
      new Map([...this.#policies.values].filter(([key]) => namespaceOf(key) === namespace)))
  }

  #putPod(key: string): void {
    this.#put({ kind: 'pod', key, value: this.#held.has(key) ? null : this.#pods.values.get(key)?.pod ?? null })
  }

  /** One object that the daemon would refuse must not block all others, so it stays unknown. */
  #put(change: KubernetesChange): void {
    if (JSON.stringify(change).length <= KUBERNETES_OBJECT_BYTES_MAX && kubernetesChange.safeParse(change).success) {
      return this.#sender.put(change)
    }
    this.#parts.log.warn({ [change.kind]: change.key, labelsMax: KUBERNETES_LABELS_MAX,
      bytesMax: KUBERNETES_OBJECT_BYTES_MAX },
      'object is too large for network policy, so its pods cannot start and it matches no label; remove labels or ports')
    this.#sender.put({ ...change, value: null })
  }

  #putPolicies(): void {
    if (!this.#arePoliciesStale) return
    this.#arePoliciesStale = false
    const policies = withinLimits([...this.#policies.values.values()])
    for (const key of new Set([...this.#sentPolicies.keys(), ...policies.keys()])) {
      const value = policies.get(key) ?? null
      if (isDeepStrictEqual(value, this.#sentPolicies.get(key))) continue
      for (const reason of value?.warnings ?? [])
        this.#parts.log.warn({ policy: key, reason }, 'cannot apply the rules of a NetworkPolicy')
      this.#sender.put({ kind: 'policy', key, value })
    }
    this.#sentPolicies = policies
  }

  #report(subject: string, error: unknown): void {
    const { log, signal } = this.#parts
    if (signal.aborted) return
    if (error === null) {
      if (this.#failures.delete(subject) && this.#failures.size === 0)
        log.info('updates of NetworkPolicy objects resumed')
      return
    }
    const reason = messageOf(error)
    if (this.#failures.get(subject) !== reason)
      log.warn({ reason }, 'cannot update NetworkPolicy objects; the last rules stay in force')
    this.#failures.set(subject, reason)
    this.#firstOutcome.resolve()
  }
}
