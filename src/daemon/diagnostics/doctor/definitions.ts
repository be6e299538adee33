// The definition of every doctor check, in the order in which findings are reported. Data only: the daemon, the CLI
// and the generated reference all read it.

/** `error`: something does not work. `warning`: it works, but is degraded or at risk. */
export const SEVERITIES = ['error', 'warning'] as const
export type Severity = typeof SEVERITIES[number]

export type CheckDefinition = Readonly<{
  /** Stable across releases: `name` of a check and `check` of a finding in JSON. */
  id: string
  /** What `doctor -v` and the reference call the check, if not by its ID. */
  label?: string
  /** The condition that holds when the check passes: `about` in JSON. */
  title: string
  /** The default for its findings. A finding about a milder case lowers it to `warning`. */
  severity: Severity
  /** `cli`: reported by the client. `node`: runs on every node. `cluster`: runs only on the node that was asked. */
  scope: 'cli' | 'node' | 'cluster'
  /** Its findings concern a service or another object of the cluster, not the node that reports them. */
  isAboutServices?: true
  /** One sentence. */
  description: string
}>

/** The host's requirements and the daemon's status come first, because they may explain other findings; then the most disruptive problems. */
export const DOCTOR_CHECKS = [
  { id: 'daemon', severity: 'error', scope: 'cli', title: 'the daemon is running',
    description: 'Reports that no daemon is listening on the API socket, in which case no other check runs.' },
  { id: 'requirements', severity: 'error', scope: 'node', title: 'the host has the required programs and kernel modules',
    description: 'Names each required program or kernel module that is missing, with its package; an optional one '
      + 'is only a note, which does not change the exit code.' },
  { id: 'status', severity: 'error', scope: 'node', title: 'the daemon reports no problems',
    description: 'Reports a missing underlay address, encryption key errors, unsaved state, broken egress and removal '
      + 'from the cluster; warns about injected faults, skipped state records, an unavailable metrics address and an '
      + 'unacknowledged leave.' },
  { id: 'disks', severity: 'error', scope: 'cluster', title: 'the disks of all nodes work',
    description: 'Reports each node that counts as down because a sync in its state directory hangs, or because it '
      + 'keeps failing to save the cluster state.' },
  { id: 'nodes', severity: 'error', scope: 'cluster', title: 'all nodes are up',
    description: 'Connects to each down or suspect node to distinguish an unreachable host, a daemon that has '
      + 'exited, is stopped or is starved, outdated keys, an expired certificate, a wrong clock and a blocked gossip '
      + 'port; reports ready nodes that do not respond, and that this node lacks the majority of nodes that services '
      + 'need.' },
  { id: 'majority', severity: 'error', scope: 'cluster', title: 'a majority of the managers is reachable',
    description: 'Reports that this manager cannot change the cluster, and which managers it lacks; warns if three or '
      + 'more managers should vote on changes but do not, and if the disk or the agreement is slow, by limits that '
      + 'grow with timers.failureDetectionMultiplier.' },
  { id: 'gossip', severity: 'error', scope: 'node', title: 'gossip works in both directions',
    description: 'Reports pairs of nodes between which UDP gossip is blocked in one direction, and peers whose gossip '
      + 'arrives from another address or port than they advertise.' },
  { id: 'tunnels', severity: 'error', scope: 'node', title: 'VXLAN tunnels work between all nodes',
    description: 'Probes each tunnel and reports a blocked VXLAN port or source NAT between two nodes.' },
  { id: 'arrival', label: 'vxlan-firewall', severity: 'error', scope: 'node',
    title: 'the host firewall accepts VXLAN packets',
    description: 'Determines whether blocked VXLAN packets are dropped before they reach the host or by its firewall, '
      + 'and names the rule.' },
  { id: 'sizes', label: 'mtu', severity: 'error', scope: 'node',
    title: 'full-size frames and UDP GSO batches arrive',
    description: 'Sends full-size packets and UDP GSO batches to a sample of peers to find MTU black holes and broken '
      + 'segmentation offload.' },
  { id: 'strangers', label: 'unknown-vteps', severity: 'warning', scope: 'node',
    title: 'VXLAN packets come only from known VTEPs',
    description: 'Reports addresses that send VXLAN packets to this node but are neither nodes nor static VTEPs.' },
  { id: 'vxlan-port', severity: 'warning', scope: 'node', title: 'no kernel VXLAN device uses the same UDP port',
    description: 'Reports kernel VXLAN devices, such as Docker\'s, that are configured with the UDP port of tapmesh.' },
  { id: 'firewall', severity: 'error', scope: 'node', title: 'the host firewall allows tapmesh traffic',
    description: 'Reports firewall rules and host settings that block egress, published ports or cluster traffic.' },
  { id: 'forwarding', severity: 'error', scope: 'node', title: 'IP forwarding is enabled',
    description: 'Reports forwarding sysctls that the daemon cannot set; before Linux 6.17, warns when '
      + 'tapmesh drops forwarded IPv6 packets that are not its own.' },
  { id: 'return-way', label: 'rp-filter', severity: 'error', scope: 'node',
    title: 'reverse path filtering drops no packets',
    description: 'Reports asymmetric routes on which strict `rp_filter` drops packets from other nodes or from clients '
      + 'of published ports.' },
  { id: 'rules', severity: 'error', scope: 'node', title: "the host has tapmesh's rules and routes",
    description: 'Reports what the daemon has failed to set up for published ports, policies, routed pods and the '
      + 'protection of the cluster ports.' },
  { id: 'ports', severity: 'error', scope: 'node', title: 'the node serves all published ports',
    description: 'Compares the ports that services publish with those that the node serves, and names the cause, such as '
      + 'a host process that is bound to one, or concurrent changes that gave it to two services.' },
  { id: 'floating-addresses', severity: 'error', scope: 'cluster', title: 'each floating address has one holder that can serve it',
    isAboutServices: true,
    description: 'Reports a floating address that no node holds, with the reason, one that another host uses too, '
      + 'and a holder that lacks a task, a port, its tunnels or its LAN; warns if only one node can hold it, or if '
      + 'another is cut off from the LAN.' },
  { id: 'subnets', severity: 'warning', scope: 'node', title: 'networks have free addresses, and overlap no host route',
    description: 'Reports overlay subnets that hide a route or address of the host from tasks, and networks in which '
      + '80% of the addresses are in use.' },
  { id: 'addresses', severity: 'error', scope: 'cluster', title: 'no node, service or task is waiting for an address',
    isAboutServices: true,
    description: 'Reports the nodes, services and tasks that get no address in a network of the cluster, with the '
      + 'reason, or with the manager that should allocate it.' },
  { id: 'host-access', severity: 'warning', scope: 'node', title: 'the host can reach CNI and exposed networks',
    description: 'Reports a network with CNI containers that is not exposed, and one that could not be exposed.' },
  { id: 'sources', severity: 'warning', scope: 'node', title: 'tasks use only permitted source addresses',
    description: 'Reports a task that has an address that it may not use, or has sent from such an IP or MAC address in '
      + 'the last five minutes, and prints the option that permits it.' },
  { id: 'docker-socket', severity: 'warning', scope: 'node', title: 'tasks have the intended access to the Docker API',
    description: 'Reports a task whose read-only Docker socket has refused a request in the last hour, with the label '
      + 'that grants full access, and a task that gets full access by mounting the socket of the node.' },
  { id: 'clocks', severity: 'error', scope: 'cluster', title: 'node clocks are synchronized',
    description: 'Reports nodes whose clock is far enough from the majority to affect certificates and replicated '
      + 'state.' },
  { id: 'tables', severity: 'error', scope: 'node', title: 'cluster state is consistent across nodes',
    description: 'Reports pairs of nodes whose replicated tables do not converge, and a node that waits for them after '
      + 'cluster.db was lost or restored; warns of a daemon that is overloaded.' },
  { id: 'generation', label: 'workers', severity: 'error', scope: 'node',
    title: 'packet workers have current forwarding tables',
    description: 'Reports a packet worker that has not loaded the latest forwarding tables.' },
  { id: 'background', severity: 'error', scope: 'node', title: "the daemon's background work succeeds",
    description: 'Reports background work whose last attempt has failed or is stuck, with the cause; only warns if '
      + 'tasks and traffic do not depend on it at once.' },
  { id: 'buffers', severity: 'warning', scope: 'node', title: 'packet workers keep up with incoming traffic',
    description: 'Reports recent kernel drops from full socket buffers and TAP queues.' },
  { id: 'flows', severity: 'error', scope: 'node', title: 'the tables that tasks share have free capacity',
    description: 'Reports tables of the packet path that drop or evict traffic, and broadcast storms, each with the task '
      + 'that causes it; warns when a connection table is nearly full, or when queueing keeps dropping the '
      + 'datagrams of a task.' },
  { id: 'host-limits', severity: 'warning', scope: 'node', title: 'no limit of the host is nearly reached',
    description: 'Reports a kernel table, a thread limit or the daemon\'s file descriptors at 80% or more, and socket '
      + 'buffers that a user namespace keeps small.' },
  { id: 'services', severity: 'error', scope: 'cluster', title: 'all services run their desired tasks',
    isAboutServices: true,
    description: 'Reports missing replicas, crash loops, and paused or stalled updates, with the tasks\' errors; only warns while '
      + 'other tasks of the service run.' },
  { id: 'tasks', severity: 'error', scope: 'node', title: 'running tasks have their process and their network',
    description: 'Reports service tasks that count as running although their process is gone, tasks whose interfaces '
      + 'cannot be repaired, and tasks with `--network container:NAME` that have lost the network of their owner; '
      + 'warns of a bind source that does not respond, and of a service task that is paused or listens on none of its '
      + 'published ports.' },
  { id: 'volumes', severity: 'warning', scope: 'cluster', title: 'no node has an older copy of a volume in use',
    isAboutServices: true,
    description: 'Reports a service that uses a volume on one node while another node has an older copy, which a '
      + 'move or a constraint has left behind.' },
  { id: 'changes', severity: 'warning', scope: 'cluster', title: 'no change was lost to a concurrent one',
    description: 'Reports each object whose change a concurrent change on another manager has replaced, until the '
      + 'change is repeated or a week has passed, and services '
      + 'whose secret or config was removed or replaced in that way.' },
  { id: 'migration', severity: 'error', scope: 'cluster', title: 'each migrated service runs in one system',
    description: 'Reports a migration from Swarm or a rollback that has not finished, and a migrated service that runs in '
      + 'Swarm again.' },
  { id: 'names', label: 'dns', severity: 'error', scope: 'node',
    title: 'upstream DNS servers respond',
    description: 'Queries the servers in `/etc/resolv.conf` once a task\'s external lookup has failed; only warns if '
      + 'at least one responds.' },
  { id: 'config', severity: 'warning', scope: 'node', title: 'the configuration file is valid',
    description: 'Reads the configuration file again, and reports errors that would prevent the next start.' },
  { id: 'certificate', severity: 'error', scope: 'node', title: 'node certificates are unique and renewed in time',
    description: 'Reports an expired node certificate, and a second host with the identity or name of a node; warns '
      + 'when renewal is overdue.' },
  { id: 'versions', severity: 'warning', scope: 'cluster', title: 'all nodes run the same version',
    description: 'Reports nodes that run an older version of tapmesh than the newest in the cluster, nodes below '
      + 'the feature level that services need, and a level that is held although all nodes are upgraded.' },
  { id: 'leftovers', label: 'orphans', severity: 'warning', scope: 'node',
    title: 'no resources remain from removed tasks',
    description: 'Reports orphaned network namespaces and task directories, which `tapmesh doctor --clean` removes, '
      + 'the processes of tasks that have no record, and files of removed volumes that could not be deleted.' },
] as const satisfies readonly CheckDefinition[]

export type CheckId = typeof DOCTOR_CHECKS[number]['id']

/** Undefined for a check that only another release has. */
export function definitionOf(id: CheckId): CheckDefinition
export function definitionOf(id: string): CheckDefinition | undefined
export function definitionOf(id: string): CheckDefinition | undefined {
  return DOCTOR_CHECKS.find(definition => definition.id === id)
}

/** null if the finding is not about a node. */
export function affectedNode({ check, node }: Readonly<{ check: string; node: string }>): string | null {
  return definitionOf(check)?.isAboutServices === true ? null : node
}

export function labelOf(id: string): string {
  return definitionOf(id)?.label ?? id
}
