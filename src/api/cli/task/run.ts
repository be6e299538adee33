// tapmesh run: starts a task, and stays with it unless told to detach.
import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { TaskRun } from '../../client.ts'
import { GRACE_MS_MAX } from '../../limits.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { refuseOption } from '../docker-words.ts'
import { environmentIn } from '../env-file.ts'
import { ExitError } from '../failure.ts'
import { addImageOptions, type ImageOptions, imageWords } from '../image-words.ts'
import { addMountOptions, type MountOptions, mountsOf } from '../mounts.ts'
import { print } from '../output.ts'
import { addRunResourceOptions, type RunResourceOptions, runResourcesOf } from '../resource-words.ts'
import {
  addExample, addHealthOptions, collect, CONTENT_WORDS, contentOf, duration, environmentOf, healthOf,
  type HealthOptions, labelsOf, networkOf, wholeNumber,
} from '../words.ts'
import { DETACH_KEYS, parseDetachKeys } from './detach-keys.ts'
import { runInForeground, startTask } from './foreground.ts'
import { runInteractive } from './interactive.ts'

/** What else it may be, the daemon refuses with a list of those that there are. */
type Runtime = TaskRun['runtime']

type Options = HealthOptions & ImageOptions & MountOptions & RunResourceOptions & {
  interactive?: boolean
  tty?: boolean
  detachKeys?: string
  detach?: boolean
  rm?: boolean
  name?: string
  network?: string[]
  env?: string[]
  envFile?: string[]
  secret?: string[]
  config?: string[]
  workdir?: string
  user?: string
  hostname?: string
  label?: string[]
  stopGracePeriod?: number
  stopTimeout?: number
  promiscuous?: boolean
}

export function define(command: Command): void {
  command
    .description('Run an image or a program in a network namespace of its own. Without -d its output is shown, '
      + 'Ctrl-C is passed on to it (a second one leaves it alone), and its exit code is ours: 125 '
      + 'if it could not be started. Without a command there is only the namespace.')
    .argument('[command...]', 'image or program, and its arguments; after "--" it is a program of this node')
    .option('-d, --detach', 'print the id and return')
    .option('-i, --interactive', 'let it read our stdin')
    .option('-t, --tty', 'give it a terminal; with -i it is ours')
    .option('--detach-keys <keys>', `leave it running by these keys (default: ${DETACH_KEYS})`)
    .option('--rm', 'remove the task when it has ended')
    .option('--name <name>', 'name of the task (default: one is made up)')
    .option('--network <network[,ip=address]>', 'network to join, in the order of eth0, eth2, …',
      collect)
    .option('-e, --env <key=value>', 'environment, any number of times', collect)
    .option('--env-file <file>', 'read variables from a file, one per line; --env overrides them', collect)
    .option(`--secret ${CONTENT_WORDS}`, 'secret that it sees as a file, on managers (default: /run/secrets/NAME)',
      collect)
    .option(`--config ${CONTENT_WORDS}`, 'config that it sees as a file, on managers (default: /NAME)', collect)
    .option('-w, --workdir <folder>', 'working directory')
    .option('-u, --user <name[:group]>', 'whose process it is, by names or numbers (default: root)')
    .option('--hostname <name>', 'its host name (default: the first 12 digits of its id)')
    .option('-l, --label <key=value>', 'label, any number of times', collect)
    .option('--stop-grace-period <duration>', 'from SIGTERM to SIGKILL, as 500ms or 1m30s '
      + '(default: 10s)', duration('--stop-grace-period', GRACE_MS_MAX))
    .option('--stop-timeout <seconds>', 'the same in seconds',
      wholeNumber('--stop-timeout', 0, GRACE_MS_MAX / 1000))
    .option('--runtime <name>', 'process: a process of the host (default); crun: inside --rootfs, '
      + 'by the OCI runtime crun')
    .option('--rootfs <folder>', 'unpacked root file system, such as that of a container image')
    .option('--promiscuous', 'let it send from addresses that are not its own')
  addImageOptions(command)
  addRunResourceOptions(command)
  addHealthOptions(command)
  refuseOption(command, '-p, --publish <port>', 'services publish ports, and tasks of run do not: '
    + 'tapmesh service create -p 8080:80 -- COMMAND')
  addMountOptions(command)
  command
    .option('-v, --volume <source:target[:ro]>', 'a folder of this node, made where it is missing, or a volume',
      collect)
    .passThroughOptions()
    .action(async (words: string[], options: Options) => {
      const client = clientOf(command)
      const body = taskOf(imageWords(command, words, options), options)
      const hasProcess = words.length > 0 || options.image !== undefined
      const detachKeys = parseDetachKeys(options.detachKeys ?? DETACH_KEYS)
      if (hasProcess && options.detach !== true && (options.tty ?? options.interactive) === true) {
        throw new ExitError(await runInteractive(client, body, detachKeys))
      }
      if (hasProcess && options.detach !== true) {
        throw new ExitError(await runInForeground(client, body))
      }
      const { id } = await startTask(client, body)
      print(id)
    })
  addSocketOption(command)
  addExample(command, 'tapmesh run -d --name web --network mynet -- tapmesh whoami --port 80',
    'tapmesh run --rm --network mynet,ip=10.0.1.8 -- ping -c 3 10.0.1.2',
    'tapmesh run -it --rm --network mynet alpine sh',
    'tapmesh run -d --network mynet --rootfs /srv/alpine --user nobody -- httpd -f',
    'tapmesh run -d --network mynet -v data:/var/lib/app --read-only --tmpfs /tmp -- app')
}

function taskOf(asked: ReturnType<typeof imageWords>, options: Options): TaskRun {
  return {
    ...asked,
    name: options.name,
    networks: (options.network ?? []).map(networkOf),
    env: [...(options.envFile ?? []).flatMap(path => environmentIn(path)), ...environmentOf(options.env ?? [])],
    secrets: options.secret?.map(one => contentOf('--secret', one)),
    configs: options.config?.map(one => contentOf('--config', one)),
    workdir: options.workdir === undefined ? undefined : resolve(options.workdir),
    user: options.user,
    hostname: options.hostname,
    stopGraceMs: options.stopGracePeriod ?? millisecondsOf(options.stopTimeout),
    labels: labelsOf(options.label ?? []),
    runtime: (options.runtime ?? (options.rootfs === undefined ? 'process' : 'crun')) as Runtime,
    rootfs: options.rootfs === undefined ? undefined : resolve(options.rootfs),
    health: healthOf(options) ?? undefined,
    resources: runResourcesOf(options),
    mounts: mountsOf(options),
    readOnly: options.readOnly,
    tty: options.tty,
    stdin: stdinOf(options),
    promiscuous: options.promiscuous === true,
    remove: options.rm === true,
  }
}

/** Who starts it and stays ends its input, as Docker has it. */
function stdinOf({ detach, interactive }: Options): TaskRun['stdin'] {
  if (interactive !== true) return undefined
  return detach === true ? 'open' : 'once'
}

function millisecondsOf(seconds: number | undefined): number | undefined {
  return seconds === undefined ? undefined : seconds * 1000
}
