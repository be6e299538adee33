// Every kind of record in the shared tables. The tables, the signatures that their rows need, what needs a majority and
// the maps of ClusterRecords all follow from this list.
import type { z } from 'zod'
import { votersRow } from '../../../cluster/agreement/messages.ts'
import { FLOATING_PREFIX, floatingRow } from '../../../cluster/floating/rows.ts'
import { roleRow } from '../../../cluster/identity/roles.ts'
import { policyRow, TABLE_POLICY } from '../../../cluster/policy/rows.ts'
import { sealingRow, TABLE_SEALING } from '../../../cluster/sealing/rows.ts'
import { contentRow } from '../../../cluster/secrets/rows.ts'
import { leaseRow, nodeSpecRow, requestRow, rolloutRow, TABLE_LEASE, TABLE_NODE_SPEC, TABLE_REQUEST, TABLE_ROLLOUT,
  TABLE_SERVICE, TABLE_TASK, taskRow } from '../../../cluster/services/rows.ts'
import { serviceRow } from '../../../cluster/services/service-codec.ts'
import { TABLE_VOLUME, volumeRow } from '../../../cluster/services/volume-rows.ts'
import type { TableSpec, Write } from '../../../cluster/tables/events.ts'
import { RESTARTS_TABLE } from '../../../cluster/tables/restarts.ts'
import { KEY_SETTINGS, KEY_VOTERS, ROLE_PREFIX, settingsRow, VERSION_PREFIX, versionRow } from './cluster-rows.ts'
import { endpointRow, KEY_FORGOTTEN, KEY_RING, KEY_SECRETS, LOST_PREFIX, lostRow, networkRow, nodeRow, ownerOf,
  portsRow, removedKey, removedRow, subnetsRow, TABLE_CLUSTER, TABLE_ENDPOINT, TABLE_NETWORK, TABLE_NODE, TABLE_PORTS,
  TABLE_SUBNETS } from './shapes.ts'

/**
 * - `majority`: managers, through the agreement if the cluster has voters
 * - `manager`: any manager alone, on every side of a partition
 * - `node`: the node in the key, which signs it; a manager may delete it
 * - `unsigned`: the node in the key. These rows are many, and rely on the encryption of gossip.
 */
export type Writer = 'majority' | 'manager' | 'node' | 'unsigned'

type Kind = Readonly<{
  table: string
  writer: Writer
  /** In a table of several kinds: the key, or its start if this ends with a slash. */
  key?: string
  /** With a shape, ClusterRecords has a map under the name of the kind. */
  shape?: z.ZodType<object>
  /** The key in that map. Default: that of the row. */
  idOf?: (key: string) => string
  /** A node's rows are hidden while it is down, unless this is set. */
  outlastsNode?: true
  allowsLarge?: true
}>

const afterSlash = (key: string): string => key.slice(key.indexOf('/') + 1)

