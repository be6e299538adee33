// The options of `run`, `service create` and `service update` that set fields of their requests, in the order of the
// help. flag-table.ts turns them into options of a command.
import { resolve } from 'node:path'
import { UsageError } from '../../base/errors.ts'
import { DURATION_MS_MAX, GRACE_MS_MAX } from '../limits.ts'
import { environmentIn } from './env-file.ts'
import type { Flag, Verb } from './flag-table.ts'
import { mountOf, tmpfsOf, volumeOf } from './mounts.ts'
import { serviceAttachmentOf, taskAttachmentOf } from './network-attachment.ts'
import { memoryOf, nanoCpusOf, ulimitOf } from './resource-words.ts'
import { portsOf, targetOf, weightsOf } from './service/options.ts'
import { commandOf, contentOf, duration, environmentOf, labelsOf, wholeNumber } from './words.ts'

const RUN: readonly Verb[] = ['run']
const NEW: readonly Verb[] = ['run', 'create']
const SERVICE: readonly Verb[] = ['create', 'update']

const NUMBER_MAX = 2 ** 31 - 1
const PIDS_MAX = 4_194_304 // PID_MAX_LIMIT of linux/threads.h

const time = (option: string) => duration(option, DURATION_MS_MAX)
const count = (min = 0, max = NUMBER_MAX) => (option: string) => wholeNumber(option, min, max)
const each = (parse: (word: string) => unknown) => (words: string[]) => words.flatMap(word => parse(word))
const attachments = (parse: (word: string, option: string) => unknown) => (words: string[], option: string) =>
  words.map(word => parse(word, option))
const plain = (words: string[]) => words
const files = (words: string[], option: string) => words.map(word => contentOf(option, word))

