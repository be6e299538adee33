// tapmesh image tag: gives an image of this node another name.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Add a tag to an image on this node. The image is then not removed automatically.')
    .argument('<name>', 'image name or ID')
    .argument('<tag>', 'new name, as NAME[:TAG]')
    .action((name: string, tag: string) => clientOf(command).tagImage(name, tag))
  addExample(command, 'tapmesh image tag nginx:1.27 web:stable')
}
