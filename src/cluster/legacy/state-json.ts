// Below feature level 3, a node keeps its whole local state in state.json, with format 1.
import { z } from 'zod'
import { ConflictError } from '../../base/errors.ts'

const list = z.array(z.unknown())

/** Its records and settings are checked one by one, so that a damaged one does not lose the others. */
export const stateJson = z.looseObject({
  format: z.literal(1),
  nextPortId: z.int(),
  networks: list,
  vteps: list,
  tasks: list,
})

/**
 * @param tables keyed by the kinds of records
 * @param settings keyed by the names of the settings
 * @returns the rows of state.db, in which records have no key yet
 */
export function rowsOfStateJson<Kind extends string>(json: z.output<typeof stateJson>, tables: Record<Kind, unknown>,
  settings: object): { kind: Kind | 'settings'; key: string; value: unknown }[] {
  return Object.entries(json).flatMap<{ kind: Kind | 'settings'; key: string; value: unknown }>(([name, value]) => {
    if (name in tables) return (value as unknown[]).map(record => ({ kind: name as Kind, key: '', value: record }))
    return name in settings ? [{ kind: 'settings', key: name, value }] : []
  })
}

/** @throws ConflictError if such a release would leave devices and rules behind, or advertise another address */
export function stateJsonOf(state: Readonly<{ exposures: readonly unknown[]; clusterAddresses: unknown }>): string {
  if (state.exposures.length > 0) {
    throw new ConflictError('cannot export the state: older releases cannot expose networks to the host; '
      + 'start the daemon and run `tapmesh network hide` for each exposed network')
  }
  if (state.clusterAddresses !== null) {
    throw new ConflictError('cannot export the state: older releases support neither NAT nor a separate data path '
      + 'address; start the daemon and run `tapmesh leave`')
  }
  return JSON.stringify({ format: 1, ...state }, null, 1)
}
