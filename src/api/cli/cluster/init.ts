// tapmesh init: the first node of a cluster. It prints what the other machines are to say.
import { type Command, Option } from 'commander'
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

type Options = {
  advertiseAddr?: string
  cluster?: string
  insecure?: boolean
  encryptIngress?: boolean
  sealIngress?: boolean
}

export function define(command: Command): void {
  command
    .description('Initialize a cluster with this node as its first manager.')
    .option('--advertise-addr <ip|dev>', 'underlay address or interface to advertise to other nodes and use for '
      + "tunnels (default: the configured underlay, or the host's only address)")
    .option('--cluster <name>', 'cluster name (default: "tapmesh")')
    .option('--insecure', 'disable gossip encryption, for debugging on a trusted network only')
    .addOption(new Option('--encrypt-ingress', 'encrypt routing mesh traffic between nodes').conflicts('insecure'))
    // The released name of --encrypt-ingress.
    .addOption(new Option('--seal-ingress').hideHelp().conflicts('insecure'))
    .action(async ({ advertiseAddr, cluster: name, insecure, encryptIngress, sealIngress }: Options) => {
      const { cluster, worker } = await clientOf(command)
        .initCluster({ advertise: advertiseAddr, name, insecure })
      if (encryptIngress === true || sealIngress === true) {
        await clientOf(command).createNetwork({ name: INGRESS_NETWORK, encrypted: true })
      }
      print(`Cluster initialized: current node (${cluster.nodeId}) is now a manager.\n\n`
        + 'To add a worker to this cluster, run the following command:\n\n'
        + `    ${worker.command}\n\n`
        + "To add a manager to this cluster, run 'tapmesh join-token manager' and follow the "
        + 'instructions.\n')
    })
  addExample(command, 'tapmesh init', 'tapmesh init --advertise-addr eth1 --cluster lab')
}
