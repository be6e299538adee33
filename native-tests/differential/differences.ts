// Every known difference in behavior between tapmesh and Swarm, with its reason. scripts/reference generates the tables
// of docs/reference/swarm-differences.md from it, so links are relative to that page.

export type Difference = Readonly<{
  subject: string
  tapmesh: string
  swarm: string
  reason: string
  /**
   * The checks of the differential test that show it, each with the exact result of both sides. Absent if a lab cannot
   * show it, as for traffic through IPVS.
   */
  checks?: Readonly<Record<string, Readonly<{ tapmesh: string; swarm: string }>>>
}>

const SERVICES: readonly Difference[] = [
  {
    subject: 'Task with a named volume, when its node is drained or down',
    tapmesh: '[Waits for that node](services.md#volumes)',
    swarm: 'Starts elsewhere, with an empty volume',
    reason: 'A database must not start empty',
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
  },
  {
    subject: 'Update',
    tapmesh: 'Slots stay on their nodes; `--force` spreads those without local volumes',
    swarm: 'Reschedules tasks',
    reason: 'The node checks the new task before it stops the old one',
  },
  {
    subject: 'Rollback after an update and a scale',
    tapmesh: 'Undoes the update and keeps the scale',
    swarm: 'Undoes the scale',
    reason: 'Scaling must not make an update irreversible',
  },
  {
    subject: 'Secret or config recreated with the same name',
    tapmesh: 'Keeps its ID',
    swarm: 'Gets a new ID',
    reason: 'The ID is derived from the name',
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
]

const NETWORKS: readonly Difference[] = [
  {
    subject: 'Networks',
    tapmesh: 'On all nodes; `tapmesh network create` defaults to attachable',
    swarm: 'On managers, and where tasks run; not attachable by default',
    reason: 'Every node has the state',
  },
  {
    subject: 'Unknown single-label name, or service without tasks',
    tapmesh: 'NXDOMAIN',
    swarm: 'Forwarded upstream',
    reason: 'Names of services do not leave the cluster',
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
  },
]

const CONTAINERS: readonly Difference[] = [
  {
    subject: '`eth0` in a task',
    tapmesh: 'TAP device, state `UNKNOWN`',
    swarm: 'veth',
    reason: 'The daemon forwards the packets',
  },
  {
    subject: 'Soft limit of open files',
    tapmesh: '1,024; raise it with `--ulimit nofile`',
    swarm: 'That of containerd, usually far higher',
    reason: '`select()` fails with higher descriptors; Docker 29 also has 1,024',
  },
  {
    subject: "Log drivers, including Docker's own, such as `syslog`",
    tapmesh:
      'Ignored: output goes only to the [local log](tasks.md#logs-and-terminals). `docker stack deploy` does not warn',
    swarm: 'Deliver the output',
    reason: 'Not implemented; use a log shipper',
  },
  {
    subject: '`cap_add: [IPC_LOCK]`',
    tapmesh: 'Rejected until you add it to the [unit](host-limits.md#what-tasks-inherit-from-the-unit)',
    swarm: 'Granted',
    reason: "A task cannot have a capability that the daemon's unit withholds",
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