export const TASK_FLAGS: readonly Flag[] = [
  { flags: '--name <name>', field: 'name', only: RUN, help: 'task name (default: generated)' },
  { flags: '--name <name>', field: 'name', only: ['create'],
    help: 'service name, a valid DNS label (default: generated)',
    hint: 'the name of a service cannot be changed; create a new service with `tapmesh service create --name`' },
  { flags: '--mode <mode>', field: 'mode', only: ['create'],
    help: 'replicated, global for one task per node, replicated-job or global-job (default: replicated)',
    hint: 'the mode of a service cannot be changed; create a new service with `tapmesh service create --mode`' },
  // The daemon checks the range.
  { flags: '--replicas <n>', field: 'replicas', only: SERVICE, help: 'number of tasks, or of completions of a job (default: 1)',
    parse: option => text => /^-?\d{1,9}$/.test(text) ? Number(text) : wholeNumber(option, 0, 1024)(text) },
  { flags: '--network <network[,ip=address]>', field: 'networks', only: RUN, list: attachments(taskAttachmentOf),
    help: 'attach to a network: [name=]NETWORK[,ip=ADDRESS][,ip6=ADDRESS]; the interfaces are eth0, eth2, …; host '
      + "shares the node's network instead" },
  { flags: '--network <network>', field: 'networks', only: SERVICE, list: attachments(serviceAttachmentOf),
    help: 'attach to a network: [name=]NETWORK[,alias=NAME]; the interfaces are eth0, eth2, …; host shares '
      + "the node's network instead",
    edit: { noun: 'a network', key: '<network>',
      list: attachments((word, option) => serviceAttachmentOf(word, option).network) } },
  { flags: '-p, --publish <port>', field: 'ports', only: SERVICE, list: each(portsOf), help: 'publish a port',
    edit: { noun: 'a published port', key: '<target[/udp]>', list: each(targetOf),
      how: ' by its target port; IP::TARGET removes it from one address' },
    hint: 'only services can publish ports; use `tapmesh service create -p 8080:80 -- COMMAND`' },
  { flags: '--endpoint-mode <mode>', field: 'endpointMode', only: SERVICE,
    help: 'vip for a virtual IP, or dnsrr for DNS round robin (default: vip)' },
  { flags: '--promiscuous', field: 'promiscuous', only: RUN,
    help: 'allow the task to send from MAC and IP addresses other than its own' },
  { flags: '-l, --label <key=value>', field: 'labels', list: labelsOf, help: 'set a label',
    edit: { noun: 'a label', key: '<key>' } },

  { flags: '--image <image>', field: 'image', help: 'image to run; any command and arguments are passed to it' },
  { flags: '--entrypoint <command>', field: 'entrypoint', parse: () => commandOf,
    help: "override the image's entrypoint; quote it as one argument" },
  { flags: '--args <command>', field: 'command', only: ['update'], parse: () => commandOf,
    help: "new command line, quoted as one argument; for an image, the entrypoint's arguments" },
  { flags: '--runtime <runtime>', field: 'runtime',
    help: 'process for a host process, or crun to run inside --rootfs' },
  { flags: '--rootfs <directory>', field: 'rootfs', parse: () => resolve,
    help: 'root filesystem for --runtime crun, such as an unpacked image, at this path on the node of the task' },
  { flags: '--env-file <file>', field: 'env', only: NEW, list: each(environmentIn),
    help: 'read environment variables from a file, one per line; --env overrides them',
    hint: '--env-file is only valid for service create; use --env-add for each variable' },
  { flags: '-e, --env <key=value>', field: 'env', list: environmentOf,
    help: 'set an environment variable; KEY alone takes the value from the current environment',
    edit: { noun: 'an environment variable', key: '<key>' } },
  { flags: '-w, --workdir <directory>', field: 'workdir', parse: () => resolve, help: 'working directory' },
  { flags: '-u, --user <name|uid[:group|gid]>', field: 'user',
    help: "user and group, by name or ID (default: the image's user, or root)" },
  { flags: '-t, --tty', field: 'tty', help: 'allocate a pseudo-TTY' },
  { flags: '--tty=false', field: 'tty', only: SERVICE, help: 'do not allocate a pseudo-TTY (default)' },
  { flags: '--hostname <name>', field: 'hostname',
    help: 'task hostname (default: the first 12 characters of the task ID)' },
  { flags: '--stop-grace-period <duration>', field: 'stopGraceMs', parse: option => duration(option, GRACE_MS_MAX),
    help: 'time between SIGTERM and SIGKILL (default: 10s)' },
  { flags: '--stop-timeout <seconds>', field: 'stopGraceMs', only: RUN, help: 'same as --stop-grace-period, in seconds',
    parse: option => text => wholeNumber(option, 0, GRACE_MS_MAX / 1000)(text) * 1000 },
  { flags: '--stop-signal <signal>', field: 'stopSignal', parse: () => text => text || null,
    help: "signal that stops the task (default: the image's, or SIGTERM)" },
  { flags: '--init', field: 'init', help: 'run an init process that forwards signals and reaps processes' },
  { flags: '--init=false', field: 'init', help: 'do not run an init process (default)' },
  { flags: '--cap-add <capability>', field: 'capAdd', list: plain, help: 'add a Linux capability, or ALL' },
  { flags: '--cap-drop <capability>', field: 'capDrop', list: plain, help: 'drop a Linux capability, or ALL' },
  { flags: '--group <group>', field: 'groups', list: plain, help: 'add a supplementary group, by name or ID',
    edit: { noun: 'a supplementary group', key: '<group>' } },
  { flags: '--group-add <group>', field: 'groups', only: RUN, list: plain, help: 'same as --group' },
  { flags: '--sysctl <key=value>', field: 'sysctls', list: labelsOf, help: 'set a namespaced kernel parameter',
    edit: { noun: 'a kernel parameter', key: '<key>' } },
  { flags: '--host <name:address>', field: 'hosts', list: plain, help: 'add an entry to /etc/hosts',
    edit: { noun: 'an entry of /etc/hosts', key: '<name[:address]>',
      addHelp: 'add an entry to /etc/hosts; to change an address, also specify --host-rm NAME' } },
  { flags: '--add-host <name:address>', field: 'hosts', only: RUN, list: plain, help: 'same as --host' },
  { flags: '--dns <address>', field: 'dns', list: plain, help: 'DNS server for names outside the cluster',
    edit: { noun: 'a DNS server', key: '<address>' } },
  { flags: '--dns-search <domain>', field: 'dnsSearch', list: plain, help: 'DNS search domain',
    edit: { noun: 'a DNS search domain', key: '<domain>' } },
  { flags: '--dns-option <option>', field: 'dnsOptions', list: plain, help: 'resolver option, such as ndots:2',
    edit: { noun: 'a resolver option', key: '<option>' } },
  { flags: '--container-label <key=value>', field: 'containerLabels', list: labelsOf, help: 'set a label on each task',
    edit: { noun: 'a task label', key: '<key>' } },

  { flags: '--log-driver <driver>', field: 'logDriver',
    help: 'json-file (default), local for 5 log files of 20m, or none to discard the output; replaces earlier log '
      + "options. Other drivers are ignored: logs stay on the task's node" },
  { flags: '--log-opt <key=value>', field: 'logOptions', list: labelsOf,
    help: "max-size=SIZE rotates the log at that size, such as 10m (default: the node's tasks.logMaxBytes); max-file=N "
      + 'keeps N files (default: 1 with max-size, otherwise 2)' },

  { flags: '--secret <secret>', field: 'secrets', list: files, help: 'mount a secret as a file; managers only',
    edit: { noun: 'a secret', key: '<name>' } },
  { flags: '--config <config>', field: 'configs', list: files, help: 'mount a config as a file; managers only',
    edit: { noun: 'a config', key: '<name>' } },
  { flags: '-v, --volume <source:target[:ro]>', field: 'mounts', only: RUN, list: each(volumeOf),
    help: 'mount a named volume or a host path (starting with / or ., created if missing); a target alone mounts an '
      + 'anonymous volume' },
  { flags: '--mount <mount>', field: 'mounts', list: each(mountOf), help: 'attach a volume, bind mount or tmpfs',
    edit: { noun: 'a mount', key: '<target>', how: ' by its target path' } },
  { flags: '--tmpfs <directory[:options]>', field: 'mounts', only: NEW, list: each(tmpfsOf), help: 'mount a tmpfs',
    hint: '--tmpfs is only valid for service create; use --mount-add type=tmpfs,target=DIRECTORY or --mount-rm '
      + 'DIRECTORY' },
  { flags: '--docker-api <access>', field: 'dockerApi',
    help: "what a bind mount of /var/run/docker.sock provides: tapmesh's Docker API with read-only or full access "
      + "(root on every node), or host for the socket of the host's Docker engine (default: read-only)" },
  { flags: '--read-only', field: 'readOnly',
    help: 'mount the root filesystem read-only, including /tmp; mounts stay writable' },
  { flags: '--read-only=false', field: 'readOnly', only: ['update'], help: 'make the root filesystem writable' },

  { flags: '-m, --memory <bytes>', field: 'resources.limitMemoryOctets', only: RUN, parse: memoryOf,
    help: 'same as --limit-memory' },
  { flags: '--cpus <n>', field: 'resources.limitNanoCpus', only: RUN, parse: nanoCpusOf, help: 'same as --limit-cpu' },
  { flags: '--pids-limit <n>', field: 'resources.limitPids', only: RUN, help: 'same as --limit-pids; -1 for unlimited',
    parse: option => text => text === '-1' ? 0 : wholeNumber(option, 0, PIDS_MAX)(text) },
  { flags: '--limit-memory <bytes>', field: 'resources.limitMemoryOctets', parse: memoryOf,
    help: 'memory limit per task, at least 6m; the task can use the same amount of swap' },
  { flags: '--limit-cpu <n>', field: 'resources.limitNanoCpus', parse: nanoCpusOf,
    help: 'CPU limit per task, such as 0.5' },
  { flags: '--limit-pids <n>', field: 'resources.limitPids', parse: count(0, PIDS_MAX),
    help: 'maximum number of processes and threads per task' },
  { flags: '--reserve-memory <bytes>', field: 'resources.reserveMemoryOctets', only: SERVICE, parse: memoryOf,
    help: 'place tasks only on nodes with this much unreserved memory' },
  { flags: '--reserve-cpu <n>', field: 'resources.reserveNanoCpus', only: SERVICE, parse: nanoCpusOf,
    help: 'place tasks only on nodes with this many unreserved CPUs' },
  { flags: '--ulimit <name=soft[:hard]>', field: 'resources.ulimits', list: each(ulimitOf),
    help: 'set a ulimit, such as nofile=1024:2048; -1 for unlimited',
    edit: { noun: 'a ulimit', key: '<name>', addField: 'resources.ulimits' } },

  { flags: '--health-cmd <command>', field: 'health.command', parse: () => healthCommandOf,
    help: 'shell command to run in the task; exit code 0 means healthy' },
  { flags: '--health-tcp <port>', field: 'health.tcpPort', parse: count(1, 65_535),
    help: 'instead of a command, check that the task listens on this TCP port' },
  { flags: '--health-interval <duration>', field: 'health.intervalMs', parse: time,
    help: "time between checks (default: the image's, or 30s)" },
  { flags: '--health-timeout <duration>', field: 'health.timeoutMs', parse: time,
    help: "maximum time for one check (default: the image's, or 30s)" },
  { flags: '--health-retries <n>', field: 'health.retries', parse: count(1, 1000),
    help: "consecutive failures needed to report unhealthy (default: the image's, or 3)" },
  { flags: '--health-start-period <duration>', field: 'health.startPeriodMs', parse: time,
    help: "startup time during which failures do not count (default: the image's, or 0s)" },
  { flags: '--no-healthcheck', field: 'noHealthcheck', help: "disable the health check, including the image's" },

  { flags: '--constraint <constraint>', field: 'constraints', only: SERVICE, list: plain,
    help: 'placement constraint, such as node.labels.zone!=b',
    edit: { noun: 'a placement constraint', key: '<constraint>' } },
  { flags: '--placement-pref <preference>', field: 'placementPrefs', only: SERVICE, list: plain,
    help: 'spread tasks evenly over the values of a node label, as in spread=node.labels.zone',
    edit: { noun: 'a placement preference', key: '<preference>' } },
  { flags: '--max-concurrent <n>', field: 'maxConcurrent', only: SERVICE, parse: count(),
    help: 'maximum number of tasks of a replicated job that run at once (default: 0, all)' },
  { flags: '--replicas-max-per-node <n>', field: 'maxReplicasPerNode', only: SERVICE, parse: count(),
    help: 'maximum number of tasks on one node (default: 0, unlimited)' },
  { flags: '--restart-condition <condition>', field: 'restart.condition', only: SERVICE,
    help: 'when to restart a task: any, on-failure or none (default: any)' },
  { flags: '--restart-delay <duration>', field: 'restart.delayMs', only: SERVICE, parse: time,
    help: 'delay between restart attempts (default: 5s)' },
  { flags: '--restart-max-attempts <n>', field: 'restart.maxAttempts', only: SERVICE,
    parse: option => text => count()(option)(text) || null,
    help: 'maximum number of restarts per slot (default: 0, unlimited)' },
  { flags: '--restart-window <duration>', field: 'restartWindowMs', only: SERVICE, parse: time,
    help: 'count only the restarts within this time toward --restart-max-attempts (default: 0s, all)' },
  ...policyFlags('update', 'pause, continue or rollback'),
  ...policyFlags('rollback', 'pause or continue'),
  { flags: '--lb-scheduler <name>', field: 'scheduler', only: SERVICE,
    help: 'load balancing scheduler: rr, wrr, lc, sh or maglev (default: rr)' },
  { flags: '--lb-weight <slot=weight>', field: 'weights', only: SERVICE, list: weightsOf,
    help: 'weight of a slot for wrr and lc; the default is 1' },
  { flags: '--force', field: 'force', only: ['update'], help: 'replace all tasks even if nothing changed' },
]

