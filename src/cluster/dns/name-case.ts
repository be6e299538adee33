// DNS ignores case, so two services or two networks must differ by more than that.
import { ConflictError } from '../../base/errors.ts'

/**
 * Call it only for new objects: older releases created such pairs.
 * @throws ConflictError
 */
export function checkNameCase(kind: 'network' | 'service', name: string, existing: readonly string[]): void {
  const other = existing.find(one => one !== name && one.toLowerCase() === name.toLowerCase())
  if (other === undefined) return
  throw new ConflictError(
    `${kind} "${other}" already exists, and DNS cannot distinguish "${name}" from it; `
      + 'choose a name that differs by more than case',
    { name },
  )
}
