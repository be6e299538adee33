// The size limits of a service: its own, and the lower one of older releases.
import { LimitError } from '../../../base/errors.ts'
import { supports } from '../../../cluster/features/level.ts'
import { LARGE_VALUE_OCTETS_MAX, VALUE_OCTETS_MAX } from '../../../cluster/tables/rows.ts'
import type { NodeRow } from '../../store/records/shapes.ts'

const SHORTEN = 'shorten its command, environment or labels'

/**
 * @param value the row of the service
 * @param nodes that have to read it, also those that are down
 * @throws LimitError
 */
export function checkLength(name: string, { length }: Uint8Array, nodes: Iterable<NodeRow> = []): void {
  if (length > LARGE_VALUE_OCTETS_MAX) {
    throw new LimitError(`service "${name}" is too large (${length} bytes, limit ${LARGE_VALUE_OCTETS_MAX}); `
      + `${SHORTEN}, or move data into a config`, { service: name })
  }
  if (length <= VALUE_OCTETS_MAX) return
  const older = [...nodes].filter(node => !supports(node, 'largeRows')).map(node => node.name).sort()
  if (older.length === 0) return
  throw new LimitError(`service "${name}" is too large (${length} bytes, limit ${VALUE_OCTETS_MAX}) for the older `
    + `release on ${older.join(', ')}; upgrade or remove ${older.length === 1 ? 'that node' : 'those nodes'}, `
    + `or ${SHORTEN}`, { service: name })
}
