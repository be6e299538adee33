// The pods, namespaces and NetworkPolicy objects that this node knows. A task is matched to its pod by name and UID,
// never by address, so a pod cannot inherit the permissions of one that had its address or its name before.
import { isDeepStrictEqual } from 'node:util'
import { WatchedMap } from '../../../base/watched-map.ts'
import { KUBERNETES_OBJECTS_MAX, type KubernetesChange, type KubernetesPod,
  type KubernetesPolicy } from '../../../cluster/policy/kubernetes.ts'
import { hasNamedPorts, resolveEgress } from '../../../cluster/policy/named-ports.ts'
import { namespaceOf, POD_NAME_LABEL, POD_UID_LABEL, type PodIdentity, podKeyOf,
  portName } from '../../../cluster/policy/pods.ts'
import type { PolicySpec } from '../../../cluster/policy/spec.ts'

type Labels = Readonly<Record<string, string>>

const ALL_PODS = 'pods:'

/** The scopes that contain the task with these labels: its pod, its namespace, and all pods. */
export function podScopes(labels: Labels | undefined): string[] {
  const key = podKeyOf(labels)
  return key === undefined ? [] : [ALL_PODS + key, ALL_PODS + namespaceOf(key), ALL_PODS]
}

export class KubernetesObjects {
  readonly policies = new WatchedMap<KubernetesPolicy>()
  /** The same policies, with numbers for the port names of their egress rules. */
  readonly specs = new WatchedMap<PolicySpec>()
  readonly #pods = new WatchedMap<KubernetesPod>()
  readonly #namespaces = new WatchedMap<Labels>()
  readonly #tables = { namespace: this.#namespaces, policy: this.policies, pod: this.#pods }
  /** By portName() and number. */
  readonly #portUsers = new Map<string, Map<number, Set<KubernetesPod>>>()
  readonly #stalePorts = new Set<string>()
  readonly #stalePolicies = new Set<string>()
  readonly #watchers: ((scope: string) => void)[] = []
  #isActive = false

  constructor() {
    this.policies.watch(key => this.#stalePolicies.add(key))
    this.#namespaces.watch(name => this.#touch(name))
    this.#pods.watch((key, after, before) => {
      if (before !== undefined) this.#indexPorts(before, false)
      if (after !== undefined) this.#indexPorts(after, true)
      if (!isDeepStrictEqual([after?.ports, after?.addresses], [before?.ports, before?.addresses])) {
        for (const port of [...after?.ports ?? [], ...before?.ports ?? []]) this.#stalePorts.add(portName(port))
      }
      this.#touch(key)
    })
  }

  /** An agent has reported objects to this node. Until then, no task counts as a pod. */
  get isActive(): boolean {
    return this.#isActive
  }

  /** Reports one of podScopes() when the identity of its pods may have changed. */
  watch(watcher: (scope: string) => void): void {
    this.#watchers.push(watcher)
  }

  /** @param labels of a task or of an endpoint row */
  podOf(labels: Labels | undefined): PodIdentity | undefined {
    const key = this.#isActive ? podKeyOf(labels) : undefined
    if (key === undefined) return undefined
    const [namespace, name, named] = [namespaceOf(key), labels![POD_NAME_LABEL]!, this.#pods.get(key)]
    // containerd before 1.6 passes no UID.
    const pod = (labels![POD_UID_LABEL] ?? named?.uid) === named?.uid ? named : undefined
    return { namespace, name, workload: pod?.workload ?? name, labels: pod?.labels ?? null, ports: pod?.ports ?? [],
      namespaceLabels: this.#namespaces.get(namespace) ?? null }
  }

  /** The changes that create all objects. */
  all(): KubernetesChange[] {
    return Object.entries(this.#tables).flatMap(([kind, table]) =>
      [...table].map(([key, value]) => ({ kind, key, value }) as KubernetesChange)
    )
  }

  /** The changes that leave only these objects. */
  replacement(objects: readonly KubernetesChange[]): KubernetesChange[] {
    const kept = new Set(objects.map(({ key, kind }) => `${kind} ${key}`))
    const removed = this.all().filter(({ key, kind }) => !kept.has(`${kind} ${key}`))
    return [...removed.map(one => ({ ...one, value: null })), ...objects]
  }

  /** @returns the number of pods and namespaces that stay unknown because there are too many */
  apply(changes: readonly KubernetesChange[]): number {
    if (!this.#isActive) this.#touch('')
    this.#isActive = true
    let omitted = 0
    for (const { key, kind, value } of changes) {
      const table = this.#tables[kind] as WatchedMap<object>
      if (value === null) table.delete(key)
      else if (kind !== 'policy' && table.size >= KUBERNETES_OBJECTS_MAX && !table.has(key)) omitted += 1
      else if (!isDeepStrictEqual(value, table.get(key))) table.set(key, value)
    }
    this.#resolve()
    return omitted
  }

  #resolve(): void {
    for (const [key, { spec }] of this.#stalePorts.size === 0 ? [] : this.policies) {
      const isStale = spec.egress?.some(rule => rule.namedPorts?.some(port => this.#stalePorts.has(portName(port))))
      if (isStale === true) this.#stalePolicies.add(key)
    }
    for (const key of this.#stalePolicies) {
      const spec = this.policies.get(key)?.spec
      this.specs.put(key, spec === undefined || !hasNamedPorts(spec.egress) ? spec
        : { ...spec, egress: resolveEgress(spec.egress, name => this.#portUsers.get(name) ?? new Map()) })
    }
    this.#stalePorts.clear()
    this.#stalePolicies.clear()
  }

  #indexPorts(pod: KubernetesPod, isPresent: boolean): void {
    for (const one of pod.ports) {
      const numbers = this.#portUsers.get(portName(one)) ?? new Map<number, Set<KubernetesPod>>()
      const pods = numbers.get(one.port) ?? new Set()
      if (isPresent) numbers.set(one.port, pods.add(pod))
      else if (pods.delete(pod) && pods.size === 0) numbers.delete(one.port)
      if (numbers.size === 0) this.#portUsers.delete(portName(one))
      else this.#portUsers.set(portName(one), numbers)
    }
  }

  #touch(key: string): void {
    for (const watcher of this.#watchers) watcher(ALL_PODS + key)
  }
}
