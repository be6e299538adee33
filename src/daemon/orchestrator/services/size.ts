// The size limit of a service.
import { LimitError } from '../../../base/errors.ts'
import { LARGE_VALUE_OCTETS_MAX } from '../../../cluster/tables/rows.ts'

/** @param value the row of the service @throws LimitError */
export function checkLength(name: string, { length }: Uint8Array): void {
  if (length <= LARGE_VALUE_OCTETS_MAX) return
  throw new LimitError(`service "${name}" is too large (${length} bytes, limit ${LARGE_VALUE_OCTETS_MAX}); `
    + 'shorten its command, environment or labels, or move data into a config', { service: name })
}
