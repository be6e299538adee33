// Which tier each test file belongs to, and which changes select it. CONTRIBUTING.md describes the tiers.
//
// A line is a job. It names native tests by their path below native-tests/, or long unit tests by their path from the
// root, without ".test.ts". The native tests of a job run in one process, in that order, and share a lab.
// NAME=VALUE reduces the job's load with --changed; in every other run it has its full load.
//
// After you add or change a line, record its cost: scripts/test --save-costs FILE…

export type Subject = Readonly<{
  name: string
  /** Prefixes of the paths that select it. Helper files in the directories of its native tests do so too. */
  paths: readonly string[]
  /** A large change runs only the first jobs, so the one that covers the most for its cost comes first. */
  jobs: readonly string[]
  /** true: too expensive to run for a change that is not its own. */
  isReleaseOnly?: boolean
}>
export type Tiers = Readonly<{ gate: readonly string[]; subjects: readonly Subject[] }>

/** Besides the source checks and all other unit tests. These may use only what plain scripts/setup installs. */
const gate = [
  'forwarding/three-nodes forwarding/isolation forwarding/kernel-vxlan forwarding/mtu '
  + 'forwarding/spoofing offloads/bulk forwarding/encryption',
  'services/scheduling tasks/health services/data services/stacks',
  'cluster/join cluster/shared-networks cluster/keys daemon/crash-recovery',
  'networking/ingress networking/vip networking/dns observability/trace observability/traffic',
  'policy/basics docker-api/basics networking/host-access-basics services/image-update daemon/restart-basics',
  'cluster/previous-release',
  'cluster/node-failure',
  'tasks/lifecycle tasks/image-load',
  'kernel/netns kernel/netlink kernel/netlink-routes kernel/echo kernel/steering kernel/udp-gso kernel/arrivals '
  + 'kernel/udp-ipv6 kernel/tap',
  'networking/egress',
  'tooling/test-runner',
]

const under = (directory: string, names: string): string[] => names.split(' ').map(name => `${directory}/${name}`)
const PACKAGE_INPUTS = ['scripts/package', 'bin/', 'package.json', 'package-lock.json', 'src/tsconfig.json']

