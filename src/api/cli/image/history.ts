// tapmesh image history: the build steps of an image, in Docker's columns.
import type { Command } from 'commander'
import type { ImageStep } from '../../../daemon/runtime/images/views.ts'
import { clientOf } from '../connect.ts'
import { addListOptions, type Listing, type ListOptions, printList } from '../listing.ts'
import { cut, elapsedText, shortId, sizeText } from '../../values/text.ts'
import { addExample } from '../words.ts'

const INSTRUCTION_COLUMNS = 45

const LISTING: Listing<ImageStep> = {
  columns: {
    ID: { heading: 'IMAGE',
      of: ({ id }, { isWhole }) => id === null ? '<missing>' : isWhole ? `sha256:${id}` : shortId(id) },
    CreatedSince: { heading: 'CREATED', of: ({ createdAt }, { nowMs }) => `${elapsedText(createdAt, nowMs)} ago` },
    CreatedAt: { heading: 'CREATED AT', of: ({ createdAt }) => createdAt },
    CreatedBy: { heading: 'CREATED BY',
      of: ({ createdBy }, { isWhole }) => isWhole ? createdBy : cut(createdBy, INSTRUCTION_COLUMNS) },
    Size: { heading: 'SIZE', of: ({ bytes }) => sizeText(bytes) },
    Comment: { heading: 'COMMENT', of: ({ comment }) => comment },
  },
  table: ['ID', 'CreatedSince', 'CreatedBy', 'Size', 'Comment'],
  quiet: 'ID',
}

export function define(command: Command): void {
  command.argument('<name>', 'image name or ID')
  command.action(async (name: string, options: ListOptions) =>
    printList(LISTING, await clientOf(command).imageHistory(name), options)
  )
  addListOptions(command, LISTING)
  addExample(command, 'tapmesh image history --no-trunc nginx:1.27')
}
