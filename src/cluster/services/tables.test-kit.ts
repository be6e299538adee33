// The tables that simulations of services need.
import { TABLE_LEASE, TABLE_NODE_SPEC, TABLE_REQUEST, TABLE_ROLLOUT, TABLE_SERVICE, TABLE_TASK } from './rows.ts'
import { TABLE_VOLUME } from './volume-rows.ts'

export const SERVICE_TABLES = [
  { name: TABLE_SERVICE, owned: false, allowsLarge: true },
  ...[TABLE_ROLLOUT, TABLE_NODE_SPEC, TABLE_LEASE].map(name => ({ name, owned: false })),
  ...[TABLE_TASK, TABLE_REQUEST].map(name => ({ name, owned: true })),
]

export const VOLUME_TABLE = { name: TABLE_VOLUME, owned: false }
