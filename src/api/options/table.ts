// The options of tasks and services, in the order of the help. An entry connects a field of the requests, which their
// schemas validate, with its flags, its key in a stack file and its field in the Docker API. All conversions between
// these formats, the output of `inspect` and the reference page derive from this table.
import { resolve } from 'node:path'
import { tmpfsOf, volumeOf } from '../values/mounts.ts'
import { serviceAttachmentOf, taskAttachmentOf } from '../values/network-attachment.ts'
import { targetOf, weightsOf } from '../values/ports.ts'
import { labelsOf, wholeNumber } from '../values/words.ts'
import { GRACE_MS_MAX, PIDS_UNLIMITED } from '../limits.ts'
import { BOOLEAN, choice, COMMAND, count, CPUS, each, LIST, MAPPING, MEMORY, OPTIONAL_TIME, RATIO, TEXT, TEXT_OR_LIST,
  time } from './codecs.ts'
import { CONTAINER_LABELS, dockerUlimits, ENV, ENV_FILE, ENV_UNSET, HOSTS, LOG_DRIVER, LOG_OPTIONS,
  ULIMITS } from './container.ts'
import { DEVICES, dockerDevices } from './devices.ts'
import { files } from './files.ts'
import { HEALTH_COMMAND, HEALTH_PORT, healthSetting, NO_HEALTHCHECK } from './health.ts'
import { MOUNTS } from './mounts.ts'
import { type Codec, CONTAINER, type Field, Option, type Verb } from './option.ts'
import { PORTS } from './ports.ts'
import { inLabels, inMode, NETWORKS, PREFERENCES } from './service.ts'

const RUN: readonly Verb[] = ['run']
const NEW: readonly Verb[] = ['run', 'create']
const SERVICE: readonly Verb[] = ['create', 'update']

const PATH: Codec = { ...TEXT, parse: () => resolve }
/** Docker's clients send 0 by default. Swarm treats -1 in the same way, but for a container it removes the limit. */
const PIDS: Codec = { ...count(0, PIDS_UNLIMITED),
  fromDocker: (limits, name) => Math.max(limits.number(name) ?? 0, 0) || undefined,
  fromContainer: (host, name) => (host.number(name) ?? 0) < 0 ? PIDS_UNLIMITED : host.number(name) || undefined }
/** Requests have null for no limit. */
const ATTEMPTS: Codec = { ...count(), parse: flag => text => count().parse!(flag)(text) || null, toDocker: n => n ?? 0 }
/** As in Docker, a policy without Parallelism replaces all tasks at once. */
const PARALLELISM: Codec = { ...count(),
  fromDocker: (policy, name) => policy.exists ? policy.count(name) ?? 0 : undefined }
const TMPFS: Codec = { ...TEXT_OR_LIST, list: each(tmpfsOf), fromStack: (all?: string[]) => all?.map(tmpfsOf) }

const option = (field: Field, codec: Codec, verbs?: readonly Verb[]): Option => new Option(field, codec, verbs)
const edit = (noun: string, key: string, more = {}) => ({ edit: { noun, key, ...more } })

