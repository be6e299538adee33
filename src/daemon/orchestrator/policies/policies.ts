// The operations on network policies. Like services, they require a cluster, and only managers change them.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { compareText } from '../../../base/text.ts'
import { managedByKubernetes } from '../../../cluster/policy/pods.ts'
import {
  encodePolicy, POLICIES_BYTES_MAX, POLICIES_MAX, policyBytes, policyIdOf, type PolicyRow, TABLE_POLICY,
} from '../../../cluster/policy/rows.ts'
import { DEFAULT_DENY_PREFIX, hasFqdnRule } from '../../../cluster/policy/select.ts'
import type { PolicySpec } from '../../../cluster/policy/spec.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { largeOctetsOf } from '../../../cluster/tables/rows.ts'
import type { Needs } from '../../network/parts.ts'
import type { GuestWarnings } from '../../network/policy-tables/guests.ts'
import type { KubernetesObjects } from '../../network/policy-tables/kubernetes.ts'
import { requireFeature } from '../../store/records/facts.ts'
import { type ClusterLink, notInCluster } from '../../store/records/link.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { firstVersionIn, retireVersion } from '../../store/records/versions.ts'
import { type Acknowledged, Acknowledgements } from './acknowledgements.ts'
import { networkPolicyViews } from './kubernetes.ts'
import { affectedServices, type ServiceMarker } from './marker.ts'
import { policyViewer } from './show.ts'
import type { PolicyChanged, PolicyView } from './views.ts'

type Parts = Needs<'clock' | 'handlers' | 'log' | 'state'> & Readonly<{
  /** Resolves when this node enforces the policies that its records have now. */
  enforced: () => Promise<void>
  guestWarnings: Pick<GuestWarnings, 'ofPolicy'>
  kubernetes: KubernetesObjects
  markerOf: (link: ClusterLink) => Pick<ServiceMarker, 'mark'>
}>

type NamedPolicy = PolicyRow & Readonly<{ id: string; name: string }>

export class Policies {
  readonly #parts: Parts
  readonly #acknowledgements: Acknowledgements

  constructor(parts: Parts) {
    this.#parts = parts
    this.#acknowledgements = new Acknowledgements(parts)
  }

