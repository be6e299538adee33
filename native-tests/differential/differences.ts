// Every known difference in behavior between tapmesh and Swarm, with its reason. scripts/reference generates the tables
// of docs/reference/swarm-differences.md from it, so links are relative to that page.

export type Difference = Readonly<{
  subject: string
  tapmesh: string
  swarm: string
  reason: string
  /**
   * The checks of the differential test that show it, each with the exact result of both sides. Absent if no
   * scenario shows it, as for traffic through IPVS.
   */
  checks?: Readonly<Record<string, Readonly<{ tapmesh: string; swarm: string }>>>
}>

const SERVICES: readonly Difference[] = [
  {
    subject: 'Task with a named volume, when its node is drained or down',
    tapmesh: '[Waits for that node](services.md#volumes)',
    swarm: 'Starts elsewhere, with an empty volume',
    reason: 'A database must not start empty',
    checks: {
      'nodes: a drain and a task with a volume': { tapmesh: '1 pending', swarm: '1 running' },
    },
  },
  {
    subject: 'Task without a health check',
    tapmesh: '[Ready when it listens](services.md#readiness)',
    swarm: 'Ready when it starts',
    reason: 'A slow server refuses no requests in an update',
  },
  {
    subject: 'Replaced task',
    tapmesh: "Keeps its slot's address",
    swarm: 'Gets a new address',
    reason: 'Clients that cache the address keep working',
    checks: {
      'names: address of a replaced task': { tapmesh: 'same', swarm: 'new' },
    },
  },
  {
    subject: 'Update',
    tapmesh:
      'Slots stay on their nodes; `--force` spreads those without local volumes. If the image is missing, the old task keeps running',
    swarm: 'Reschedules tasks, and stops the old one in any case',
    reason: 'The node checks the new task before it stops the old one',
    checks: {
      'updates: update to a missing image': { tapmesh: '2 kept, 0 new', swarm: '1 kept, 0 new' },
    },
  },
  {
    subject: 'Change of only `stdin_open`, or of a variable without a value',
    tapmesh: 'Warns, and needs `--force`',
    swarm: 'Replaces the tasks',
    reason: 'Earlier releases ignored both, and an unchanged file must restart nothing',
  },
  {
    subject: 'Rollback after an update and a scale',
    tapmesh: 'Undoes the update and keeps the scale',
    swarm: 'Undoes the scale',
    reason: 'Scaling must not make an update irreversible',
    checks: {
      'updates: rollback after an update and a scale': { tapmesh: '0 replicas with A=1',
        swarm: '1 replicas with A=1,B=1' },
    },
  },
  {
    subject: 'Scaling down a job, or a service that uses `{{.Task.Slot}}`',
    tapmesh: '[Removes the highest slots](services.md#scaling)',
    swarm: 'Can leave gaps',
    reason: "The number is the task's identity",
  },
  {
    subject: 'Missing program or user',
    tapmesh: 'The task is `Rejected`',
    swarm: 'The task is `Failed`',
    reason: 'The node checks both before it starts the task',
    checks: {
      'services: missing program': { tapmesh: '1 rejected', swarm: '1 failed' },
      'services: missing user': { tapmesh: '1 rejected', swarm: '1 failed' },
    },
  },
  {
    subject: 'Relative target of a mount',
    tapmesh: 'The service is refused',
    swarm: 'The service is created',
    reason: 'No task of it could start',
    checks: {
      'services: relative mount target': { tapmesh: 'exit 1', swarm: 'exit 0' },
    },
  },
  {
    subject: 'Generic resources',
    tapmesh: 'Refused; use a node label, a constraint and `--replicas-max-per-node`',
    swarm: 'Supported',
    reason: 'Assigning them needs a central scheduler',
    checks: {
      'services: generic resource': { tapmesh: 'exit 1', swarm: 'exit 0' },
    },
  },
  {
    subject: 'Replicas of a completed job in `service ls`',
    tapmesh: '`0/0`',
    swarm: '`0/1`',
    reason: 'The job wants no further task',
    checks: {
      'jobs: replicas of a completed job': { tapmesh: 'replicated job 0/0 (3/3 completed)',
        swarm: 'replicated job 0/1 (3/3 completed)' },
    },
  },
  {
    subject: '`Isolation` in `service inspect`',
    tapmesh: 'Absent',
    swarm: '`default`',
    reason: 'It applies only to Windows',
    checks: {
      'services: Isolation': { tapmesh: 'null', swarm: 'default' },
    },
  },
  {
    subject: 'Secret or config recreated with the same name',
    tapmesh: 'Keeps its ID',
    swarm: 'Gets a new ID',
    reason: 'The ID is derived from the name',
    checks: {
      'objects: ID of a recreated secret': { tapmesh: 'same', swarm: 'new' },
      'objects: ID of a recreated config': { tapmesh: 'same', swarm: 'new' },
    },
  },
  {
    subject: '`--device` for services',
    tapmesh: 'Supported',
    swarm: 'Not supported',
    reason: 'Services can use hardware',
  },
]

