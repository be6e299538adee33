// The objects that users change on managers: which rows hold them, and how two versions differ.
import { isDeepStrictEqual } from 'node:util'
import type { z } from 'zod'
import { type RoleRow, roleRow } from '../../../cluster/identity/roles.ts'
import { type PolicyRow, policyRow } from '../../../cluster/policy/rows.ts'
import type { ContentKind } from '../../../cluster/secrets/limits.ts'
import { pinnedContents } from '../../../cluster/secrets/pins.ts'
import { type ContentRow, contentRow } from '../../../cluster/secrets/rows.ts'
import { isJob } from '../../../cluster/services/jobs.ts'
import { deletions } from '../../../cluster/services/removals.ts'
import { newRollout, rolloutWrite } from '../../../cluster/services/rollout/changes.ts'
import { type NodeSpecRow, nodeSpecRow, type ServiceRow } from '../../../cluster/services/rows.ts'
import { serviceRow } from '../../../cluster/services/service-codec.ts'
import { hasSameTasks } from '../../../cluster/services/spec/effect.ts'
import { descendsFrom } from '../../../cluster/services/versions.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { KEY_SETTINGS, ROLE_PREFIX, type SettingsRow, settingsRow } from '../../store/records/cluster-rows.ts'
import { kindAt, type KindName } from '../../store/records/kinds.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { type LostRow, type NetworkRow, networkRow, secretsRow } from '../../store/records/shapes.ts'
import { changedFields } from '../services/conflicts.ts'

export const JOIN_TOKENS = 'join tokens'

export type ObjectKind<T extends object = object> = Readonly<{
  noun: LostRow['kind']
  shape: z.ZodType<T>
  /** What holds while there is no row, if the object exists without one. */
  initial?: Partial<T>
  /** The later row stays in any case. */
  isNeverRestored?: true
}> & {
  name(row: T, key: string, records: ClusterRecords): string
  /** The names of the fields that differ. Those of labels start with "labels.". */
  differences(a: T, b: T): string[]
  /** Of two objects that were created concurrently under one name, `a` stays if this is above 0. */
  compareCreations?(a: T, b: T): number
  /** For rows without a history: whether `row` was derived from `earlier`. Null: that is not known. */
  descends?(row: T, earlier: T): boolean | null
  /** What must be written together with `winner` when it is restored. Null stands for a removal. */
  companions?(key: string, winner: T | null, loser: T, wallMs: number): Write[]
}

const service: ObjectKind<ServiceRow> = {
  noun: 'service',
  shape: serviceRow,
  name: ({ spec }) => spec.name,
  differences: (a, b) => [...changedFields(a.spec, b.spec), ...isRunAgain(a, b) ? ['force'] : [],
    ...differingPins(a, b)],
  descends: (row, earlier) => row.createdAt === earlier.createdAt ? descendsFrom(row, earlier) : null,
  companions(id, winner, loser, wallMs) {
    if (winner === null) return deletions(id).slice(1)
    // The loser's rollout, such as that of an automatic rollback, would otherwise pass for the winner's.
    const isMistaken = winner.generation === loser.generation && !hasSameTasks(winner.spec.task, loser.spec.task)
    return isMistaken && !isJob(winner) ? [rolloutWrite(id, newRollout(winner.generation, 'updating', wallMs))] : []
  },
}

const policy: ObjectKind<PolicyRow> = {
  noun: 'policy',
  shape: policyRow,
  name: ({ spec }) => spec.name,
  differences: (a, b) => differences(a.spec, b.spec),
  descends: (row, earlier) => row.createdAt === earlier.createdAt ? descendsByVersion(row, earlier) : null,
}

const network: ObjectKind<NetworkRow> = {
  noun: 'network',
  shape: networkRow,
  name: ({ name }) => name,
  differences: (a, b) => differences(a, b).filter(field => field !== 'createdAt'),
  compareCreations: (a, b) => protectionOf(a) - protectionOf(b) || Date.parse(b.createdAt) - Date.parse(a.createdAt),
}

