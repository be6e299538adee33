// tapmesh volume ls: Docker's columns.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import type { ClusterVolumeView, VolumeView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { addListOptions, exactly, labelled, type Listing, type ListOptions, part, printList } from '../listing.ts'
import { labelsText } from '../../values/text.ts'
import { addExample } from '../words.ts'
import { DRIVER, isDangling, SCOPE } from '../../docker/views/volume.ts'

const LISTING: Listing<VolumeView> = {
  columns: {
    Driver: { heading: 'DRIVER', of: () => DRIVER },
    Name: { heading: 'VOLUME NAME', of: ({ name }) => name },
    Scope: { heading: 'SCOPE', of: () => SCOPE },
    Mountpoint: { heading: 'MOUNTPOINT', of: ({ mountpoint }) => mountpoint },
    Labels: { heading: 'LABELS', of: ({ labels }) => labelsText(labels) },
    Links: { heading: 'LINKS', of: ({ tasks }) => String(tasks.length) },
  },
  table: ['Driver', 'Name'],
  quiet: 'Name',
  filters: {
    dangling: exactly(volume => String(isDangling(volume)), ['true', 'false']),
    driver: exactly(() => DRIVER),
    label: labelled(({ labels }) => labels),
    name: part(({ name }) => name),
  },
  labels: ({ labels }) => labels,
}

const CLUSTER_LISTING: Listing<ClusterVolumeView> = {
  columns: {
    Name: { heading: 'VOLUME NAME', of: ({ name }) => name },
    Node: { heading: 'NODE', of: ({ node }) => node.name },
    Services: { heading: 'SERVICES', of: ({ services }) => services.join(', ') },
    Storage: { heading: 'STORAGE', of: ({ storage = 'local' }) => storage },
  },
  table: ['Name', 'Node', 'Services'],
  quiet: 'Name',
  filters: { name: part(({ name }) => name), node: exactly(({ node }) => node.name) },
}

export function define(command: Command): void {
  command.option('--cluster', 'list the named volumes of all nodes, with the fields .Name, .Node, .Services and '
    + '.Storage, and the filters name and node')
    .option('-a, --all', 'with --cluster, include shared and disposable volumes')
  addListOptions(command, LISTING)
  command.action(async (options: ListOptions & { all?: boolean; cluster?: boolean }) => {
    if (options.all === true && options.cluster !== true) throw new UsageError('--all applies only with --cluster')
    const client = clientOf(command)
    if (options.cluster !== true) return printList(LISTING, await client.volumes(), options)
    const table = [...CLUSTER_LISTING.table, ...options.all === true ? ['Storage'] : []]
    printList({ ...CLUSTER_LISTING, table }, await client.clusterVolumes(options.all), options)
  })
  addExample(command, 'tapmesh volume ls', 'tapmesh volume ls --cluster', 'tapmesh volume ls -q --filter dangling=true',
    "tapmesh volume ls --format '{{.Name}} {{.Mountpoint}}'")
}
