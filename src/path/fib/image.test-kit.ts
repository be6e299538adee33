// Whole forwarding tables from lists of rows.
import type { PeerRow, RuleSetRow } from '../policy/rows.ts'
import { TableEditor } from './editor.ts'
import type { MemberRow, NetworkRow, PortRow, PublishedRow, RemoteRow, ServiceRow } from './rows.ts'
import { makeTables, type Tables } from './tables.ts'

export const INDEX_SEED = 0x7a6d6573

/** Of several rows that claim the same thing, the first one gets it. */
export type ImageRows = {
  generation: number
  networks: NetworkRow[]
  ports: PortRow[]
  members: MemberRow[]
  remotes?: readonly RemoteRow[]
  services?: readonly ServiceRow[]
  /** `mark` is that of the service. */
  published?: readonly (PublishedRow & { mark: number })[]
  /** Numbered from 1. */
  ruleSets?: readonly RuleSetRow[]
  peers?: readonly PeerRow[]
  firstTurn?: number
  seed?: number
}

export function buildTables(rows: ImageRows): Tables {
  const editor = new TableEditor(rows.seed ?? INDEX_SEED)
  const rank = (n: number): string => String(n).padStart(8, '0')
  rows.networks.forEach((row, n) => editor.setNetwork(n, row))
  for (const row of rows.ports) editor.setPort(row.slot, row)
  rows.members.toSorted((a, b) => a.network - b.network).forEach((row, n) => editor.setMember(String(n), row))
  rows.remotes?.forEach((row, n) => editor.setRemote(String(n), { ...row, rank: rank(n) }))
  rows.services?.forEach((row, n) => editor.setService(row.mark,
    { ...row, rank: rank(n), published: rows.published?.filter(({ mark }) => mark === row.mark) ?? [] }))
  rows.ruleSets?.forEach((row, n) => editor.policy.setRuleSet(n + 1, row))
  rows.peers?.forEach((row, n) => editor.policy.setPeer(rank(n), row))
  editor.setFirstTurn(rows.firstTurn ?? 0)
  editor.commit(rows.generation)
  return makeTables(editor.copy())
}