  list(): PolicyView[] {
    const { records } = this.#link()
    return [...namedPolicies(records).map(policyViewer(records)), ...networkPolicyViews(this.#parts.kubernetes, records)]
      .sort((a, b) => compareText(a.name, b.name))
  }

  get(which: string): PolicyView {
    const { records } = this.#link()
    const policy = findPolicy(records, which, this.#parts.kubernetes)
    return 'tasks' in policy ? policy : policyViewer(records)(policy)
  }

  /** @throws ConflictError if the name is taken, on a worker, or outside a cluster; LimitError */
  async create(spec: PolicySpec): Promise<PolicyChanged> {
    const link = this.#managing('create policies')
    const { name } = spec
    const id = policyIdOf(name)
    const policy = await link.change(() => {
      requireFeature(link.records, 'policy', `policy "${name}"`)
      if (link.records.policies.has(id)) {
        throw new ConflictError(`policy "${name}" already exists; change it with \`tapmesh policy update\``, { name })
      }
      if (link.records.policies.size >= POLICIES_MAX) {
        throw new LimitError(`limit of ${POLICIES_MAX} policies reached; run \`tapmesh policy rm\` to remove some`)
      }
      const now = this.#parts.clock.wallMs()
      const row = { spec, version: firstVersionIn(link.records, TABLE_POLICY), createdAt: now, updatedAt: now }
      return { writes: [policyWrite(link, id, row)], result: () => policyViewer(link.records)({ ...row, id }) }
    })
    this.#parts.log.info({ policy: name, id }, 'policy created')
    return this.#changed(link, policy)
  }

  /** A policy that is the same already keeps its version. @param version compare-and-set */
  async replace(which: string, spec: PolicySpec, version?: number): Promise<PolicyChanged> {
    const link = this.#managing('update policies')
    const policy = await link.change(() => {
      const before = this.#findVersion(link.records, which, version)
      const { createdAt, id, name } = before
      if (spec.name !== name) {
        throw new UsageError(`policy "${name}" cannot be renamed; create "${spec.name}", then remove "${name}"`, { name })
      }
      if (isDeepStrictEqual(spec, before.spec)) return { writes: [], result: () => policyViewer(link.records)(before) }
      const row = { spec, version: before.version + 1, createdAt, updatedAt: this.#parts.clock.wallMs() }
      return { writes: [policyWrite(link, id, row)], result: () => {
        this.#parts.log.info({ policy: name, id, version: row.version }, 'policy updated')
        return policyViewer(link.records)({ ...row, id })
      } }
    })
    return this.#changed(link, policy)
  }

  async remove(which: string, version?: number): Promise<{ pending: string[] }> {
    const link = this.#managing('remove policies')
    const { id, name } = await link.change(() => {
      const policy = this.#findVersion(link.records, which, version)
      const retired = retireVersion(link.records, TABLE_POLICY, policy.version)
      return { writes: [{ table: TABLE_POLICY, key: policy.id, value: null }, ...retired], result: () => policy }
    }, { isRemoval: true })
    this.#parts.log.info({ policy: name, id }, 'policy removed')
    return { pending: (await this.#settle(link, id)).pending }
  }

  stop(): void {
    this.#acknowledgements.stop()
  }

  async #changed(link: ClusterLink, policy: PolicyView): Promise<PolicyChanged> {
    const { pending, warnings } = await this.#settle(link, policy.id)
    return { policy: { ...policy, warnings: [...policy.warnings, ...warnings] }, pending }
  }

  async #settle(link: ClusterLink, id: string): Promise<Acknowledged> {
    const unmarked = await this.#parts.markerOf(link).mark(affectedServices(link.records, new Set([id])))
    const { pending, warnings } = await this.#acknowledgements.collect(link, id)
    return { pending: [...unmarked, ...pending], warnings }
  }

  #findVersion(records: ClusterRecords, which: string, version: number | undefined): NamedPolicy {
    const policy = findPolicy(records, which, this.#parts.kubernetes)
    if ('tasks' in policy) throw managedByKubernetes(policy.name)
    if (version === undefined || version === policy.version) return policy
    throw new ConflictError(`update out of sequence: policy "${policy.name}" is at version ${policy.version}, not `
      + `${version}; inspect it again and retry`, { name: policy.name, version: policy.version })
  }

  #link(): ClusterLink {
    const { link } = this.#parts.state
    if (link === null) throw notInCluster()
    return link
  }

  #managing(what: string): ClusterLink {
    const link = this.#link()
    link.checkManager(what)
    return link
  }
}

/** @throws LimitError */
function policyWrite(link: ClusterLink, id: string, row: PolicyRow): Write {
  const value = encodePolicy(row)
  const before = link.records.policies.get(id)
  if (hasFqdnRule(row.spec)) requireFeature(link.records, 'fqdn', `fqdn= in policy "${row.spec.name}"`)
  checkRoom(link.records, id, row.spec)
  if (largeOctetsOf(value) > 0 && before !== undefined && largeOctetsOf(encodePolicy(before)) === 0) {
    requireFeature(link.records, 'largeRows', `policy "${row.spec.name}", at ${value.length} bytes (over 4 KiB),`)
  }
  return { table: TABLE_POLICY, key: id, value }
}

function namedPolicies({ policies }: ClusterRecords): NamedPolicy[] {
  return [...policies].map(([id, row]) => ({ ...row, id, name: row.spec.name }))
}

function findPolicy(records: ClusterRecords, which: string, kubernetes: KubernetesObjects): NamedPolicy | PolicyView {
  const row = records.policies.get(policyIdOf(which)) ?? records.policies.get(which)
  if (row !== undefined) return { ...row, id: row.key, name: row.spec.name }
  if (!which.startsWith(DEFAULT_DENY_PREFIX)) {
    return findNamed('policy', [...namedPolicies(records), ...networkPolicyViews(kubernetes, records)], which)
  }
  throw new NotFoundError(`"${which}" is not a stored policy, but stands for a network that was created with `
    + '--default-deny; see `tapmesh network inspect`, and allow traffic with `tapmesh policy create`', { which })
}

/** @throws LimitError */
function checkRoom({ policies }: ClusterRecords, id: string, spec: PolicySpec): void {
  const { name } = spec
  const before = policies.get(id)
  const growth = policyBytes(spec) - (before === undefined ? 0 : policyBytes(before.spec))
  const total = [...policies.values()].reduce((sum, row) => sum + policyBytes(row.spec), growth)
  if (growth > 0 && total > POLICIES_BYTES_MAX) {
    throw new LimitError(`policy "${name}" does not fit: all policies would take ${total} bytes (limit `
      + `${POLICIES_BYTES_MAX}); remove or shorten some`, { name })
  }
}