export const OPTIONS: readonly Option[] = [
  option('name', TEXT).docker('Name')
    .flag('--name <name>', 'task name (default: generated)', { only: RUN })
    .flag('--name <name>', 'service name, a valid DNS label (default: generated)', { only: ['create'],
      hint: 'the name of a service cannot be changed; create a new service with `tapmesh service create --name`' }),
  option('mode', inMode('mode'), ['create']).compose('deploy.mode').docker('Mode')
    .flag('--mode <mode>',
      'replicated, global for one task per node, replicated-job or global-job (default: replicated)',
      { hint: 'the mode of a service cannot be changed; create a new service with `tapmesh service create --mode`' }),
  option('replicas', inMode('replicas', count()), SERVICE).compose('deploy.replicas').docker('Mode')
    .flag('--replicas <n>', 'number of tasks, or of completions of a job (default: 1)', {
      // The daemon checks the range.
      parse: flag => text => /^-?\d{1,9}$/.test(text) ? Number(text) : wholeNumber(flag, 0, 1024)(text),
    }),
  option('networks', NETWORKS, SERVICE).compose('networks').template('Networks')
    .flag('--network <network[,ip=address]>', 'attach to a network: [name=]NETWORK[,ip=ADDRESS][,ip6=ADDRESS]; the '
      + "interfaces are eth0, eth2, …; host shares the node's network instead, and container:NAME that of a task",
      { only: RUN, list: (words, flag) => words.map(word => taskAttachmentOf(word, flag)) })
    .flag('--network <network>', 'attach to a network: NETWORK[,alias=NAME][,ip=VIP][,ip6=VIP]; the '
      + "interfaces are eth0, eth2, …; host shares the node's network instead", edit('a network', '<network>',
        {
          addHelp: 'add a network, or change the VIP in an attached one: NETWORK[,alias=NAME][,ip=VIP][,ip6=VIP]',
          list: (words: string[], flag: string) => words.map(word => serviceAttachmentOf(word, flag).network),
        })),
  option('ports', PORTS, SERVICE).compose('ports').docker('EndpointSpec.Ports')
    .flag('-p, --publish <port>', 'publish a port', {
      ...edit('a published port', '<target[/udp]>',
        { list: each(targetOf), how: ' by its target port; IP::TARGET removes it from one address' }),
      hint: 'only services can publish ports; use `tapmesh service create -p 8080:80 -- COMMAND`',
    }),
  option('endpointMode', choice('vip', 'dnsrr'), SERVICE).compose('deploy.endpoint_mode').docker('EndpointSpec.Mode')
    .flag('--endpoint-mode <mode>', 'vip for a virtual IP, or dnsrr for DNS round robin (default: vip)'),
  option('promiscuous', BOOLEAN, RUN)
    .flag('--promiscuous', 'allow the task to send from MAC and IP addresses other than its own'),
  option('permittedAddresses', { ...inLabels('permittedAddresses'), list: LIST.list }).compose('deploy.labels')
    .docker('Labels').inspect(`${CONTAINER}.PermittedAddresses`)
    .flag('--permit-address <address>', 'let the task use another address or prefix, such as that of '
      + 'keepalived or a subnet that it routes', edit('a permitted address', '<address>')),
  option('labels', inLabels('labels')).compose('deploy.labels').docker('Labels')
    .flag('-l, --label <key=value>', 'set a label', { list: labelsOf, ...edit('a label', '<key>') }),

  option('image', { ...TEXT, fromStack: undefined }).compose('image').container('Image')
    .flag('--image <image>', 'image to run; any command and arguments are passed to it'),
  option('entrypoint', COMMAND).compose('entrypoint').container('Command')
    .flag('--entrypoint <command>', "override the image's entrypoint; quote it as one argument"),
  option('command', COMMAND, ['update']).compose('command').container('Args')
    .flag('--args <command>', "new command line, quoted as one argument; for an image, the entrypoint's arguments"),
  option('runtime', TEXT).inspect('TaskTemplate.Runtime')
    .flag('--runtime <runtime>', 'process for a host process, or crun to run inside --rootfs'),
  option('rootfs', PATH).inspect(`${CONTAINER}.Rootfs`)
    .flag('--rootfs <directory>',
      'root filesystem for --runtime crun, such as an unpacked image, at this path on the node of the task'),
  option('env', ENV_FILE, NEW).compose('env_file')
    .flag('--env-file <file>', 'read environment variables from a file, one per line; --env overrides them',
      { hint: '--env-file is only valid for service create; use --env-add for each variable' }),
  option('env', ENV).compose('environment').container('Env')
    .flag('-e, --env <key=value>',
      'set an environment variable; KEY alone takes the value from the current environment',
      edit('an environment variable', '<key>')),
  option('envUnset', ENV_UNSET, SERVICE).compose('environment').container('Env').inspect(`${CONTAINER}.EnvUnset`)
    .flag('--env-unset <key>', 'remove an environment variable of the image',
      edit('a variable of the image that new tasks do not get', '<key>')),
  option('workdir', PATH).compose('working_dir').container('Dir').config('WorkingDir')
    .flag('-w, --workdir <directory>', 'working directory'),
  option('user', TEXT).compose('user').container('User').config()
    .flag('-u, --user <name|uid[:group|gid]>', "user and group, by name or ID (default: the image's user, or root)"),
  option('tty', BOOLEAN).compose('tty').container('TTY').config('Tty')
    .flag('-t, --tty', 'allocate a pseudo-TTY')
    .flag('--tty=false', 'do not allocate a pseudo-TTY (default)', { only: SERVICE }),
  option('openStdin', BOOLEAN, SERVICE).compose('stdin_open').container('OpenStdin')
    .flag('--open-stdin', 'keep stdin open in new tasks')
    .flag('--open-stdin=false', 'give new tasks an empty stdin (default)'),
  option('hostname', TEXT).compose('hostname').container('Hostname').config()
    .flag('--hostname <name>', 'task hostname (default: the first 12 characters of the task ID)'),
  option('stopGraceMs', time(Math.ceil, GRACE_MS_MAX)).compose('stop_grace_period').container('StopGracePeriod')
    .flag('--stop-grace-period <duration>', 'time between SIGTERM and SIGKILL (default: 10s)')
    .flag('--stop-timeout <seconds>', 'same as --stop-grace-period, in seconds',
      { only: RUN, parse: flag => text => wholeNumber(flag, 0, GRACE_MS_MAX / 1000)(text) * 1000 }),
  option('stopSignal', { ...TEXT, parse: () => text => text || null }).compose('stop_signal').container('StopSignal')
    .config()
    .flag('--stop-signal <signal>', "signal that stops the task (default: the image's, or SIGTERM)"),
  option('init', BOOLEAN).compose('init').container('Init').host('Init', init => init ?? false)
    .flag('--init', 'run an init process that forwards signals and reaps processes')
    .flag('--init=false', 'do not run an init process (default)'),
  option('capAdd', LIST).compose('cap_add').container('CapabilityAdd').host('CapAdd')
    .flag('--cap-add <capability>', 'add a Linux capability, or ALL'),
  option('capDrop', LIST).compose('cap_drop').container('CapabilityDrop').host('CapDrop')
    .flag('--cap-drop <capability>', 'drop a Linux capability, or ALL'),
  option('groups', LIST).compose('group_add').container('Groups').host('GroupAdd')
    .flag('--group <group>', 'add a supplementary group, by name or ID', edit('a supplementary group', '<group>'))
    .flag('--group-add <group>', 'same as --group', { only: RUN }),
  option('sysctls', MAPPING).compose('sysctls').container('Sysctls').host('Sysctls', all => all)
    .flag('--sysctl <key=value>', 'set a namespaced kernel parameter', edit('a kernel parameter', '<key>')),
  option('hosts', HOSTS).compose('extra_hosts').container('Hosts').host('ExtraHosts')
    .flag('--host <name:address>', 'add an entry to /etc/hosts; host-gateway is the address of the node',
      edit('an entry of /etc/hosts', '<name[:address]>',
        { addHelp: 'add an entry to /etc/hosts; to change an address, also specify --host-rm NAME' }))
    .flag('--add-host <name:address>', 'same as --host', { only: RUN }),
  option('dns', TEXT_OR_LIST).compose('dns').container('DNSConfig.Nameservers').host('Dns')
    .flag('--dns <address>', 'DNS server for names outside the cluster', edit('a DNS server', '<address>')),
  option('dnsSearch', TEXT_OR_LIST).compose('dns_search').container('DNSConfig.Search').host('DnsSearch')
    .flag('--dns-search <domain>', 'DNS search domain', edit('a DNS search domain', '<domain>')),
  option('dnsOptions', LIST).compose('dns_opt').container('DNSConfig.Options').host('DnsOptions')
    .flag('--dns-option <option>', 'resolver option, such as ndots:2', edit('a resolver option', '<option>')),
  option('containerLabels', CONTAINER_LABELS).compose('labels').container('Labels')
    .flag('--container-label <key=value>', 'set a label on each task', edit('a task label', '<key>')),

  option('logDriver', LOG_DRIVER).compose('logging.driver').template('LogDriver.Name')
    .flag('--log-driver <driver>', 'json-file (default), local for 5 log files of 20m, or none to discard the output; '
      + "replaces earlier log options. Other drivers are ignored: logs stay on the task's node"),
  option('logOptions', LOG_OPTIONS).compose('logging.options').template('LogDriver.Options')
    .flag('--log-opt <key=value>', "max-size=SIZE rotates the log at that size, such as 10m (default: the node's "
      + 'tasks.logMaxBytes); max-file=N keeps N files (default: 1 with max-size, otherwise 2)'),

  option('secrets', files('Secret')).compose('secrets').container('Secrets')
    .flag('--secret <secret>', 'mount a secret as a file; managers only', edit('a secret', '<name>')),
  option('configs', files('Config')).compose('configs').container('Configs')
    .flag('--config <config>', 'mount a config as a file; managers only', edit('a config', '<name>')),
  option('mounts', MOUNTS).compose('volumes').container('Mounts')
    .flag('-v, --volume <source:target[:ro]>', 'mount a named volume or a host path (starting with / or ., created if '
      + 'missing); a target alone mounts an anonymous volume', { only: RUN, list: each(volumeOf) })
    .flag('--mount <mount>', 'attach a volume, bind mount or tmpfs',
      edit('a mount', '<target>', { how: ' by its target path' })),
  option('mounts', TMPFS, NEW).compose('tmpfs')
    .flag('--tmpfs <directory[:options]>', 'mount a tmpfs', { hint: '--tmpfs is only valid for service create; use '
      + '--mount-add type=tmpfs,target=DIRECTORY or --mount-rm DIRECTORY' }),
  option('devices', DEVICES).compose('devices').container('Devices').host('Devices', dockerDevices)
    .flag('--device <device>', 'give a container a device of its node, or the devices in a directory: '
      + 'SOURCE[:TARGET][:PERMISSIONS], with any of r, w and m (default: rwm)',
      edit('a device', '<path>',
        { how: ' by its source or target', addHelp: 'add a device; to change one, also specify --device-rm' })),
  option('dockerApi', inLabels('dockerApi')).compose('deploy.labels').docker('Labels').inspect(`${CONTAINER}.DockerApi`)
    .flag('--docker-api <access>', "what a bind mount of /var/run/docker.sock provides: tapmesh's Docker API with "
      + "read-only or full access (root on every node), or host for the socket of the host's Docker engine (default: "
      + 'read-only)'),
  option('readOnly', BOOLEAN).compose('read_only').container('ReadOnly').host('ReadonlyRootfs')
    .flag('--read-only', 'mount the root filesystem read-only, including /tmp; mounts stay writable')
    .flag('--read-only=false', 'make the root filesystem writable', { only: ['update'] }),

  option('resources.limitMemoryOctets', MEMORY, RUN).flag('-m, --memory <bytes>', 'same as --limit-memory'),
  option('resources.limitNanoCpus', CPUS, RUN).flag('--cpus <n>', 'same as --limit-cpu'),
  option('resources.limitPids', PIDS, RUN).flag('--pids-limit <n>', 'same as --limit-pids; -1 for unlimited',
    { parse: flag => text => text === '-1' ? PIDS_UNLIMITED : PIDS.parse!(flag)(text) }),
  option('resources.limitMemoryOctets', MEMORY).compose('deploy.resources.limits.memory')
    .template('Resources.Limits.MemoryBytes').host('Memory', bytes => bytes ?? 0)
    .flag('--limit-memory <bytes>', 'memory limit per task, at least 6m; the task can use the same amount of swap'),
  option('resources.limitNanoCpus', CPUS).compose('deploy.resources.limits.cpus')
    .template('Resources.Limits.NanoCPUs').host('NanoCpus', cpus => cpus ?? 0)
    .flag('--limit-cpu <n>', 'CPU limit per task, such as 0.5'),
  option('resources.limitPids', PIDS).compose('deploy.resources.limits.pids')
    .template('Resources.Limits.Pids').host('PidsLimit', pids => pids === PIDS_UNLIMITED ? -1 : pids ?? null)
    .flag('--limit-pids <n>', 'maximum number of processes and threads per task'),
  option('resources.reserveMemoryOctets', MEMORY, SERVICE).compose('deploy.resources.reservations.memory')
    .template('Resources.Reservations.MemoryBytes')
    .flag('--reserve-memory <bytes>', 'place tasks only on nodes with this much unreserved memory'),
  option('resources.reserveNanoCpus', CPUS, SERVICE).compose('deploy.resources.reservations.cpus')
    .template('Resources.Reservations.NanoCPUs')
    .flag('--reserve-cpu <n>', 'place tasks only on nodes with this many unreserved CPUs'),
  option('resources.ulimits', ULIMITS).compose('ulimits').container('Ulimits').host('Ulimits', dockerUlimits)
    .flag('--ulimit <name=soft[:hard]>', 'set a ulimit, such as nofile=1024:2048; -1 for unlimited',
      edit('a ulimit', '<name>', { addField: 'resources.ulimits' })),

  option('health.command', HEALTH_COMMAND).compose('healthcheck.test').container('Healthcheck.Test').config()
    .flag('--health-cmd <command>', 'shell command to run in the task; exit code 0 means healthy'),
  option('health.tcpPort', HEALTH_PORT).inspect(`${CONTAINER}.Healthcheck.Test`)
    .flag('--health-tcp <port>', 'instead of a command, check that the task listens on this TCP port'),
  option('health.intervalMs', healthSetting(OPTIONAL_TIME)).compose('healthcheck.interval')
    .container('Healthcheck.Interval').config()
    .flag('--health-interval <duration>', "time between checks (default: the image's, or 30s)"),
  option('health.timeoutMs', healthSetting(OPTIONAL_TIME)).compose('healthcheck.timeout')
    .container('Healthcheck.Timeout').config()
    .flag('--health-timeout <duration>', "maximum time for one check (default: the image's, or 30s)"),
  option('health.retries', healthSetting(count(1, 1000))).compose('healthcheck.retries')
    .container('Healthcheck.Retries').config()
    .flag('--health-retries <n>', "consecutive failures needed to report unhealthy (default: the image's, or 3)"),
  option('health.startPeriodMs', healthSetting(OPTIONAL_TIME)).compose('healthcheck.start_period')
    .container('Healthcheck.StartPeriod').config()
    .flag('--health-start-period <duration>',
      "startup time during which failures do not count (default: the image's, or 0s)"),
  option('noHealthcheck', NO_HEALTHCHECK).compose('healthcheck.disable').container('Healthcheck.Test').config()
    .flag('--no-healthcheck', "disable the health check, including the image's"),

  option('constraints', LIST, SERVICE).compose('deploy.placement.constraints').template('Placement.Constraints')
    .flag('--constraint <constraint>', 'placement constraint, such as node.labels.zone!=b',
      edit('a placement constraint', '<constraint>')),
  option('placementPrefs', PREFERENCES, SERVICE).compose('deploy.placement.preferences')
    .template('Placement.Preferences')
    .flag('--placement-pref <preference>',
      'spread tasks evenly over the values of a node label, as in spread=node.labels.zone',
      edit('a placement preference', '<preference>')),
  option('maxConcurrent', inMode('maxConcurrent', count()), SERVICE).docker('Mode')
    .flag('--max-concurrent <n>', 'maximum number of tasks of a replicated job that run at once (default: 0, all)'),
  option('maxReplicasPerNode', count(), SERVICE).compose('deploy.placement.max_replicas_per_node')
    .template('Placement.MaxReplicas')
    .flag('--replicas-max-per-node <n>', 'maximum number of tasks on one node (default: 0, unlimited)'),
  option('onNodeLoss', inLabels('onNodeLoss'), SERVICE).compose('deploy.labels').docker('Labels')
    .inspect('TaskTemplate.Placement.OnNodeLoss')
    .flag('--on-node-loss <action>', 'replace the tasks of a node that is down, or wait until it confirms that they '
      + 'have stopped or is removed, so that a slot never runs twice (default: replace)'),
  option('restart.condition', choice('none', 'on-failure', 'any'), SERVICE).compose('deploy.restart_policy.condition')
    .template('RestartPolicy.Condition')
    .flag('--restart-condition <condition>', 'when to restart a task: any, on-failure or none (default: any)'),
  option('restart.delayMs', time(), SERVICE).compose('deploy.restart_policy.delay').template('RestartPolicy.Delay')
    .flag('--restart-delay <duration>', 'delay between restart attempts (default: 5s)'),
  option('restart.maxAttempts', ATTEMPTS, SERVICE).compose('deploy.restart_policy.max_attempts')
    .template('RestartPolicy.MaxAttempts')
    .flag('--restart-max-attempts <n>', 'maximum number of restarts per slot (default: 0, unlimited)'),
  option('restartWindowMs', OPTIONAL_TIME, SERVICE).compose('deploy.restart_policy.window')
    .template('RestartPolicy.Window')
    .flag('--restart-window <duration>',
      'count only the restarts within this time toward --restart-max-attempts (default: 0s, all)'),
  ...policyOptions('update', 'UpdateConfig', 'pause, continue or rollback'),
  ...policyOptions('rollback', 'RollbackConfig', 'pause or continue'),
  option('scheduler', TEXT, SERVICE).inspect('EndpointSpec.Scheduler')
    .flag('--lb-scheduler <name>', 'load balancing scheduler: rr, wrr, lc, sh or maglev (default: rr)'),
  option('weights', { list: weightsOf }, SERVICE).inspect('EndpointSpec.Weights')
    .flag('--lb-weight <slot=weight>', 'weight of a slot for wrr and lc; the default is 1'),
  option('nearest', inLabels('nearest'), SERVICE).compose('deploy.labels').docker('Labels')
    .inspect('EndpointSpec.Nearest')
    .flag('--lb-nearest <scope>', "send connections to the nearest ready tasks: node prefers the client's node, and "
      + 'node.labels.KEY then also nodes with the same value of that label (default: none)'),
  // Docker has a counter instead: docker/force-update.ts.
  option('force', { toDocker: (_, { spec }) => spec.task.force }, ['update']).template('ForceUpdate')
    .flag('--force', 'replace all tasks even if nothing changed'),
]