export const KINDS = {
  /** As the nodes wrote them, with the roles of their certificates. */
  nodeRows: { table: TABLE_NODE, writer: 'node', shape: nodeRow, idOf: ownerOf },
  /** By network ID. */
  networks: { table: TABLE_NETWORK, writer: 'majority', shape: networkRow },
  /** By "NODE/PORT". */
  endpoints: { table: TABLE_ENDPOINT, writer: 'unsigned', shape: endpointRow },
  subnets: { table: TABLE_SUBNETS, writer: 'unsigned', shape: subnetsRow, idOf: ownerOf },
  ports: { table: TABLE_PORTS, writer: 'unsigned', shape: portsRow, idOf: ownerOf },
  /** By node ID: promotions and demotions. */
  roles: { table: TABLE_CLUSTER, key: ROLE_PREFIX, writer: 'majority', shape: roleRow, idOf: afterSlash },
  removed: { table: TABLE_CLUSTER, key: removedKey(''), writer: 'majority', shape: removedRow },
  voters: { table: TABLE_CLUSTER, key: KEY_VOTERS, writer: 'majority', shape: votersRow },
  settings: { table: TABLE_CLUSTER, key: KEY_SETTINGS, writer: 'majority', shape: settingsRow },
  lostChanges: { table: TABLE_CLUSTER, key: LOST_PREFIX, writer: 'majority', shape: lostRow },
  /** By table. */
  removedVersions: { table: TABLE_CLUSTER, key: VERSION_PREFIX, writer: 'majority', shape: versionRow,
    idOf: afterSlash },
  /** By address. */
  floating: { table: TABLE_CLUSTER, key: FLOATING_PREFIX, writer: 'majority', shape: floatingRow, idOf: afterSlash },
  joinTokens: { table: TABLE_CLUSTER, key: KEY_SECRETS, writer: 'majority' },
  forgotten: { table: TABLE_CLUSTER, key: KEY_FORGOTTEN, writer: 'majority' },
  /** Key rings merge by their own order. */
  keyRing: { table: TABLE_CLUSTER, key: KEY_RING, writer: 'manager' },
  volumeRows: { table: TABLE_VOLUME, writer: 'node', shape: volumeRow, outlastsNode: true },
  /** By service ID, and by previousKey() and tombstoneKey() of it. */
  services: { table: TABLE_SERVICE, writer: 'majority', shape: serviceRow, allowsLarge: true },
  /** By service ID. */
  rollouts: { table: TABLE_ROLLOUT, writer: 'majority', shape: rolloutRow },
  /** By node ID. */
  nodeSpecs: { table: TABLE_NODE_SPEC, writer: 'majority', shape: nodeSpecRow },
  /** By leaseKey(). */
  leases: { table: TABLE_LEASE, writer: 'manager', shape: leaseRow },
  /** By taskKey(). */
  tasks: { table: TABLE_TASK, writer: 'unsigned', shape: taskRow },
  /** By "NODE/REQUEST". */
  requests: { table: TABLE_REQUEST, writer: 'unsigned', shape: requestRow },
  secrets: { table: 'secret', writer: 'majority', shape: contentRow },
  configs: { table: 'config', writer: 'majority', shape: contentRow },
  /** By policy ID. */
  policies: { table: TABLE_POLICY, writer: 'majority', shape: policyRow, allowsLarge: true },
  /** By "NODE/NETWORK". */
  sealings: { table: TABLE_SEALING, writer: 'node', shape: sealingRow },
  restarts: { table: RESTARTS_TABLE, writer: 'node' },
} as const satisfies Record<string, Kind>

export type KindName = keyof typeof KINDS
type Place = Pick<Write, 'key' | 'table'>

const BY_TABLE = Map.groupBy(
  Object.entries<Kind>(KINDS).map(([name, kind]) => ({ ...kind, name: name as KindName })),
  ({ table }) => table,
)

export const SHARED_TABLES: readonly TableSpec[] = [...BY_TABLE].map(([name, [kind]]) => ({
  name,
  owned: !isManagers(kind!.writer) && kind!.outlastsNode !== true,
  allowsLarge: kind!.allowsLarge === true,
}))

export const AGREED_TABLES: readonly string[] = [...BY_TABLE]
  .flatMap(([name, kinds]) => kinds.some(({ writer }) => writer === 'majority') ? [name] : [])

export function kindAt({ key, table }: Place): Kind & Readonly<{ name: KindName }> | undefined {
  return BY_TABLE.get(table)?.find(kind =>
    kind.key === undefined || (kind.key.endsWith('/') ? key.startsWith(kind.key) : key === kind.key)
  )
}

/** A later release may add keys to a table. The table `epochs` has no kind, because the tables themselves keep it. */
export function writerOf(place: Place): Writer {
  return kindAt(place)?.writer ?? (BY_TABLE.has(place.table) ? 'majority' : 'node')
}

export function isManagers(writer: Writer): boolean {
  return writer === 'majority' || writer === 'manager'
}

export function needsMajority(place: Place): boolean {
  return writerOf(place) === 'majority'
}
