// tapmesh join: this machine becomes a node of a cluster.
import { readFileSync } from 'node:fs'
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { addAddressOptions, addressesOf, type AddressOptions } from './address-options.ts'

type Options = AddressOptions & { token?: string; tokenFile?: string }

export function define(command: Command): void {
  command
    .description('Join a cluster. The token determines whether this node becomes a worker or a manager. If the cluster '
      + 'cannot reach the advertised address, the join fails and changes nothing. A node that is already a member needs '
      + 'no token: it reconnects to each specified node, and keeps its identity, role and tasks.')
    .argument('<host[:port]...>', 'addresses of cluster nodes, with IPv6 as [ADDRESS]:PORT; one reachable node is enough')
    .option('--token <token>', 'join token, as printed by `tapmesh join-token` on a manager')
    .option('--token-file <path>', 'read the token from a file, or "-" for stdin, to keep it out of the process list')
    .action(async (seeds: string[], { token, tokenFile, ...addresses }: Options) => {
      const cluster = await clientOf(command)
        .joinCluster({ token: tokenOf(token, tokenFile), seeds, ...addressesOf(addresses) })
      for (const notice of cluster.notices ?? []) complain(notice)
      print(`This node ${cluster.reconnected ? 'reconnected to' : 'joined'} the cluster "${cluster.name}" as a ${cluster.role}.`)
      // Docker Swarm's managers listen there, and who comes from there names it by habit.
      if (seeds.some(seed => seed.endsWith(':2377')) && !cluster.through.endsWith(':2377')) {
        complain(`port 2377 belongs to Docker Swarm; joined through ${cluster.through} instead`)
      }
    })
  addAddressOptions(command, 'the source address of the route to the host')
  addExample(command, 'tapmesh join --token TMTKN-1-... 192.168.56.11:7946',
    "tapmesh join --token TMTKN-1-... '[fd00:56::11]:7946'", 'tapmesh join 192.168.56.101 192.168.56.102')
}

function tokenOf(token: string | undefined, path: string | undefined): string | undefined {
  if (path === undefined) return token
  if (token !== undefined) throw new UsageError('specify either --token or --token-file, not both')
  return readFileSync(path === '-' ? 0 : path, 'utf8').trim()
}
