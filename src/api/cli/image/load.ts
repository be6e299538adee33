// tapmesh image load: images of an archive, for nodes that reach no registry.
import { createWriteStream } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pipeline } from 'node:stream/promises'
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { type Client } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Load images from an archive created by `docker save` or `podman save`.')
    .option('-i, --input <file>', 'read from this archive (default: stdin)')
    .action(async ({ input }: { input?: string }) => {
      const client = clientOf(command)
      const names = await (input === undefined ? loadInput(client) : client.loadImages(resolve(input)))
      print(names.map(name => `Loaded image: ${name}`).join('\n'))
    })
  addExample(command, 'tapmesh image load -i app.tar', 'ssh build podman save app | tapmesh image load')
}

/** The daemon reads files, and of no size that would fit a request. */
async function loadInput(client: Client): Promise<string[]> {
  if (process.stdin.isTTY) throw new UsageError('stdin is a terminal; specify an archive with --input or pipe one in')
  const folder = await mkdtemp(join(tmpdir(), 'tapmesh-load-'))
  try {
    const path = join(folder, 'images.tar')
    await pipeline(process.stdin, createWriteStream(path, { mode: 0o600 }))
    return await client.loadImages(path)
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}
