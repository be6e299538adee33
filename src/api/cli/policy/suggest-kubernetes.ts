// Derives NetworkPolicy objects from the recorded connections of pods: one for each workload and direction. Pure.
import { stringify } from 'yaml'
import { compareText, printableLine } from '../../../base/text.ts'
import { isNetworkPolicy, matchesPod, NAMESPACE_NAME_LABEL } from '../../../cluster/policy/pods.ts'
import { POLICY_NAME_MAX, type PolicySpec } from '../../../cluster/policy/spec.ts'
import { freeName } from '../../../cluster/policy/suggest.ts'
import { prefixOf } from '../../../cluster/policy/syntax.ts'
import type { ConnectionView, PartyView } from '../../client.ts'
import type { LabelSelector, Peer, Port } from '../../kubernetes/policy/objects.ts'

type Options = Readonly<{ denied?: boolean; force?: boolean }>

/** Controllers set these, and they differ between the pods or the revisions of one workload. */
const GENERATED_LABELS = new Set(['pod-template-hash', 'pod-template-generation', 'controller-revision-hash',
  'rollouts-pod-template-hash', 'statefulset.kubernetes.io/pod-name', 'apps.kubernetes.io/pod-index', 'controller-uid',
  'job-name', 'batch.kubernetes.io/controller-uid', 'batch.kubernetes.io/job-name',
  'batch.kubernetes.io/job-completion-index', 'app.kubernetes.io/version', 'helm.sh/chart',
  'topology.kubernetes.io/region', 'topology.kubernetes.io/zone'])

/**
 * The objects have new names, so applying them replaces no rule.
 * @param connections the most recently seen first
 */
export function suggestNetworkPolicies(connections: readonly ConnectionView[], existing: readonly PolicySpec[],
  { denied = false, force = false }: Options): { yaml: string; problems: string[] } {
  const problems = new Set<string>()
  const names = new Set(existing.map(({ name }) => name))
  const groups = grouped(connections.filter(({ target }) => target.pod?.labels != null),
    ({ direction, target }) => [target.pod!.namespace, selectorOf(target) ?? nameOf(target), direction])
  const objects = groups.flatMap(all => {
    const { direction, target } = all[0]!
    const pod = { ...target.pod!, namespaceLabels: null, ports: [] }
    const isIsolated = existing.some(spec =>
      spec[direction] && spec.targets.some(({ pods }) => pods && matchesPod(pods, pod))
    )
    const missing = grouped(all, one => [peerOf(one) ?? nameOf(one.peer), one.protocol, one.port]).map(same => same[0]!)
      .filter(({ allowedBy }) => allowedBy === null || !isNetworkPolicy(allowedBy) || !names.has(allowedBy))
    const wanted = missing.filter(({ verdict }) => denied || (!isIsolated && verdict !== 'denied'))
    if (missing.some(one => one.verdict === 'denied' && !denied)) {
      problems.add('connections that enforced policies deny are left out; --denied allows them too')
    }
    if (wanted.length === 0) return []
    const podSelector = selectorOf(target)
    if (podSelector === null) {
      problems.add(`no selector describes the pods of ${nameOf(target)}; give them a label`)
      return []
    }
    const gaps = wanted.flatMap(one => gapOf(one) ?? [])
    for (const gap of gaps) problems.add(gap)
    if (gaps.length > 0 && !isIsolated && !force) {
      problems.add(
        `the ${direction} policy of ${nameOf(target)} is left out, because it would deny recorded connections; `
          + 'to print it anyway, add --force',
      )
      return []
    }
    const rules = rulesOf(wanted.filter(one => gapOf(one) === null))
    if (rules.length === 0 && isIsolated) return []
    const base = `${direction === 'ingress' ? 'to' : 'from'}-${pod.workload}`.slice(0, POLICY_NAME_MAX - 4)
      .replaceAll(/[^a-z0-9]+/g, '-').replace(/-$/, '')
    const name = freeName(base, POLICY_NAME_MAX, one => !names.has(`${pod.namespace}/${one}`))
    names.add(`${pod.namespace}/${name}`)
    return { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata: { name, namespace: pod.namespace },
      spec: { podSelector, policyTypes: [direction === 'ingress' ? 'Ingress' : 'Egress'], [direction]: rules } }
  })
  // kubectl reads YAML 1.1, in which "no" and "y" need quotes.
  const documents = objects.map(object => stringify(object, { aliasDuplicateObjects: false, version: '1.1' }))
  return { yaml: documents.join('---\n').trimEnd(), problems: [...problems].map(printableLine) }
}

/** Peers that use the same ports share a rule. */
function rulesOf(connections: readonly ConnectionView[]): object[] {
  const peers = grouped(connections, peerOf)
    .map(all => ({ peer: peerOf(all[0]!), ports: all.toSorted((a, b) => a.port! - b.port!).map(portOf) }))
  return grouped(peers, ({ ports }) => ports).map(all => ({
    [connections[0]!.direction === 'ingress' ? 'from' : 'to']: all.map(({ peer }) => peer),
    ports: all[0]!.ports,
  }))
}

function selectorOf({ pod }: PartyView): LabelSelector | null {
  const labels = Object.entries(pod?.labels ?? {}).filter(([key]) => !GENERATED_LABELS.has(key))
  return labels.length === 0 ? null : { matchLabels: Object.fromEntries(labels.sort(([a], [b]) => compareText(a, b))) }
}

function peerOf({ isInternalAddress, peer, target }: ConnectionView): Peer | null {
  if (peer.pod === undefined) {
    return peer.address !== null && isInternalAddress === false ? { ipBlock: { cidr: String(prefixOf(peer.address)) } }
      : null
  }
  const [{ namespace }, podSelector] = [peer.pod, selectorOf(peer)]
  if (podSelector === null) return null
  return namespace === target.pod!.namespace ? { podSelector }
    : { namespaceSelector: { matchLabels: { [NAMESPACE_NAME_LABEL]: namespace } }, podSelector }
}

function portOf({ port, protocol }: ConnectionView): Port | null {
  return port === null || port === 0 ? null : { protocol: protocol.toUpperCase(), port }
}

/** Why no rule can allow exactly this connection, or null. */
function gapOf(connection: ConnectionView): string | null {
  const { direction, peer, port, protocol, target } = connection
  const what = `${direction} of ${nameOf(target)} ${direction === 'ingress' ? 'from' : 'to'} ${nameOf(peer)}`
  if (portOf(connection) === null)
    return `${what}: no port describes protocol ${protocol}; allow it with a rule without ports`
  if (peerOf(connection) !== null) return null
  const advice = peer.pod !== undefined ? 'give the pod a label'
    : peer.address === null ? 'allow it with an ipBlock'
    : 'if it is a node or one of its NodePort clients, allow the node IPs with an ipBlock'
  return `${what} on ${port}/${protocol}: no selector describes the peer; ${advice}`
}

function nameOf({ address, pod, service, task }: PartyView): string {
  return pod === undefined ? service ?? task ?? address ?? 'many addresses' : `${pod.namespace}/${pod.workload}`
}

/** In the order of their keys. */
function grouped<T>(all: readonly T[], keyOf: (one: T) => unknown): T[][] {
  return [...Map.groupBy(all, one => JSON.stringify(keyOf(one)))].sort(([a], [b]) => compareText(a, b)).map((
    [, some],
  ) => some)
}
