// tapmesh init: the first node of a cluster. It prints what the other machines are to say.
import { type Command, Option } from 'commander'
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import type { ClusterUpdate } from '../../schema/schema.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { addExample, collect } from '../words.ts'
import { addAddressOptions, addressesOf, type AddressOptions } from './address-options.ts'
import { onPartitionOption } from './update.ts'

type Options = AddressOptions & {
  cluster?: string
  defaultAddrPool?: string[]
  defaultAddrPoolMaskLength?: string
  forceNewCluster?: boolean
  insecure?: boolean
  onPartition?: ClusterUpdate['onPartition']
  encryptIngress?: boolean
  sealIngress?: boolean
}

export function define(command: Command): void {
  addAddressOptions(command, "the host's only address")
  command
    .description('Initialize a cluster with this node as its first manager.')
    .option('--cluster <name>', 'cluster name (default: "tapmesh")')
    .option('--default-addr-pool <cidr>', 'range from which networks get their subnets (repeatable; default: 10.0.0.0/8)',
      collect)
    .option('--default-addr-pool-mask-length <length>', 'prefix length of those subnets (default: 24)')
    .addOption(onPartitionOption(' (default: majority)'))
    .addOption(new Option('--force-new-cluster', 'after a majority of the managers was lost, make this one the only '
      + 'manager; all objects and tasks stay').conflicts(['cluster', 'defaultAddrPool', 'defaultAddrPoolMaskLength',
      'insecure', 'encryptIngress', 'sealIngress', 'onPartition']))
    .option('--insecure', 'disable gossip encryption, for debugging on a trusted network only')
    .addOption(new Option('--encrypt-ingress', 'encrypt routing mesh traffic between nodes').conflicts('insecure'))
    // The released name of --encrypt-ingress.
    .addOption(new Option('--seal-ingress').hideHelp().conflicts('insecure'))
    .action(async ({ cluster: name, insecure, encryptIngress, sealIngress, ...options }: Options) => {
      const { defaultAddrPool, defaultAddrPoolMaskLength: length, forceNewCluster, onPartition, ...addresses } = options
      const { cluster, notices = [], worker } = await clientOf(command)
        .initCluster({ ...addressesOf(addresses), name, insecure, addressPool: defaultAddrPool?.flatMap(one => one.split(',')),
          forceNewCluster, onPartition, subnetSize: length === undefined ? undefined : Number(length) })
      for (const notice of notices) complain(notice)
      if (forceNewCluster === true) {
        return print(`This node is now the only manager of cluster "${cluster.name}".\n`
          + 'Remove the nodes that are lost, then run `tapmesh node promote NODE` until there are three managers.')
      }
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