const content = (noun: ContentKind): ObjectKind<ContentRow> => ({
  noun,
  shape: contentRow,
  name: ({ name }) => name,
  differences: (a, b) => [...a.digest === b.digest ? [] : ['data'], ...differences(a, b, ['labels', 'templateDriver'])],
  compareCreations: (a, b) => b.createdAt - a.createdAt,
})

const nodeSpec: ObjectKind<NodeSpecRow> = {
  noun: 'node',
  shape: nodeSpecRow,
  initial: { availability: 'active' },
  name: (_, id, records) => nodeName(records, id),
  differences: (a, b) => differences(a, b).filter(field => field !== 'version'),
  descends: descendsByVersion,
}

const role: ObjectKind<RoleRow> = {
  noun: 'node',
  shape: roleRow,
  initial: {},
  name: (_, key, records) => nodeName(records, key.slice(ROLE_PREFIX.length)),
  differences: (a, b) => differences(a, b, ['role']),
}

const settings: ObjectKind<SettingsRow> = {
  noun: 'cluster',
  shape: settingsRow,
  initial: {},
  name: () => KEY_SETTINGS,
  differences: (a, b) => differences(a, b).filter(field => field !== 'version' && field !== 'updatedAt'),
  descends: descendsByVersion,
}

/** Managers discard the previous secrets as soon as they have those of a later row. */
const tokens: ObjectKind<z.output<typeof secretsRow>> = {
  noun: 'cluster',
  shape: secretsRow,
  initial: {},
  isNeverRestored: true,
  name: () => JOIN_TOKENS,
  differences: (a, b) => a.digest === b.digest ? [] : ['tokens'],
}

const BY_KIND: Partial<Record<KindName, ObjectKind>> = { services: service, policies: policy, networks: network,
  nodeSpecs: nodeSpec, secrets: content('secret'), configs: content('config'), roles: role, settings,
  joinTokens: tokens }

/** Undefined for a row that holds no such object, such as the previous version of a service. */
export function kindOf(place: Pick<Write, 'key' | 'table'>): ObjectKind | undefined {
  const kind = kindAt(place)
  return kind === undefined || (kind.key === undefined && place.key.includes('/')) ? undefined : BY_KIND[kind.name]
}

/** @param id or its start */
export function nodeName({ nodes, removed }: ClusterRecords, id: string): string {
  return [...nodes].find(([key]) => key.startsWith(id))?.[1].name
    ?? [...removed.values()].find(node => node.id.startsWith(id))?.name ?? id
}

/** A forced update, or another iteration of a job. */
function isRunAgain(a: ServiceRow, b: ServiceRow): boolean {
  const [first, second] = [a.spec.task, b.spec.task]
  return a.createdAt === b.createdAt && (first.force !== second.force || first.job?.startedAt !== second.job?.startedAt)
}

/** Both have a secret or config of one name, but with different contents. */
function differingPins(a: ServiceRow, { pins }: ServiceRow): string[] {
  return pinnedContents(a).filter(({ digest, id }) => (pins?.[id]?.digest ?? digest) !== digest)
    .map(({ kind, name }) => `${kind}s.${name}`)
}

function protectionOf({ defaultDeny, encrypted }: NetworkRow): number {
  return 2 * Number(encrypted === true) + Number(defaultDeny === true)
}

function descendsByVersion(row: { version?: number | undefined }, earlier: { version?: number | undefined }): false
  | null {
  return (row.version ?? Infinity) <= (earlier.version ?? 0) ? false : null
}

function differences<T extends object>(a: T, b: T,
  fields = Object.keys({ ...a, ...b }) as (keyof T & string)[]): string[] {
  return fields.filter(field => !isDeepStrictEqual(a[field], b[field])).flatMap(field =>
    field === 'labels' ? differingLabels({ ...a[field] as object }, { ...b[field] as object }) : field
  )
}

function differingLabels(a: Record<string, string>, b: Record<string, string>): string[] {
  return Object.keys({ ...a, ...b }).filter(key => a[key] !== b[key]).map(key => `labels.${key}`)
}
