// tapmesh secret create, config create: prints the ID. The content comes from a file or stdin and goes through the
// daemon's socket, so it never appears on a command line.
import { createReadStream } from 'node:fs'
import type { Command } from 'commander'
import { LimitError, UsageError } from '../../../base/errors.ts'
import { readAtMost } from '../../../base/read-stream.ts'
import { errnoName, storageText } from '../../../base/storage-error.ts'
import { CONTENT_OCTETS_MAX } from '../../../cluster/secrets/limits.ts'
import { clientOf } from '../connect.ts'
import { addHelpTopics } from '../help-topics.ts'
import { print } from '../output.ts'
import { labelsOf } from '../../values/words.ts'
import { addExample, collect } from '../words.ts'
import { kindOf } from './text.ts'

type Options = { label?: string[]; templateDriver?: 'golang' }

export function define(command: Command): void {
  const kind = kindOf(command)
  const octetsMax = CONTENT_OCTETS_MAX[kind]
  command
    .description(`Create a ${kind} from a file or stdin. Its content cannot be changed: to rotate it, create a new `
      + `${kind} and run \`tapmesh service update\` with --${kind}-rm and --${kind}-add.`)
    .argument('<name>', `${kind} name`)
    .argument('[file]', `file to read, up to ${octetsMax / 1024} KiB, or "-" for stdin`)
    .option('-l, --label <key=value>', 'set a label (repeatable)', collect)
    .option('--template-driver <golang>', 'render the content as a Go template for each task of a service')
    .action(async (name: string, file: string | undefined, { label = [], templateDriver }: Options) => {
      if (file === undefined) {
        throw new UsageError(`no content for the ${kind}; specify a file, or "-" for stdin`)
      }
      const content = await contentOf(file, octetsMax)
      const body = { name, labels: labelsOf(label), data: content.toString('base64'), templateDriver }
      const client = clientOf(command)
      print((await (kind === 'secret' ? client.createSecret(body) : client.createConfig(body))).id)
    })
  addHelpTopics(command, 'Placeholders')
  addExample(command, ...kind === 'secret'
    ? ['tapmesh secret create db-password ./password.txt', 'tapmesh secret create -l app=db db-password - <password.txt']
    : ['tapmesh config create site.conf ./site.conf'])
}

/** @throws LimitError as soon as the content exceeds the limit */
async function contentOf(file: string, octetsMax: number): Promise<Buffer> {
  try {
    return await readAtMost(file === '-' ? process.stdin : createReadStream(file), octetsMax,
      () => new LimitError(`${file} is larger than the limit of ${octetsMax} bytes`))
  } catch (error) {
    const errno = errnoName(error)
    if (errno === null) throw error
    throw new UsageError(errno === 'ENOENT' ? `no such file: ${file}` : storageText('cannot read', file, errno))
  }
}