const NODES: readonly Difference[] = [
  {
    subject: '[Without a manager quorum](../explanation/guarantees.md)',
    tapmesh: 'Reads work, and lost tasks are replaced',
    swarm: 'Neither',
    reason: 'Every node has the state, and schedules for itself',
  },
  {
    subject: 'Recovered node',
    tapmesh: 'Gets tasks after `service rebalance`',
    swarm: 'Gets tasks at the next update',
    reason: 'An update moves no slot',
  },
  {
    subject: 'Draining',
    tapmesh: 'Follows the update order and parallelism',
    swarm: 'Stops all tasks at once',
    reason: 'The service stays available',
  },
  {
    subject: 'Node that has left',
    tapmesh: 'Is no longer listed; a later `node rm` succeeds',
    swarm: 'Is listed as `Down` until `node rm`',
    reason: 'The node announces that it leaves',
    checks: {
      'nodes: it is listed as down': { tapmesh: '', swarm: 'node3 Down Active' },
    },
  },
  {
    subject: '`--task-history-limit`',
    tapmesh: 'Refused; always 5 for each slot',
    swarm: 'Can be changed',
    reason: 'Placement and updates rely on the history',
    checks: {
      'nodes: limit of the task history': { tapmesh: 'exit 1', swarm: 'exit 0' },
    },
  },
]

const NETWORKS: readonly Difference[] = [
  {
    subject: 'Networks',
    tapmesh: 'On all nodes; `tapmesh network create` defaults to attachable',
    swarm: 'On managers, and where tasks run; not attachable by default',
    reason: 'Every node has the state',
    checks: {
      'objects: networks on a worker without tasks': { tapmesh: '1', swarm: '0' },
    },
  },
  {
    subject: 'Name of a service whose tasks are not healthy yet',
    tapmesh: 'Resolves to the VIP',
    swarm: 'Does not resolve',
    reason: 'A proxy that resolves names when it starts can start first',
    checks: {
      'names: service whose tasks are not healthy yet': { tapmesh: '1', swarm: '0' },
    },
  },
  {
    subject: 'Unknown single-label name',
    tapmesh: 'Forwarded only with a search domain, or to a private name server; NXDOMAIN if that is silent',
    swarm: 'Forwarded to any name server',
    reason: 'Names of services do not reach public servers',
    checks: {
      'names: unknown single-label name': { tapmesh: 'status: NXDOMAIN', swarm: 'status: SERVFAIL' },
    },
  },
  {
    subject: 'Name of a service that is scaled to 0',
    tapmesh: 'NXDOMAIN',
    swarm: 'Forwarded upstream',
    reason: 'A host of the same name must not get its requests',
  },
  {
    subject: '`ipv4_address` in a stack file',
    tapmesh: "With `tapmesh stack deploy`, the service's VIP",
    swarm: 'Ignored',
    reason: 'Clients can be configured with a fixed address',
  },
  {
    subject: 'Ping to a VIP without backends',
    tapmesh: 'Host unreachable',
    swarm: 'No reply',
    reason: 'The client fails at once',
  },
  {
    subject: 'Idle connection through a VIP',
    tapmesh: 'Expires after 132 minutes',
    swarm: 'Expires after 15',
    reason: "It outlasts Linux's default TCP keepalive",
  },
  {
    subject: '`-p 127.0.0.1:8080:80`',
    tapmesh: 'Loopback only',
    swarm: 'Refused; in a stack file, all addresses',
    reason: 'A port that is meant to be local stays local',
  },
  {
    subject: 'Replicas with one `host`-mode port',
    tapmesh: 'Several on a node share its connections',
    swarm: 'One for each node; the others are pending',
    reason: '`start-first` updates work with such a port',
    checks: {
      'placement: more replicas than nodes with a host-mode port': { tapmesh: '4 running',
        swarm: '1 pending, 3 running' },
    },
  },
]

