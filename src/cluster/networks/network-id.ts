// The ID of a cluster network, which follows from its name.
import { idFromName } from '../../base/ids.ts'

export function networkIdOf(networkName: string): string {
  return idFromName('network', networkName)
}
