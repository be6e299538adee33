// tapmesh run: starts a task, and stays with it unless told to detach.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { labelWarnings } from '../../../cluster/services/spec/labels.ts'
import type { TaskRun } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { refuseOption } from '../docker-words.ts'
import { complain, ExitError } from '../failure.ts'
import { addFlags } from '../flag-table.ts'
import { addHelpTopics } from '../help-topics.ts'
import { imageWords } from '../image-words.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { DETACH_KEYS, parseDetachKeys } from '../../values/detach-keys.ts'
import { runInForeground, startTask } from './foreground.ts'
import { runInteractive } from './interactive.ts'

type Options = { interactive?: boolean; detachKeys?: string; detach?: boolean; rm?: boolean }

export function define(command: Command): void {
  command
    .description("Run an image or a program on this node, in its own network namespace. Without -d, streams the task's "
      + 'output and exits with its exit code, or 125 if it cannot start. Ctrl-C is forwarded to the task; a second '
      + 'Ctrl-C detaches. Without a command, creates only the namespace.')
    .argument('[command...]', 'image or program, followed by its arguments')
    .option('-d, --detach', 'run in the background and print the task ID')
    .option('-i, --interactive', 'keep stdin open and attach it')
    .option('--detach-keys <keys>', `key sequence for detaching, such as ctrl-a,d (default: ${DETACH_KEYS})`)
    .option('--rm', 'remove the task and its anonymous volumes when it exits')
  const requestOf = addFlags(command, 'run')
  for (const key of ['ip', 'ip6']) {
    refuseOption(command, `--${key} <address>`, `an address belongs to one network; use --network NETWORK,${key}=ADDRESS`)
  }
  command
    .passThroughOptions()
    .action(async (words: string[], options: Options) => {
      const client = clientOf(command)
      const request = requestOf()
      const body: TaskRun = {
        networks: [], runtime: request.rootfs === undefined ? 'process' : 'crun', stdin: stdinOf(options),
        remove: options.rm, ...request, ...imageWords(command, words, request),
      }
      for (const line of labelWarnings('task', body)) complain(line)
      const hasProcess = words.length > 0 || body.image !== undefined
      const detachKeys = parseDetachKeys(options.detachKeys ?? DETACH_KEYS)
      if (hasProcess && options.detach !== true && (body.tty ?? options.interactive) === true) {
        throw new ExitError(await runInteractive(client, body, detachKeys))
      }
      if (hasProcess && options.detach !== true) {
        if (body.logDriver === 'none') {
          throw new UsageError('--log-driver none discards the output that `run` would show; add -d, or -i to attach')
        }
        throw new ExitError(await runInForeground(client, body))
      }
      const { id } = await startTask(client, body)
      print(id)
    })
  addHelpTopics(command, 'Image or program', 'Mounts', 'Secrets and configs', 'Units')
  addExample(command, 'tapmesh run -d --name web --network mynet -- tapmesh whoami --port 80',
    'tapmesh run --rm --network mynet,ip=10.0.1.8 -- ping -c 3 10.0.1.2',
    'tapmesh run -it --rm --network mynet alpine sh',
    'tapmesh run -d --network mynet --rootfs /srv/alpine --user nobody -- httpd -f',
    'tapmesh run -d --network mynet -v data:/var/lib/app --read-only --tmpfs /tmp -- app')
}

/** Who starts it and stays ends its input, as Docker has it. */
function stdinOf({ detach, interactive }: Options): TaskRun['stdin'] {
  if (interactive !== true) return undefined
  return detach === true ? 'open' : 'once'
}