const CONTAINERS: readonly Difference[] = [
  {
    subject: '`eth0` in a task',
    tapmesh: 'TAP device, state `UNKNOWN`',
    swarm: 'veth',
    reason: 'The daemon forwards the packets',
    checks: {
      'inside: state of an overlay interface': { tapmesh: 'unknown', swarm: 'up' },
    },
  },
  {
    subject: 'Soft limit of open files',
    tapmesh: '1,024; raise it with `--ulimit nofile`',
    swarm: 'That of containerd, usually far higher',
    reason: '`select()` fails with higher descriptors; Docker 29 also has 1,024',
    checks: {
      'inside: soft limit of open files': { tapmesh: '1024', swarm: 'the hard limit' },
    },
  },
  {
    subject: 'Default capabilities',
    tapmesh: "Docker's without `MKNOD`",
    swarm: 'Include `MKNOD`',
    reason: 'It lets a container create [device files](../explanation/security.md#devices); `--cap-add` grants it',
    checks: {
      'inside: capabilities': { tapmesh: 'CapEff: 00000000a00425fb', swarm: 'CapEff: 00000000a80425fb' },
    },
  },
  {
    subject: "Log drivers, including Docker's own, such as `syslog`",
    tapmesh:
      'Ignored: output goes only to the [local log](tasks.md#logs-and-terminals). `docker stack deploy` does not warn',
    swarm: 'Deliver the output',
    reason: 'Not implemented; use a log shipper',
  },
  {
    subject: 'Exit code of `exec` for a missing program',
    tapmesh: '127',
    swarm: '126',
    reason: 'As for `run`, and in a shell',
    checks: {
      'containers: exec of a missing program': { tapmesh: 'exit 127', swarm: 'exit 126' },
    },
  },
  {
    subject: 'Empty input of `docker cp -`',
    tapmesh: 'Refused',
    swarm: 'Accepted',
    reason: 'It is what a failed command in a pipe sends',
    checks: {
      'containers: empty archive': { tapmesh: 'exit 1', swarm: 'exit 0' },
    },
  },
  {
    subject: '`LogPath` in `inspect`',
    tapmesh: 'Empty',
    swarm: 'A JSON file',
    reason: 'The log is in CRI format, which a reader of that file would misread',
    checks: {
      'containers: LogPath is set': { tapmesh: 'false', swarm: 'true' },
    },
  },
  {
    subject: '`State.Pid` in `inspect`',
    tapmesh: "The task's shim, in the same network namespace",
    swarm: "The container's first process",
    reason: 'The daemon tracks a task through its shim',
  },
  {
    subject: 'Labels in `inspect`, if the image has any',
    tapmesh: 'Also `tapmesh.image-labels`',
    swarm: 'Those of the container and the image',
    reason: "An image's labels must not satisfy a network policy after a tool recreates the container",
    checks: {
      'containers: labels of tapmesh': { tapmesh: 'tapmesh.image-labels', swarm: 'none' },
    },
  },
  {
    subject: 'Target of an ingress port in `docker ps`',
    tapmesh: 'Listed',
    swarm: 'Not listed',
    reason: 'Proxies that watch containers read the port there',
    checks: {
      'updates: ingress ports in ps': { tapmesh: '[80/tcp]', swarm: '[]' },
    },
  },
  {
    subject: 'Files that a task adds to `/run/secrets`',
    tapmesh: 'In memory, up to 64 MiB',
    swarm: 'In the writable layer',
    reason: 'What is derived from a secret stays off the disk',
  },
  {
    subject: 'Restart policy with `--network container:`',
    tapmesh: '[Waits for the owner](containers.md#sharing-a-network)',
    swarm: 'Gives up if the owner does not run',
    reason: 'Containers start in any order after a reboot',
  },
  {
    subject: 'Killing an attached client',
    tapmesh: "Leaves the task's stdin open",
    swarm: 'Closes it',
    reason: 'A lost connection does not end the task',
  },
  {
    subject: '`tapmesh exec`',
    tapmesh: 'Reads stdin without `-i`',
    swarm: 'Requires `-i`',
    reason: 'It works in a pipe, as `ssh` does',
  },
  {
    subject: 'Second column of `tapmesh ps`',
    tapmesh: '`NAME`',
    swarm: '`IMAGE`',
    reason: 'A task need not have an image',
  },
]

export const DIFFERENCES: Readonly<Record<string, readonly Difference[]>> = {
  Services: SERVICES,
  Nodes: NODES,
  'Networks and names': NETWORKS,
  Containers: CONTAINERS,
}
