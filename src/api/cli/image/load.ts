// tapmesh image load: loads images from an archive, for nodes that cannot reach a registry.
import { mkdtemp, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Command } from 'commander'
import { type Client } from '../../client.ts'
import { openArchive, writeArchive } from '../archive-files.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Load images from an archive created by `docker save` or `podman save`.')
    .option('-i, --input <file>', 'read from this archive (default: stdin)')
    .action(async ({ input = '-' }: { input?: string }) => {
      const client = clientOf(command)
      const path = await pathForDaemon(input)
      const names = await (path === null ? loadCopy(client, input) : client.loadImages(path))
      print(names.map(name => `Loaded image: ${name}`).join('\n'))
    })
  addExample(command, 'tapmesh image load -i app.tar', 'ssh build podman save app | tapmesh image load')
}

/**
 * Returns null if the daemon cannot read the file itself: podman seeks in it, and treats a colon as the start of an
 * image name.
 */
async function pathForDaemon(input: string): Promise<string | null> {
  const path = resolve(input)
  if (input === '-' || /[:\uFFFD]|^\/(?:dev\/fd\/|dev\/stdin$|proc\/)/u.test(path)) return null
  const found = await stat(path).catch(() => null) // the daemon may have the permission that this user lacks
  return found === null || found.isFile() || found.isDirectory() ? path : null
}

async function loadCopy(client: Client, input: string): Promise<string[]> {
  const archive = await openArchive(input)
  const directory = await mkdtemp(join(tmpdir(), 'tapmesh-load-'))
  try {
    const path = join(directory, 'images.tar')
    await writeArchive(archive, path)
    return await client.loadImages(path)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}
