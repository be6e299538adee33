// What `address create` and `address update` print.
import type { FloatingAddressChanged } from '../../client.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'

export function reportChange({ address, warnings }: FloatingAddressChanged): void {
  for (const warning of warnings) complain(`warning: ${warning}`)
  print(address)
}