function policyFlags(kind: 'update' | 'rollback', actions: string): Flag[] {
  const flag = (name: string, field: string, help: string, parse?: Flag['parse']): Flag =>
    ({ flags: `--${kind}-${name}`, field: `${kind}.${field}`, only: SERVICE, help, parse })
  return [
    flag('parallelism <n>', 'parallelism', 'maximum number of tasks replaced at once, or 0 for all (default: 1)',
      count()),
    flag('delay <duration>', 'delayMs', 'delay between batches of tasks (default: 0s)', time),
    flag('order <order>', 'order', `${kind} order: stop-first or start-first (default: stop-first)`),
    flag('failure-action <action>', 'failureAction', `action on failure: ${actions} (default: pause)`),
    flag('monitor <duration>', 'monitorMs', 'time to monitor each new task for failure (default: 5s)', time),
    flag('max-failure-ratio <ratio>', 'maxFailureRatio', 'fraction of tasks that may fail, 0 to 1 (default: 0)', ratio),
  ]
}

/** "0.25", ".5", "1" */
function ratio(option: string): (text: string) => number {
  return text => {
    if (/^(?:0?\.\d{1,9}|0|1(?:\.0{1,9})?)$/.test(text)) return Number(text)
    throw new UsageError(`${option} "${text}" is not a number from 0 to 1, such as 0.25`)
  }
}

function healthCommandOf(text: string): string[] {
  if (text.trim() === '') throw new UsageError('--health-cmd is empty; specify a command or --no-healthcheck')
  return ['/bin/sh', '-c', text]
}
