// tapmesh system df: the disk space of images, tasks and volumes on this node.
import type { Command } from 'commander'
import type { KindUsage } from '../../../daemon/runtime/disk/views.ts'
import { clientOf } from '../connect.ts'
import { addListOptions, type Listing, type ListOptions, printList } from '../listing.ts'
import { shortId, sizeText } from '../../values/text.ts'
import { addExample } from '../words.ts'

type Typed<T> = T & Readonly<{ type: string }>

const TOTALS: Listing<Typed<KindUsage>> = {
  columns: {
    Type: { heading: 'TYPE', of: ({ type }) => type },
    TotalCount: { heading: 'TOTAL', of: ({ items }) => String(items.length) },
    Active: { heading: 'ACTIVE', of: ({ items }) => String(items.filter(({ isActive }) => isActive).length) },
    Size: { heading: 'SIZE', of: ({ bytes }) => sizeText(bytes) },
    Reclaimable: { heading: 'RECLAIMABLE',
      of: ({ bytes, reclaimableBytes }) =>
        sizeText(reclaimableBytes) + (bytes === 0 ? '' : ` (${Math.floor(100 * reclaimableBytes / bytes)}%)`) },
  },
  table: ['Type', 'TotalCount', 'Active', 'Size', 'Reclaimable'],
}

const ITEMS: Listing<Typed<KindUsage['items'][number]>> = {
  columns: {
    Type: { heading: 'TYPE', of: ({ type }) => type },
    ID: { heading: 'ID', of: ({ id, name }, { isWhole }) => id === name ? '' : isWhole ? id : shortId(id) },
    Name: { heading: 'NAME', of: ({ name }) => name || '<none>' },
    Active: { heading: 'ACTIVE', of: ({ isActive }) => isActive ? 'yes' : 'no' },
    Size: { heading: 'SIZE', of: ({ bytes }) => sizeText(bytes) },
  },
  table: ['Type', 'ID', 'Name', 'Active', 'Size'],
}

export function define(command: Command): void {
  command
    .description('Show the disk space of images, the writable layers of tasks, and volumes on this node. An image or '
      + 'volume is active if a task, a service or its rollback needs it. Logs and the data of volumes with driver '
      + 'options are not counted.')
    .option('-v, --verbose', 'list each object, largest first, with the fields Type, ID, Name, Active and Size')
    .action(async (options: ListOptions & { verbose?: boolean }) => {
      const { images, tasks, volumes } = await clientOf(command).diskUsage()
      const kinds = [{ type: 'Images', ...images }, { type: 'Tasks', ...tasks }, { type: 'Volumes', ...volumes }]
      if (options.verbose !== true) return printList(TOTALS, kinds, options)
      const all = kinds.flatMap(({ items, type }) => items.map(item => ({ type: type.slice(0, -1), ...item })))
      printList(ITEMS, all.sort((a, b) => b.bytes - a.bytes), options)
    })
  addListOptions(command, TOTALS)
  addExample(command, 'tapmesh system df', 'tapmesh system df -v')
}
