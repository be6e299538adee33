// Distinguishes a node that is gone from one whose tapmesh pod is being replaced.
import type { Clock } from '../../base/clock.ts'
import type { Kubernetes, KubernetesNode } from './api.ts'
import { toNodeName } from './options.ts'

export const ABSENT_MS = 120_000

/** The nodes that exist and have a pod of the DaemonSet, by their names in tapmesh. @param listed saves a list */
export async function presentNames(kubernetes: Kubernetes, listed?: Iterable<KubernetesNode>): Promise<Set<string>> {
  const withPod = new Set(await kubernetes.nodeNames())
  const nodes = [...listed ?? await kubernetes.nodes()]
  return new Set(nodes.filter(({ name }) => withPod.has(name)).map(({ name }) => toNodeName(name)))
}

/** @returns a filter for the keys that have been passed to each of its calls for ABSENT_MS */
export function makeDelay(clock: Clock): (keys: readonly string[]) => string[] {
  let sinceMs = new Map<string, number>()
  return keys => {
    const nowMs = clock.nowMs()
    sinceMs = new Map(keys.map(key => [key, sinceMs.get(key) ?? nowMs]))
    return keys.filter(key => nowMs - sinceMs.get(key)! >= ABSENT_MS)
  }
}