function policyOptions(kind: 'update' | 'rollback', section: string, actions: string): Option[] {
  const entry = (field: string, codec: Codec, key: string, name: string, value: string, help: string): Option =>
    option(`${kind}.${field}`, codec, SERVICE).compose(`deploy.${kind}_config.${key}`).docker(`${section}.${name}`)
      .flag(`--${kind}-${key.replaceAll('_', '-')} ${value}`, help)
  return [
    entry('parallelism', PARALLELISM, 'parallelism', 'Parallelism', '<n>',
      'maximum number of tasks replaced at once, or 0 for all (default: 1)'),
    entry('delayMs', time(), 'delay', 'Delay', '<duration>', 'delay between batches of tasks (default: 0s)'),
    entry('order', choice('stop-first', 'start-first'), 'order', 'Order', '<order>',
      `${kind} order: stop-first or start-first (default: stop-first)`),
    entry('failureAction', choice('pause', 'continue', 'rollback'), 'failure_action', 'FailureAction', '<action>',
      `action on failure: ${actions} (default: pause)`),
    // To Docker, 0 is the default period.
    entry('monitorMs', time(ms => ms || undefined), 'monitor', 'Monitor', '<duration>',
      'time to monitor each new task for failure (default: 5s)'),
    entry('maxFailureRatio', RATIO, 'max_failure_ratio', 'MaxFailureRatio', '<ratio>',
      'fraction of tasks that may fail, 0 to 1 (default: 0)'),
  ]
}
