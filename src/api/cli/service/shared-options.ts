// The options of `service create` and `service update`.
import type { Command } from 'commander'
import { addFlags } from '../flag-table.ts'
import { REGISTRY_AUTH_HELP } from '../image/registry-auth.ts'

/** Those that are not part of the request. */
export type ServiceOptions = { withRegistryAuth?: boolean; detach?: boolean; quiet?: boolean }

export function addServiceOptions<V extends 'create' | 'update'>(command: Command, verb: V) {
  const requestOf = addFlags(command, verb)
  command
    .option('--with-registry-auth', REGISTRY_AUTH_HELP)
    .option('-d, --detach', 'exit immediately instead of waiting for the service to converge')
    .option('-q, --quiet', 'suppress progress output')
  return requestOf
}
