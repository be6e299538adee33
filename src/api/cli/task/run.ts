// tapmesh run: starts a task, and stays with it unless told to detach.
import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { TaskRun } from '../../client.ts'
import { GRACE_MS_MAX } from '../../limits.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { refuseOption } from '../docker-words.ts'
import { environmentIn } from '../env-file.ts'
import { ExitError } from '../failure.ts'
import { addHelpTopics } from '../help-topics.ts'
import { addImageOptions, type ImageOptions, imageWords } from '../image-words.ts'
import { addMountOptions, type MountOptions, mountsOf } from '../mounts.ts'
import { print } from '../output.ts'
import { addRunResourceOptions, type RunResourceOptions, runResourcesOf } from '../resource-words.ts'
import {
  addExample, addHealthOptions, collect, contentOf, duration, environmentOf, healthOf,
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
    .description("Run an image or a program on this node, in its own network namespace. Without -d, streams the task's "
      + 'output and exits with its exit code, or 125 if it cannot start. Ctrl-C is forwarded to the task; a second '
      + 'Ctrl-C detaches. Without a command, creates only the namespace.')
    .argument('[command...]', 'image or program, followed by its arguments')
    .option('-d, --detach', 'run in the background and print the task ID')
    .option('-i, --interactive', 'keep stdin open and attach it')
    .option('-t, --tty', 'allocate a pseudo-TTY')
    .option('--detach-keys <keys>', `key sequence for detaching, such as ctrl-a,d (default: ${DETACH_KEYS})`)
    .option('--rm', 'remove the task and its anonymous volumes when it exits')
    .option('--name <name>', 'task name (default: generated)')
    .option('--network <network[,ip=address]>', 'attach to a network (repeatable; the interfaces are eth0, eth2, …)',
      collect)
    .option('-e, --env <key=value>', 'set an environment variable; KEY alone takes the value from the current '
      + 'environment (repeatable)', collect)
    .option('--env-file <file>', 'read environment variables from a file, one per line; --env overrides them', collect)
    .option('--secret <secret>', 'mount a secret as a file (repeatable; managers only)',
      collect)
    .option('--config <config>', 'mount a config as a file (repeatable; managers only)', collect)
    .option('-w, --workdir <directory>', 'working directory')
    .option('-u, --user <name[:group]>', "user and group, by name or ID (default: the image's user, or root)")
    .option('--hostname <name>', 'task hostname (default: the first 12 characters of the task ID)')
    .option('-l, --label <key=value>', 'set a label (repeatable)', collect)
    .option('--stop-grace-period <duration>', 'time between SIGTERM and SIGKILL (default: '
      + '10s)', duration('--stop-grace-period', GRACE_MS_MAX))
    .option('--stop-timeout <seconds>', 'same as --stop-grace-period, in seconds',
      wholeNumber('--stop-timeout', 0, GRACE_MS_MAX / 1000))
    .option('--runtime <name>', 'process for a host process, or crun to run inside --rootfs (default: crun with '
      + '--rootfs, otherwise process)')
    .option('--rootfs <directory>', 'run in a container with this root filesystem, such as an unpacked image; requires '
      + 'crun')
    .option('--promiscuous', 'allow the task to send from MAC and IP addresses other than its own')
  addImageOptions(command)
  addRunResourceOptions(command)
  addHealthOptions(command)
  refuseOption(command, '-p, --publish <port>', 'only services can publish ports; use `tapmesh service create -p '
    + '8080:80 -- COMMAND`')
  addMountOptions(command)
  command
    .option('-v, --volume <source:target[:ro]>', 'mount a named volume or a host path (starting with / or ., created '
      + 'if missing); a target alone mounts an anonymous volume (repeatable)',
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
  addHelpTopics(command, 'Image or program', 'Mounts', 'Secrets and configs', 'Units')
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