const subjects: readonly Subject[] = [
  {
    name: 'packet path',
    paths: ['src/path/', 'src/wire/', ...under('src/kernel', 'io/ socket/'),
      ...under('src/daemon/network', 'dataplane/ restart/ workers/')],
    jobs: [
      'SETUPS=1 offloads/allocation',
      'src/path/given-wins.long src/path/offload/ack-filter.random.long',
      'offloads/segmentation offloads/lossy-wire offloads/jumbo',
      'src/path/garbage.long',
      'offloads/workers',
      'forwarding/wire-format',
      'offloads/back-pressure offloads/packet-sockets offloads/differential offloads/uring',
      'offloads/ack-coalescing',
      'forwarding/foreign-vteps',
      'offloads/features-off',
      'forwarding/ipv6-checksums',
      'src/path/cache/cache.long',
      'src/path/fuzz.long',
    ],
  },
  {
    name: 'underlay',
    paths: ['src/cluster/path-probing/', 'src/daemon/network/underlay/', 'src/path/offload/', 'src/kernel/socket/',
      'src/daemon/orchestrator/membership/tunnel', 'docs/how-to/wireguard.md'],
    jobs: [
      'forwarding/path-mtu',
      'offloads/tunnel-gso',
      'cluster/nat',
      'cluster/nat-address',
      'neighbors/wireguard-guide',
      'forwarding/ipv6-underlay',
      'observability/probe',
      'cluster/other-addresses',
      'cluster/ipv6-underlay',
      'offloads/tunnel-gso-vteps',
      'cluster/advertise',
    ],
  },
  {
    name: 'encryption',
    paths: ['src/path/sealing/', 'src/cluster/sealing/',
      ...under('src/daemon/network', 'sealing/ workers/sealing-store')],
    jobs: ['forwarding/encryption-restart', 'forwarding/encryption-operations'],
  },
  {
    name: 'policy',
    paths: ['src/path/policy/', 'src/path/cache/', 'src/cluster/policy/',
      ...under('src/daemon/network', 'fqdn/ kubernetes/ policy/ policy-tables/'),
      'src/daemon/orchestrator/policies/', 'src/kernel/firewall/', 'src/api/cli/policy/'],
    jobs: ['policy/exemptions', 'policy/audit', 'policy/flush', 'policy/gateway', 'policy/matrix',
      'policy/visibility', 'policy/suggest', 'policy/fqdn', 'src/api/cli/policy/fqdn.long',
      'src/api/server/policies.long', 'src/api/cli/stack/policies.long', 'src/api/cli/policy/advice.long'],
  },
  {
    name: 'load balancing and DNS',
    paths: [...under('src/path', 'lb/ conntrack/'), 'src/cluster/dns/',
      ...under('src/daemon/network', 'lb/ dns/ directory/ ingress/ dataplane/services endpoints/ingress-routes'),
      ...under('src/daemon/network/workers', 'flow-store saved-flows')],
    jobs: [
      'networking/dns-updates networking/dns-resolvers networking/ingress-modes networking/ingress-addresses '
      + 'networking/ingress-recovery',
      'networking/ingress-ipv6',
      'networking/ingress-translation',
      'networking/vip-flows networking/ingress-under-load observability/faults networking/ingress-mtu',
      'observability/fault-partition networking/ingress-node-failure',
    ],
  },
  {
    name: 'host networking',
    paths: ['src/kernel/', 'src/daemon/network/'],
    jobs: [
      'networking/host-access networking/published-ports networking/routed observability/metrics',
      'networking/ingress-routing',
      'networking/cluster-ports',
      'networking/egress-recovery',
      'networking/egress-ipv6',
      'src/daemon/network/host-plans.long',
    ],
  },
  {
    name: 'neighbors',
    paths: [...under('src/daemon/network', 'host/ ingress/ egress/ exposure/'),
      ...under('src/kernel', 'device/ firewall/ netlink/'), 'native-tests/integrations/docker'],
    jobs: under('neighbors', 'removal upgrade wg-quick docker podman networkd'),
  },
  {
    name: 'cluster',
    paths: [...under('src/cluster', 'agreement/ identity/ leases/ mesh/ networks/ rpc/ swim/ tables/'),
      'src/daemon/orchestrator/membership/', ...under('src/daemon/network', 'endpoints/ leases/ networks/'),
      ...under('src/api/cli', 'cluster/ network/ node/')],
    jobs: [
      'cluster/partition cluster/attacks',
      'src/api/server/majority.long src/cluster/agreement/history.long',
      'src/api/server/trust.long',
      'cluster/network-commands cluster/node-commands cluster/roles cluster/bad-input',
      'src/cluster/tables/tables.long',
      'cluster/gone-nodes',
      'cluster/addresses',
    ],
  },
  {
    name: 'Kubernetes membership',
    paths: ['src/api/kubernetes/'],
    jobs: ['src/api/kubernetes/membership.long'],
  },
  {
    name: 'concurrent changes',
    paths: ['src/daemon/orchestrator/conflicts/', 'src/cluster/secrets/pins', 'src/daemon/runtime/secrets/keeper'],
    jobs: ['cluster/conflicts', 'src/api/server/conflicts.long', 'src/daemon/orchestrator/conflicts/resolver.long'],
  },
  {
    name: 'services',
    paths: [...under('src/cluster', 'services/ features/ legacy/'), 'src/daemon/orchestrator/services/',
      'src/daemon/orchestrator/backup/',
      ...under('src/api', 'cli/service/ cli/stack/ cli/volume/placement options/')],
    jobs: [
      'services/node-death services/planned-restart',
      'services/stacks-with-images services/updates',
      'services/drain services/cli services/large',
      'src/api/cli/volume/placement.long',
      'services/volume-homes',
      'src/daemon/orchestrator/backup/restore.long',
      'src/daemon/orchestrator/backup/restored-node.long',
      'src/daemon/orchestrator/backup/old-backup.long',
      'src/cluster/services/simulation/evacuation.simulation.long',
      'src/api/options/round-trip.long',
      'services/health services/readiness',
      'services/first-steps',
      'services/many-services',
      'services/lost-records',
      'services/node-loss',
      'services/minority',
      'src/cluster/services/simulation/minority.simulation.long',
      'src/cluster/services/simulation/guarantees.simulation.long',
      'src/api/server/lost-tables.long',
    ],
  },
  {
    name: 'volume safety',
    paths: ['src/api/simulation/', 'src/cluster/services/placement/',
      ...under('src/daemon', 'fake-kernel/ runtime/disk/'),
      ...under('src/daemon/orchestrator', 'backup/ services/volume-publisher'), 'src/daemon/runtime/volumes/'],
    jobs: ['src/api/simulation/operator.simulation.long'],
  },
  {
    name: 'tasks',
    paths: ['src/daemon/runtime/', ...under('src/kernel', 'process/ namespace/'), 'src/cluster/secrets/',
      ...under('src/api/cli', 'task image secret/ volume/')],
    jobs: [
      'src/api/cli/volume/transfer.long',
      'src/api/cli/printed-names.long',
      'tasks/unprivileged',
      'tasks/starting tasks/docker-options tasks/mounts tasks/limits tasks/containers tasks/host-network',
      'tasks/crun tasks/terminals tasks/logs',
      'tasks/many-tasks tasks/options',
      'tasks/devices',
      'tasks/host-gateway',
      'tasks/secrets',
      'tasks/images',
    ],
  },
  {
    name: 'daemon',
    paths: ['src/base/', 'src/daemon/', 'src/api/server/', 'src/api/cli/host/'],
    jobs: [
      'daemon/handover',
      'daemon/restart-dns',
      'daemon/stop-start',
      'daemon/leftovers daemon/lifecycle',
      'RESTARTS=3 daemon/restart-under-load',
      'daemon/timers',
      'daemon/full-disk',
      'daemon/bad-input',
    ],
  },
  {
    name: 'compatibility',
    paths: ['src/daemon/store/', ...under('src/cluster', 'rpc/ services/ tables/ features/ legacy/'),
      ...under('src/api', 'schema/ client')],
    jobs: ['cluster/feature-level', 'daemon/downgrade', 'cluster/old-release-3c06d54', 'cluster/old-release-77db80c0',
      'services/jobs',
      'services/logs'],
  },
  {
    name: 'flows',
    paths: ['src/daemon/diagnostics/flows/', ...under('src/path', 'watch/ policy/ lb/'), 'src/kernel/firewall/',
      'src/api/cli/host/flows.ts'],
    jobs: ['observability/flows'],
  },
  {
    name: 'diagnostics',
    paths: ['src/daemon/diagnostics/', 'src/path/trace/', 'src/cluster/packets/',
      ...under('src/api', 'cli/trace/ cli/top/ metrics/ ui/'), 'monitoring/'],
    jobs: ['observability/doctor', 'observability/trace-cases observability/capture', 'observability/ipv6',
      'observability/missing-addons', 'observability/ui'],
  },
  {
    name: 'service map',
    paths: ['src/api/ui/', ...under('src/daemon/diagnostics', 'flows/ trace/')],
    jobs: ['observability/map', 'observability/map-large'],
  },
  {
    name: 'host firewalls',
    paths: ['src/daemon/diagnostics/firewall/', 'src/daemon/network/host/', 'scripts/setup.d/firewalls',
      'docs/how-to/firewall-and-mtu.md'],
    jobs: ['neighbors/ufw', 'neighbors/firewalld'],
  },
  {
    name: 'request limits',
    paths: [...under('src/api', 'docker/ engines/ options/ schema/ server/'), 'src/cluster/services/spec/requests'],
    jobs: ['src/api/server/request-cost.long'],
  },
  {
    name: 'docker cp',
    paths: ['src/api/docker/archive', 'src/daemon/runtime/copy/', 'src/kernel/namespace/confine'],
    jobs: ['docker-api/copy'],
  },
  {
    name: 'archives under faults',
    isReleaseOnly: true,
    paths: ['src/api/cli/archive-files', 'src/api/docker/archive',
      ...under('src/daemon/runtime', 'copy/ images/archives volumes/archive volumes/transfer')],
    jobs: ['docker-api/archive-faults'],
  },
  {
    name: 'Docker API',
    paths: ['src/api/docker/', 'src/daemon/runtime/containers/'],
    jobs: ['docker-api/containers', 'docker-api/cli', 'docker-api/run',
      'docker-api/task-socket docker-api/discovery docker-api/agents'],
  },
  {
    name: 'disk space',
    paths: [...under('src/daemon/runtime', 'disk/ images/ volumes/'), ...under('src/api/docker', 'image volumes sizes'),
      'src/api/cli/system/', 'docs/how-to/free-disk-space.md'],
    jobs: ['docker-api/housekeeping'],
  },
  { name: 'task stats', jobs: ['docker-api/stats'],
    paths: ['src/daemon/runtime/stats/', 'src/kernel/process/', 'src/api/docker/stats.ts',
      'src/api/cli/task/stats.ts'] },
  { name: 'Compose', paths: ['src/api/docker/', 'src/cluster/networks/bridge'], jobs: ['docker-api/compose'] },
  { name: 'manual', paths: ['docs/', 'README.md', 'src/api/'], jobs: ['tooling/documents'] },
  { name: 'course', paths: ['docs/course/', 'src/api/cli/', 'src/daemon/diagnostics/trace/'],
    jobs: ['documents/course'] },
  {
    name: 'service guides',
    paths: under('docs/how-to', 'services-and-stacks.md publish-ports.md migrate-from-swarm.md databases.md'),
    jobs: ['documents/service-guides'],
  },
  {
    name: 'network guides',
    paths: under('docs/how-to', 'troubleshoot.md flows.md policy.md host-access.md encrypt.md'),
    jobs: ['documents/network-guides'],
  },
  { name: 'application guide', paths: ['docs/how-to/run-an-application.md'], jobs: ['documents/application-guide'] },
  { name: 'IPv6 guide', paths: ['docs/how-to/ipv6.md'], jobs: ['documents/ipv6-guide'] },
  { name: 'tool guides', paths: under('docs/how-to', 'monitor.md docker-api.md'), jobs: ['documents/tool-guides'] },
  {
    name: 'guides to operations',
    paths: [...under('docs/how-to', 'back-up move-a-volume nat production remove-a-node'), 'src/api/cli/cluster/',
      'src/api/cli/volume/'],
    jobs: ['documents/operations'],
  },
  {
    name: 'gossip at scale',
    isReleaseOnly: true,
    paths: [...under('src/cluster', 'leases/ mesh/ simulation/ swim/ tables/'), 'src/wire/memberlist/'],
    jobs: [
      'integrations/memberlist',
      'src/cluster/tables/simulation.long',
      'src/cluster/simulation/swim.simulation.long',
      'src/cluster/mesh/fuzz.long',
      'src/cluster/leases/allocator.simulation.long',
      'integrations/serf',
      'src/cluster/simulation/whole.simulation.long',
    ],
  },
  {
    name: 'agreement at scale',
    isReleaseOnly: true,
    paths: ['src/cluster/agreement/'],
    jobs: ['src/cluster/agreement/history-release.long'],
  },
  {
    name: 'services at scale',
    isReleaseOnly: true,
    paths: ['src/cluster/services/', 'src/daemon/orchestrator/services/'],
    jobs: [
      'src/cluster/services/simulation/services.simulation.long',
      'src/daemon/orchestrator/services/updates.simulation.long',
      'src/cluster/services/simulation/cuts.simulation.long',
      'src/cluster/services/simulation/moves.simulation.long',
      'src/cluster/services/simulation/guarantees-release.simulation.long',
      'integrations/databases',
      'integrations/volume-move',
      'integrations/postgres',
      'daemon/soak daemon/sigkill-everything',
    ],
  },
  {
    name: 'guarantees under faults',
    isReleaseOnly: true,
    paths: ['src/cluster/agreement/', 'src/daemon/orchestrator/membership/manager-writes'],
    jobs: ['FAULT_SECONDS=60 guarantees/random-faults'],
  },
  { name: 'first release', isReleaseOnly: true, paths: ['src/daemon/store/'], jobs: ['cluster/old-release'] },
  { name: 'versions', isReleaseOnly: true, paths: ['src/base/version.ts'], jobs: ['cluster/mixed-versions'] },
  {
    name: 'engines and orchestrators',
    isReleaseOnly: true,
    paths: [...under('src/api', 'engines/ kubernetes/ cli/cni/'), 'src/daemon/runtime/engines/',
      ...under('src/daemon/network', 'exposure/ routed/'), 'packaging/kubernetes/', 'bin/tapmesh-plugin',
      ...under('docs/how-to', 'kubernetes nomad other-engines')],
    jobs: ['integrations/engines integrations/docker', 'orchestrators/nomad', 'orchestrators/kubernetes',
      'orchestrators/kubernetes-failures'],
  },
  {
    name: 'NetworkPolicy',
    isReleaseOnly: true,
    paths: ['src/api/kubernetes/policy/', 'src/daemon/network/kubernetes/', 'docs/how-to/network-policy.md'],
    jobs: ['orchestrators/network-policy'],
  },
  {
    name: 'kernel matrix',
    isReleaseOnly: true,
    paths: ['scripts/guest', 'scripts/package.d/cross'],
    jobs: under('guests', 'command linux-5.10 arm64 linux-6.1 linux-6.12 arm64-16k'),
  },
  {
    name: 'host configuration on other kernels',
    isReleaseOnly: true,
    paths: ['src/daemon/network/host/', 'src/kernel/device/ipv6-settings'],
    jobs: [...under('guests/neighbors-6.1', 'removal networkd wg-quick podman ufw firewalld docker'),
      'guests/ipv6-disabled'],
  },
  { name: 'npm package', isReleaseOnly: true, paths: [...PACKAGE_INPUTS, 'docs/how-to/install.md'],
    jobs: ['package/npm', 'package/git-address'] },
  {
    name: 'builds and settings in the guides',
    isReleaseOnly: true,
    paths: ['packaging/kubernetes/Containerfile',
      ...under('docs/how-to', 'install kubernetes host-access monitor web-ui')],
    jobs: ['package/guide-blocks'],
  },
  {
    name: 'Debian package',
    isReleaseOnly: true,
    paths: [...PACKAGE_INPUTS, ...under('packaging', 'deb/ systemd/ tapmesh.yaml'),
      ...under('src/api/server', 'service-life watchdog'), ...under('docs/how-to', 'install maintain')],
    jobs: ['package/debian'],
  },
  {
    name: 'systemd and cgroup v2',
    isReleaseOnly: true,
    paths: ['packaging/systemd/', 'src/kernel/process/cgroup', 'src/api/server/stop-tasks',
      ...under('src/daemon/runtime/tasks', 'cgroup stop-all tasks-unit')],
    jobs: ['guests/systemd'],
  },
  {
    name: 'volumes on NFS',
    isReleaseOnly: true,
    paths: ['src/daemon/runtime/volumes/mount', ...under('src/cluster/services/spec', 'volume-options volume-storage'),
      'scripts/setup.d/nfs'],
    jobs: ['guests/nfs'],
  },
  { name: 'benchmarks', isReleaseOnly: true, paths: ['bench/'],
    jobs: ['tooling/bench-apps', 'tooling/bench-removal', 'bench/control-plane/change.long'] },
  { name: 'Vagrant', isReleaseOnly: true, paths: ['vagrant/', 'Vagrantfile'], jobs: ['package/vagrant'] },
  { name: 'lab', isReleaseOnly: true, paths: ['scripts/lab', 'scripts/demo'], jobs: ['tooling/demo', 'tooling/lab'] },
  {
    name: 'setup',
    isReleaseOnly: true,
    paths: ['scripts/setup', 'package-lock.json'],
    jobs: ['tooling/setup', 'package/bare-debian'],
  },
]

export const TIERS: Tiers = { gate, subjects }
