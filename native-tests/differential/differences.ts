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
    subject: 'Publishing another ingress port',
    tapmesh: 'Keeps the tasks; the first port of a service replaces them',
    swarm: 'Every port replaces the tasks',
    reason: 'Only the first port gives a task another interface',
    checks: {
      'updates: second published port': { tapmesh: '1 kept, 0 new', swarm: '0 kept, 1 new' },
    },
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

const TRAFFIC: readonly Difference[] = [
  {
    subject: 'Containers on the default bridge, and tasks without a network',
    tapmesh: '[Reach each other only through published ports](containers.md#networks-and-ports), even with `--link`',
    swarm: 'Reach each other by address, and by the name of a link',
    reason: 'They have only an egress interface, and those are isolated; use a bridge network',
    checks: {
      'bridges: neighbor on the default bridge': { tapmesh: 'no reply', swarm: "plain sees the client's eth0 on eth0" },
      'bridges: link on the default bridge': { tapmesh: 'unknown name', swarm: "plain sees the client's eth0 on eth0" },
      'host-mode: between tasks without a network': { tapmesh: 'no reply',
        swarm: "lone sees the client's eth0 on eth0" },
    },
  },
  {
    subject: 'Name server on the default bridge',
    tapmesh: '127.0.0.11',
    swarm: "The host's",
    reason: 'The daemon resolves names for these containers as for other tasks',
    checks: {
      'bridges: name server on the default bridge': { tapmesh: 'nameserver 127.0.0.11',
        swarm: 'nameserver 198.51.100.8' },
    },
  },
  {
    subject: 'Traffic between the host and an internal bridge network',
    tapmesh: 'Only after `tapmesh network expose`',
    swarm: 'Allowed',
    reason: "The host has a gateway address only in a network that carries a container's egress",
    checks: {
      'bridges: the gateway of an internal bridge': { tapmesh: 'no reply',
        swarm: "node1 sees the client's eth0 on bridge" },
      'bridges: from the host to an internal bridge': { tapmesh: 'no reply',
        swarm: "db sees the client's bridge on eth0" },
    },
  },
  {
    subject: '`network connect` to a bridge network',
    tapmesh: 'The default route and the published ports stay on their interface',
    swarm: 'They move there from `docker_gwbridge`, or from a bridge network with a later name',
    reason: 'Moving them would break open connections',
    checks: {
      'attachments: connected, routes': {
        tapmesh: 'default via the first address on eth0, subnet on eth0, subnet on eth1',
        swarm: 'default via the first address on eth1, subnet on eth0, subnet on eth1',
      },
      'attachments: connected, published port': { tapmesh: "moving sees the client's eth1 on eth0",
        swarm: "moving sees the client's eth1 on eth1" },
      'attachments: overlay, then connected, interfaces': { tapmesh: 'eth0 in across, eth1 in egress, eth2 in late',
        swarm: 'eth0 in across, eth2 in late' },
      'attachments: overlay, then connected, routes': {
        tapmesh: 'default via the first address on eth1, subnet on eth0, subnet on eth1, subnet on eth2',
        swarm: 'default via the first address on eth2, subnet on eth0, subnet on eth2',
      },
      'attachments: overlay, then connected, published port': { tapmesh: "joined sees the client's eth1 on eth1",
        swarm: "joined sees the client's eth1 on eth2" },
    },
  },
  {
    subject: 'Name of an interface that `network connect` adds',
    tapmesh: 'Reuses a free name',
    swarm: 'Has a new number until the container restarts',
    reason: 'A network that is connected again can get its previous name',
    checks: {
      'attachments: first network replaced, interfaces': { tapmesh: 'eth1 in early', swarm: 'eth2 in early' },
      'attachments: first network replaced, routes': { tapmesh: 'default via the first address on eth1, subnet on eth1',
        swarm: 'default via the first address on eth2, subnet on eth2' },
      'attachments: first network replaced, hostname': { tapmesh: 'eth1', swarm: 'eth2' },
      'attachments: first network replaced, published port': { tapmesh: "moving sees the client's eth1 on eth1",
        swarm: "moving sees the client's eth1 on eth2" },
      'attachments: first network replaced, from early': { tapmesh: "moving sees the client's eth0 on eth1",
        swarm: "moving sees the client's eth0 on eth2" },
      'attachments: first network replaced, to early': { tapmesh: "on-early sees the client's eth1 on eth0",
        swarm: "on-early sees the client's eth2 on eth0" },
    },
  },
  {
    subject: 'Published port of a container, for IPv6 clients',
    tapmesh: 'Refused; [use a service](../how-to/publish-ports.md)',
    swarm: 'Served by a proxy, which hides the address of the client',
    reason: "The kernel forwards a container's ports, and only for IPv4",
    checks: {
      'ipv6: published port': { tapmesh: 'refused', swarm: 'web sees its gateway on eth0' },
      'ipv6: published port through loopback': { tapmesh: 'refused', swarm: 'web sees its gateway on eth0' },
      'ipv6: its own published port': { tapmesh: 'refused', swarm: 'web sees its gateway on eth0' },
      'ipv6: published port of an IPv4 container': { tapmesh: 'refused', swarm: 'old sees its gateway on eth0' },
      'ipv6: published port of an IPv4 container through loopback': { tapmesh: 'refused',
        swarm: 'old sees its gateway on eth0' },
    },
  },
  {
    subject: "UDP from a container to a published port at the host's address",
    tapmesh: 'The reply comes from that address',
    swarm: "It comes from the gateway's address, so a connected socket drops it",
    reason: 'NAT translates the reply; there is no proxy',
    checks: {
      'ports: its own port, with a connected UDP socket': { tapmesh: 'web sees its gateway on eth0',
        swarm: 'no reply' },
    },
  },
  {
    subject: 'Multicast and 255.255.255.255 from a task in an overlay network',
    tapmesh: 'Routed to its first network',
    swarm: 'Follow the default route',
    reason: 'Discovery protocols find the other tasks',
    checks: {
      'overlays: routes for multicast and broadcast': { tapmesh: '224.0.0.0/4 eth0; 255.255.255.255 eth0', swarm: '' },
    },
  },
  {
    subject: 'Address that a `host`-mode port sees for a client on its node',
    tapmesh: "For a container, the node's; for loopback, one in `ingress`",
    swarm: "The task's gateway",
    reason: "The port is served through the node's endpoint in `ingress`",
    checks: {
      'host-mode: only host-mode ports, through loopback': { tapmesh: 'lone sees another address on eth0',
        swarm: 'lone sees its gateway on eth0' },
      'host-mode: only host-mode ports, its own port': { tapmesh: 'lone sees 192.168.56.11 on eth0',
        swarm: 'lone sees its gateway on eth0' },
      'host-mode: only host-mode ports, from a task on the node': { tapmesh: 'lone sees 192.168.56.11 on eth0',
        swarm: 'lone sees its gateway on eth0' },
      'host-mode: only host-mode ports, from a bridge': { tapmesh: 'lone sees 192.168.56.11 on eth0',
        swarm: 'lone sees its gateway on eth0' },
      'host-mode: with an overlay, through loopback': { tapmesh: 'linked sees another address on eth1',
        swarm: 'linked sees its gateway on eth1' },
      'host-mode: with an overlay, its own port': { tapmesh: 'linked sees 192.168.56.11 on eth1',
        swarm: 'linked sees its gateway on eth1' },
      'host-mode: with an overlay, from a task on the node': { tapmesh: 'linked sees 192.168.56.11 on eth1',
        swarm: 'linked sees its gateway on eth1' },
      'host-mode: with an overlay, from a bridge': { tapmesh: 'linked sees 192.168.56.11 on eth1',
        swarm: 'linked sees its gateway on eth1' },
    },
  },
  {
    subject: 'Task with both a `host`-mode port and an ingress port',
    tapmesh: '[Both arrive on its egress interface](../how-to/publish-ports.md#bypass-the-routing-mesh)',
    swarm: 'Has a further interface in `ingress`',
    reason: "One interface serves all of the task's ports",
    checks: {
      'host-mode: with an ingress port, interfaces': { tapmesh: 'eth0 in egress',
        swarm: 'eth0 in ingress, eth1 in egress' },
      'host-mode: with an ingress port, routes': { tapmesh: 'default via the first address on eth0, subnet on eth0',
        swarm: 'default via the first address on eth1, subnet on eth0, subnet on eth1' },
      'host-mode: with an ingress port, hostname': { tapmesh: 'eth0', swarm: 'unknown name' },
      'host-mode: with an ingress port, from the LAN': { tapmesh: "mixed sees the client's eth1 on eth0",
        swarm: "mixed sees the client's eth1 on eth1" },
    },
  },
  {
    subject: '`host`-mode port of a task that has only internal networks',
    tapmesh: 'Served, through an interface in `ingress`',
    swarm: 'Refused',
    reason: "A service's published ports do not depend on egress",
    checks: {
      'host-mode: with an internal overlay, interfaces': { tapmesh: 'eth0 in vault, eth1 in ingress',
        swarm: 'eth0 in vault' },
      'host-mode: with an internal overlay, routes': { tapmesh: 'subnet on eth0, subnet on eth1',
        swarm: 'subnet on eth0' },
      'host-mode: with an internal overlay, from the LAN': { tapmesh: "closed sees the client's eth1 on eth1",
        swarm: 'refused' },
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
    subject: 'User namespaces in a container, as with `unshare -U`',
    tapmesh: 'Allowed; [you can refuse them](../explanation/security.md#system-calls)',
    swarm: 'Refused without `SYS_ADMIN`',
    reason: "Containers get podman's seccomp profile, which allows more than Docker's",
    checks: {
      'inside: user namespace': { tapmesh: 'allowed', swarm: 'failed' },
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
  'Interfaces and traffic': TRAFFIC,
  Containers: CONTAINERS,
}
