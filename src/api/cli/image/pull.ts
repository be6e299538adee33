// tapmesh image pull: prints the name with its registry, like the last line of `docker pull`.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { showingPulls } from './progress.ts'

export function define(command: Command): void {
  command
    .description('Download an image to this node. Tasks pull their images automatically. Short names, mirrors and '
      + 'registries without TLS are configured in /etc/containers/registries.conf.')
    .argument('<image>', '[REGISTRY/]NAME[:TAG|@DIGEST]')
    .option('-q, --quiet', 'suppress progress output')
    .action(async (name: string, { quiet }: { quiet?: boolean }) => {
      const client = clientOf(command)
      const pulling = client.pullImage(name)
      const { digests, id, names } = await (quiet === true ? pulling : showingPulls(client, pulling))
      print(names[0] ?? digests[0] ?? id)
    })
  addExample(command, 'tapmesh image pull docker.io/library/nginx:1.27')
}
