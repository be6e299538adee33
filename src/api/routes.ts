// The route table, from which the server, the client and docs/openapi.json take every operation. It names its schemas
// and imports only their types, so that a command does not load zod and the daemon does not load response shapes.
import type { z } from 'zod'
import type * as responses from './openapi/responses.ts'
import type * as requests from './schema/requests.ts'

type SchemaName<Module> = { [Name in keyof Module]: Module[Name] extends z.ZodType ? Name : never }[keyof Module]
type Requests = typeof requests
type Responses = typeof responses

/** A route has `body` or `query` or neither, and at most one of `json`, `list`, `lines` and `raw`; with none, 204. */
export type Route = Readonly<{
  method: 'GET' | 'POST' | 'DELETE'
  /** Contains at most one ":parameter". */
  path: string
  body?: SchemaName<Requests>
  query?: SchemaName<Requests>
  /** The request body is a stream of this media type, with no limit on its size or duration. */
  upload?: 'application/x-tar'
  status?: 201
  json?: SchemaName<Responses>
  /** A JSON array of this shape. */
  list?: SchemaName<Responses>
  /** A stream with one JSON value per line. */
  lines?: SchemaName<Responses>
  /** The handler writes the response itself. */
  raw?: 'bytes' | 'text' | 'upgrade'
  /** The response may take longer than the idle timeout of the connection. */
  slow?: true
  summary: string
  description?: string
}>

/** The key is the `operationId` and the name of the client function. */
export const ROUTES = {
  status: { method: 'GET', path: '/v1/status', json: 'statusShape', summary: 'Show daemon status' },
  ping: { method: 'GET', path: '/v1/ping', query: 'echoTo', json: 'echoShape', slow: true,
    summary: 'Ping a service or task through the overlay',
    description: 'Echo requests are sent from a local task, about 300 ms apart. Returns 404 if the name is unknown, '
      + 'and 409 if no local task is attached to the network.' },
  traffic: { method: 'GET', path: '/v1/traffic', query: 'trafficOf', json: 'trafficShape',
    summary: 'Show traffic counters for nodes and tasks',
    description: 'Counters are cumulative: subtract two readings to get a rate. Unreachable nodes are listed in '
      + '`notes`.' },
  stats: { method: 'GET', path: '/v1/stats', list: 'taskStatsShape',
    summary: 'Show the resource usage of the running tasks on this node',
    description: 'Counters are cumulative: subtract two readings to get a rate.' },
  connections: { method: 'GET', path: '/v1/connections', query: 'connectionsOf', json: 'connectionsShape',
    summary: 'List the observed connections of tasks that network policies select',
    description: 'A manager collects from all nodes. Unreachable nodes and lost entries are listed in `notes`.' },
  clusterFlows: { method: 'GET', path: '/v1/flows', query: 'clusterFlowsOf', json: 'clusterFlowsShape',
    summary: 'List the connections of all tasks by source, destination, port and verdict',
    description: 'Nodes collect for `leaseSeconds` after each request, so the first response is empty: poll it. A '
      + 'manager collects from all nodes; a worker returns the flows with an end on it. `notes` lists what is missing.' },

  faults: { method: 'GET', path: '/v1/faults', list: 'faultShape', summary: 'List injected faults and their counters' },
  addFault: { method: 'POST', path: '/v1/faults', body: 'faultAdd', status: 201, json: 'faultShape',
    summary: 'Inject a network fault, such as loss, delay or a partition',
    description: 'Applies to traffic that this node sends; a partition applies in both directions. Faults are removed '
      + 'when the daemon stops.' },
  removeFaults: { method: 'DELETE', path: '/v1/faults', list: 'string', summary: 'Remove all injected faults',
    description: 'Returns their IDs.' },
  removeFault: { method: 'DELETE', path: '/v1/faults/:fault', summary: 'Remove an injected fault' },

  packets: { method: 'POST', path: '/v1/packets', body: 'packetsWatch', lines: 'packetsShape',
    summary: 'Capture packets at each hop, on one or all nodes',
    description: 'Streams until the client disconnects. The first line is sent immediately, later ones when there is '
      + 'new data. With `past`, returns the contents of the flight recorders and ends. Only managers can capture on '
      + 'other nodes.' },
  metrics: { method: 'GET', path: '/v1/metrics', raw: 'text', summary: 'Get the Prometheus metrics of this node',
    description: 'Text format 0.0.4. Set `metrics.listen` to also serve them over TCP.' },
  doctor: { method: 'GET', path: '/v1/doctor', json: 'diagnosisShape', slow: true,
    summary: 'Run diagnostic checks and suggest fixes',
    description: 'Takes about 10 seconds. A manager checks all nodes.' },
  cleanUp: { method: 'POST', path: '/v1/doctor/clean', body: 'nothing', list: 'string',
    summary: 'Remove resources left behind by removed tasks',
    description: 'Returns the removed network namespace names and directory paths.' },
  report: { method: 'GET', path: '/v1/report', raw: 'bytes', slow: true,
    summary: 'Get a diagnostic archive for a bug report',
    description: 'A gzip-compressed tar archive without secrets. Takes about 10 seconds. A manager collects from all '
      + 'nodes.' },

  trace: { method: 'POST', path: '/v1/trace', body: 'traceFollow', lines: 'traceLineShape',
    summary: 'Trace packets across all nodes',
    description: 'Traces the first packet of a connection, a datagram or a ping, or dropped packets. Returns 404 with '
      + 'the known names if a name is unknown, and 409 if too many traces are running. A worker traces only its own '
      + 'node.' },
  whatIf: { method: 'POST', path: '/v1/trace/what-if', body: 'traceWhatIf', json: 'traceShape',
    summary: 'Simulate the path of a packet',
    description: 'Sends no packet and changes no state.' },

  networks: { method: 'GET', path: '/v1/networks', list: 'networkShape', summary: 'List networks' },
  createNetwork: { method: 'POST', path: '/v1/networks', body: 'networkCreate', status: 201, json: 'networkShape',
    summary: 'Create a network',
    description: 'The subnet, VNI and MTU are chosen automatically unless specified. In a cluster, only managers can '
      + 'create networks, and a network spans all nodes.' },
  pruneNetworks: { method: 'POST', path: '/v1/networks/prune', body: 'networkPrune', list: 'string',
    summary: 'Remove unused networks',
    description: 'Returns their names.' },
  network: { method: 'GET', path: '/v1/networks/:network', json: 'networkShape', summary: 'Inspect a network' },
  removeNetwork: { method: 'DELETE', path: '/v1/networks/:network', summary: 'Remove a network',
    description: 'Returns 409, naming the tasks and services, if the network is in use.' },
  networkServices: { method: 'GET', path: '/v1/networks/:network/services', list: 'networkServiceShape',
    summary: 'List the services and tasks in a network, on all nodes' },
  connectTask: { method: 'POST', path: '/v1/networks/:network/connect', body: 'networkConnect', json: 'taskShape',
    summary: 'Connect a running task to a network' },
  disconnectTask: { method: 'POST', path: '/v1/networks/:network/disconnect', body: 'networkDisconnect',
    json: 'taskShape', summary: 'Disconnect a task from a network' },
  exposeNetwork: { method: 'POST', path: '/v1/networks/:network/expose', body: 'networkExpose', json: 'networkShape',
    summary: 'Give this host an interface in a network',
    description: 'Idempotent. Returns 409 if the subnet overlaps a route or address of the host.' },
  hideNetwork: { method: 'POST', path: '/v1/networks/:network/hide', json: 'networkShape',
    summary: "Remove this host's interface from a network" },
  vteps: { method: 'GET', path: '/v1/vteps', list: 'vtepShape', summary: 'List static VTEPs',
    description: 'Cluster nodes are discovered automatically and are not listed.' },
  addVtep: { method: 'POST', path: '/v1/vteps', body: 'vtepAdd', status: 201, json: 'vtepShape',
    summary: 'Add a static VTEP' },
  removeVtep: { method: 'DELETE', path: '/v1/vteps/:address', query: 'vtepOfNetwork', summary: 'Remove a static VTEP' },
  hostPlan: { method: 'GET', path: '/v1/host/plan', json: 'hostPlanShape',
    summary: 'Compare the network configuration of the host with what tapmesh needs' },
  learned: { method: 'GET', path: '/v1/fdb', list: 'learnedShape', summary: 'List learned FDB entries' },
  fdbEntries: { method: 'GET', path: '/v1/fdb/entries', list: 'fdbEntryShape',
    summary: 'List local, replicated and learned FDB entries' },
  vtepEntries: { method: 'GET', path: '/v1/fdb/vteps', list: 'vtepEntryShape',
    summary: 'List the replicated and static VTEPs of each network' },

  tasks: { method: 'GET', path: '/v1/tasks', list: 'taskShape',
    summary: 'List the tasks on this node, including stopped ones' },
  runTask: { method: 'POST', path: '/v1/tasks', body: 'taskRun', status: 201, json: 'taskShape', slow: true,
    summary: 'Run a task',
    description: 'Returns once the process is running. On a cluster network, waits up to 10 seconds for an address.' },
  task: { method: 'GET', path: '/v1/tasks/:task', json: 'taskShape', summary: 'Inspect a task' },
  removeTask: { method: 'DELETE', path: '/v1/tasks/:task', query: 'taskRemove', summary: 'Remove a task and its log',
    description: 'Returns 409 if the task is running, unless `force` is true.' },
  stopTask: { method: 'POST', path: '/v1/tasks/:task/stop', body: 'taskStop', json: 'taskShape', slow: true,
    summary: 'Stop a task',
    description: 'Sends SIGTERM, then SIGKILL after the grace period. Returns once the processes have exited.' },
  killTask: { method: 'POST', path: '/v1/tasks/:task/kill', body: 'taskKill', summary: 'Send a signal to a task' },
  execPlace: { method: 'GET', path: '/v1/tasks/:task/exec', query: 'taskExec', json: 'execPlaceShape',
    summary: 'Get the user, working directory and environment for exec',
    description: 'The client runs the command itself by entering the namespaces of the task as root, as `tapmesh exec` '
      + 'does.' },
  attachTask: { method: 'POST', path: '/v1/tasks/:task/attach', raw: 'upgrade',
    summary: 'Attach to the terminal or standard streams of a task',
    description: 'Send the headers "connection: upgrade" and "upgrade: tapmesh-attach", and no body. The connection '
      + 'then carries frames: a 1-byte type, a 32-bit big-endian length, and up to 65,536 bytes of payload. The client '
      + 'sends types 0 (stdin), 3 (window size: 16-bit columns, 16-bit rows) and 4 (EOF). The daemon sends 1 (stdout), '
      + '2 (stderr) and 5 (task exited, with the JSON of GET /v1/tasks/{task}/wait). Disconnecting leaves the task '
      + 'running. Returns 409 if the task has neither `tty` nor `stdin`.' },
  waitTask: { method: 'GET', path: '/v1/tasks/:task/wait', json: 'waitShape', slow: true,
    summary: 'Wait for a task to exit',
    description: 'Blocks until the process exits, with no timeout.' },
  taskLog: { method: 'GET', path: '/v1/tasks/:task/logs', query: 'taskLogs', raw: 'bytes', slow: true,
    summary: 'Get the logs of a task',
    description: 'The raw bytes of stdout and stderr. With `follow`, streams until the process exits.' },

  cluster: { method: 'GET', path: '/v1/cluster', json: 'clusterOrNull', summary: 'Inspect the cluster',
    description: 'Returns null if this node is not part of a cluster.' },
  initCluster: { method: 'POST', path: '/v1/cluster/init', body: 'clusterInit', status: 201, json: 'newCluster',
    summary: 'Initialize a cluster with this node as its first manager' },
  updateCluster: { method: 'POST', path: '/v1/cluster/update', body: 'clusterUpdate', json: 'clusterShape',
    summary: 'Set what the cluster does during a partition' },
  joinCluster: { method: 'POST', path: '/v1/cluster/join', body: 'clusterJoin', status: 201, json: 'joinedShape',
    slow: true, summary: 'Join a cluster',
    description: 'Returns once the cluster state is saved to disk. Waits up to 20 seconds for a node with the same '
      + 'name to go down. A member reconnects to the specified nodes under its own identity.' },
  leaveCluster: { method: 'POST', path: '/v1/cluster/leave', body: 'clusterLeave', summary: 'Leave the cluster',
    description: 'The last manager, or a node whose volumes services use, must specify `force`.' },
  joinToken: { method: 'GET', path: '/v1/cluster/tokens/:role', json: 'tokenShape', summary: 'Get a join token',
    description: 'Managers only.' },
  rotateJoinToken: { method: 'POST', path: '/v1/cluster/tokens/:role/rotate', body: 'nothing', json: 'tokenShape',
    summary: 'Rotate a join token, invalidating the old one' },
  backup: { method: 'GET', path: '/v1/cluster/backup', raw: 'bytes', summary: 'Back up this node',
    description: 'A gzip-compressed tar archive with its private keys, cluster tables and secrets. After an error, the '
      + 'connection closes before the end of the archive.' },
  rotateKeys: { method: 'POST', path: '/v1/cluster/keys/rotate', body: 'nothing', json: 'clusterShape',
    summary: 'Rotate the gossip keys',
    description: 'Returns 409 within 30 seconds of the previous rotation.' },
  featureLevel: { method: 'GET', path: '/v1/cluster/feature-level', json: 'featureLevelShape',
    summary: 'Get the feature level' },
  setFeatureLevel: { method: 'POST', path: '/v1/cluster/feature-level', body: 'featureLevelSet', json: 'featureLevelShape',
    summary: 'Hold the feature level', description: 'Returns 409 if a service, task, policy or floating address needs a higher level.' },
  clusterVolumes: { method: 'GET', path: '/v1/cluster/volumes', query: 'clusterVolumesQuery', list: 'clusterVolumeShape',
    summary: 'List the named volumes of all nodes',
    description: 'Includes nodes that are down.' },
  nodes: { method: 'GET', path: '/v1/nodes', list: 'nodeShape', summary: 'List nodes' },
  node: { method: 'GET', path: '/v1/nodes/:node', json: 'nodeShape', summary: 'Inspect a node' },
  removeNode: { method: 'DELETE', path: '/v1/nodes/:node', query: 'nodeRemove', summary: 'Remove a node',
    description: 'Returns 409 for a live node unless `force` is true, which expels it. With `force`, the full ID of a '
      + 'node that is no longer listed is also accepted, and its certificate is revoked.' },
  nodeTasks: { method: 'GET', path: '/v1/nodes/:node/tasks', list: 'serviceTaskShape',
    summary: 'List the service tasks on a node' },
  updateNode: { method: 'POST', path: '/v1/nodes/:node/update', body: 'nodeUpdate', json: 'updatedNodeShape',
    slow: true, summary: 'Update a node',
    description: 'Omitted fields are unchanged. A change of role waits for a node that is up; until the node has '
      + 'completed it, `pendingRole` is set.' },
  pingNode: { method: 'GET', path: '/v1/nodes/:node/ping', query: 'nodePing', json: 'pingShape', slow: true,
    summary: 'Measure the underlay path to another node',
    description: 'Takes about one second per echo request.' },
  peers: { method: 'GET', path: '/v1/peers', query: 'peersAsked', list: 'peerShape',
    summary: 'List the gossip peers of this node',
    description: 'With `look`, probes the tunnel to each peer first.' },
  tables: { method: 'GET', path: '/v1/cluster/tables', list: 'tableShape', summary: 'List the replicated tables' },
  table: { method: 'GET', path: '/v1/cluster/tables/:table', list: 'rowShape', summary: 'List the rows of a table' },
  watchCluster: { method: 'GET', path: '/v1/cluster/watch', lines: 'changeShape',
    summary: 'Stream membership and table changes',
    description: 'Ends when the client disconnects or falls 4,096 changes behind, or when the daemon stops.' },

  services: { method: 'GET', path: '/v1/services', list: 'serviceShape', summary: 'List services' },
  createService: { method: 'POST', path: '/v1/services', body: 'serviceCreate', status: 201, json: 'changedShape',
    slow: true, summary: 'Create a service',
    description: 'Returns once the service is stored; its tasks start asynchronously. Poll `running` or the task list '
      + 'to follow progress.' },
  createServices: { method: 'POST', path: '/v1/service-batches', body: 'serviceBatch', status: 201, list: 'changedShape',
    slow: true, summary: 'Create several services in one change', description: 'If one is refused, none is created.' },
  checkServices: { method: 'POST', path: '/v1/services/check', body: 'servicesCheck', json: 'serviceProblems',
    summary: 'Validate services without creating them',
    description: 'Reports why each service could not be created or replaced. Does not pull images.' },
  service: { method: 'GET', path: '/v1/services/:service', json: 'serviceShape', summary: 'Inspect a service' },
  removeService: { method: 'DELETE', path: '/v1/services/:service', query: 'serviceRemove', json: 'serviceRemoved',
    summary: 'Remove a service' },
  serviceTasks: { method: 'GET', path: '/v1/services/:service/tasks', list: 'serviceTaskShape',
    summary: 'List the tasks of a service on all nodes',
    description: 'Sorted by slot, newest first within each slot.' },
  updateService: { method: 'POST', path: '/v1/services/:service/update', body: 'serviceUpdate', json: 'changedShape',
    slow: true, summary: 'Update a service',
    description: 'Omitted fields are unchanged.' },
  replaceService: { method: 'POST', path: '/v1/services/:service/replace', body: 'serviceReplace',
    json: 'changedShape', slow: true, summary: 'Replace the specification of a service',
    description: 'Omitted fields take their defaults. The name and mode are kept. Tasks are replaced only if their '
      + 'configuration changes.' },
  rollBackService: { method: 'POST', path: '/v1/services/:service/rollback', body: 'serviceVersion',
    json: 'changedShape', summary: 'Roll back a service to its previous specification' },
  rebalanceService: { method: 'POST', path: '/v1/services/:service/rebalance', body: 'nothing',
    json: 'rebalancedShape', summary: 'Rebalance the tasks of a service across nodes',
    description: 'Returns 409 for a global service, a service with a local volume, or during an update.' },
  serviceLogs: { method: 'GET', path: '/v1/services/:service/logs', query: 'serviceLogs', lines: 'logLineShape',
    summary: 'Get the logs of a service or one of its tasks from all nodes',
    description: 'Managers only. Lines are in time order. With `follow`, streams until the client disconnects.' },

  floatingAddresses: { method: 'GET', path: '/v1/floating-addresses', list: 'floatingAddressShape',
    summary: 'List floating addresses' },
  createFloatingAddress: { method: 'POST', path: '/v1/floating-addresses', body: 'floatingAddressCreate', status: 201,
    json: 'floatingAddressChangedShape', slow: true, summary: 'Create a floating address',
    description: 'Returns 409 if another host uses it, or no node is on its subnet. Otherwise it returns once a '
      + 'node holds it, or `warnings` explains why none does.' },
  floatingAddress: { method: 'GET', path: '/v1/floating-addresses/:floating', json: 'floatingAddressShape',
    summary: 'Inspect a floating address' },
  updateFloatingAddress: { method: 'POST', path: '/v1/floating-addresses/:floating/update',
    body: 'floatingAddressUpdate', json: 'floatingAddressChangedShape', slow: true,
    summary: 'Update a floating address' },
  removeFloatingAddress: { method: 'DELETE', path: '/v1/floating-addresses/:floating', query: 'floatingAddressRemove',
    slow: true, summary: 'Remove a floating address',
    description: 'Without `force`, returns 409 if a service publishes a port on it alone.' },

  policies: { method: 'GET', path: '/v1/policies', list: 'policyShape', summary: 'List network policies' },
  createPolicy: { method: 'POST', path: '/v1/policies', body: 'policyCreate', status: 201, json: 'policyChangedShape',
    slow: true, summary: 'Create a network policy',
    description: 'Only managers can change policies. Each change returns once the nodes enforce it, or after 6 '
      + 'seconds; `pending` names the nodes that have not confirmed it.' },
  policy: { method: 'GET', path: '/v1/policies/:policy', json: 'policyShape', summary: 'Inspect a network policy' },
  replacePolicy: { method: 'POST', path: '/v1/policies/:policy/replace', body: 'policyReplace',
    json: 'policyChangedShape', slow: true, summary: 'Replace the specification of a network policy',
    description: 'The name cannot change. Connections that are no longer allowed end.' },
  removePolicy: { method: 'DELETE', path: '/v1/policies/:policy', query: 'policyRemove', json: 'policyRemovedShape',
    slow: true, summary: 'Remove a network policy' },
  updateKubernetes: { method: 'POST', path: '/v1/kubernetes', body: 'kubernetesUpdate', slow: true,
    summary: 'Report Kubernetes pods, namespaces and NetworkPolicy objects to this node',
    description: 'For the agent in the DaemonSet. It returns once this node enforces the changes. From the first '
      + 'update on, a pod starts on this node only after it has been reported.' },

  secrets: { method: 'GET', path: '/v1/secrets', list: 'secretShape', summary: 'List secrets' },
  createSecret: { method: 'POST', path: '/v1/secrets', body: 'contentCreate', status: 201, json: 'secretShape',
    summary: 'Create a secret',
    description: 'Only managers can create or remove secrets and configs.' },
  secret: { method: 'GET', path: '/v1/secrets/:secret', json: 'secretShape',
    summary: 'Inspect a secret, without its content' },
  removeSecret: { method: 'DELETE', path: '/v1/secrets/:secret', summary: 'Remove a secret',
    description: 'Returns 409, naming the services, if it is in use.' },
  configs: { method: 'GET', path: '/v1/configs', list: 'secretShape', summary: 'List configs' },
  createConfig: { method: 'POST', path: '/v1/configs', body: 'contentCreate', status: 201, json: 'secretShape',
    summary: 'Create a config' },
  config: { method: 'GET', path: '/v1/configs/:config', json: 'configShape',
    summary: 'Inspect a config, including its content',
    description: 'Managers only.' },
  removeConfig: { method: 'DELETE', path: '/v1/configs/:config', summary: 'Remove a config',
    description: 'Returns 409, naming the services, if it is in use.' },

  balanced: { method: 'GET', path: '/v1/lb/services', list: 'balancedShape',
    summary: 'List the services that this node load-balances' },
  lbRules: { method: 'GET', path: '/v1/lb/rules', list: 'ruleShape', summary: 'List load-balancing rules' },
  flows: { method: 'GET', path: '/v1/lb/flows', query: 'lbFlows', json: 'flowsShape',
    summary: 'List load-balanced connections',
    description: 'Only connections that originate on this node.' },

  dnsNames: { method: 'GET', path: '/v1/dns/names', query: 'dnsNames', list: 'nameShape',
    summary: 'List the DNS names that tasks can resolve' },
  dnsWhy: { method: 'GET', path: '/v1/dns/why', query: 'dnsWhy', json: 'whyShape', slow: true,
    summary: 'Resolve a name and explain the result',
    description: 'Also queries the name servers of the host, for up to 4 seconds.' },

  volumes: { method: 'GET', path: '/v1/volumes', list: 'volumeShape', summary: 'List the volumes on this node' },
  createVolume: { method: 'POST', path: '/v1/volumes', body: 'volumeCreate', status: 201, json: 'volumeShape',
    summary: 'Create a volume on this node',
    description: 'An existing volume is left unchanged.' },
  pruneVolumes: { method: 'POST', path: '/v1/volumes/prune', body: 'volumePrune', list: 'string', slow: true,
    summary: 'Remove unused volumes',
    description: 'Returns their names.' },
  volume: { method: 'GET', path: '/v1/volumes/:volume', json: 'volumeShape', summary: 'Inspect a volume' },
  removeVolume: { method: 'DELETE', path: '/v1/volumes/:volume', summary: 'Remove a volume and its data',
    description: 'Returns 409, naming the tasks, if it is in use.' },
  exportVolume: { method: 'GET', path: '/v1/volumes/:volume/export', query: 'volumeExport', raw: 'bytes',
    summary: 'Export a volume as a tar archive',
    description: 'Returns 409 if a running task can write to it. After an error, the connection closes before the end '
      + 'of the archive.' },
  importVolume: { method: 'POST', path: '/v1/volumes/:volume/import', upload: 'application/x-tar', status: 201,
    json: 'volumeShape', summary: 'Create a volume from a tar archive',
    description: 'Returns 409 if the volume has data or a running task. A failed import changes nothing.' },

  images: { method: 'GET', path: '/v1/images', list: 'imageShape', summary: 'List the images on this node' },
  pulls: { method: 'GET', path: '/v1/images/pulls', list: 'pullShape', summary: 'List image pulls in progress' },
  pullImage: { method: 'POST', path: '/v1/images/pull', body: 'imagePull', json: 'imageShape', slow: true,
    summary: 'Pull an image from a registry',
    description: 'Returns when the pull is complete.' },
  loadImages: { method: 'POST', path: '/v1/images/load', body: 'imageLoad', list: 'string', slow: true,
    summary: 'Load images from an archive',
    description: 'Returns their names.' },
  saveImages: { method: 'GET', path: '/v1/images/save', query: 'imageSave', raw: 'bytes',
    summary: 'Save images in the format of `docker save`' },
  importImage: { method: 'POST', path: '/v1/images/import', query: 'imageImport', upload: 'application/x-tar', status: 201,
    json: 'imageShape', summary: 'Create an image from a tar archive of a root file system' },
  tagImage: { method: 'POST', path: '/v1/images/tag', body: 'imageTag', slow: true, summary: 'Add a tag to an image' },
  imageHistory: { method: 'GET', path: '/v1/images/history', query: 'imageHistory', list: 'imageStepShape',
    summary: 'List the build steps of an image, newest first' },
  removeImage: { method: 'POST', path: '/v1/images/remove', body: 'imageRemove', json: 'removedShape', slow: true,
    summary: 'Remove or untag an image',
    description: 'Returns 409, naming the tasks, if it is in use.' },
  pruneImages: { method: 'POST', path: '/v1/images/prune', body: 'imagePrune', json: 'removedShape', slow: true,
    summary: 'Remove unused images' },
  diskUsage: { method: 'GET', path: '/v1/disk', json: 'diskUsageShape', slow: true,
    summary: 'Measure the images, writable layers and volumes on this node' },
  pruneSystem: { method: 'POST', path: '/v1/disk/prune', body: 'systemPrune', json: 'systemPrunedShape', slow: true,
    summary: 'Remove stopped standalone tasks, and unused networks, images and volumes' },
  logIn: { method: 'POST', path: '/v1/registries/login', body: 'registryLogin', slow: true,
    summary: 'Log in to a registry',
    description: 'A manager shares the login with the nodes that run services from that registry.' },
  shareLogin: { method: 'POST', path: '/v1/registries/share', body: 'registryShare', json: 'sharedLoginShape',
    slow: true, summary: "Share this manager's login for an image" },
  logOut: { method: 'POST', path: '/v1/registries/logout', body: 'registryLogout', summary: 'Log out from a registry' },
} as const satisfies Record<string, Route>

export type RouteId = keyof typeof ROUTES
export type RouteOf<Id extends RouteId> = typeof ROUTES[Id]

/** The arguments of handlers and calls: the path parameter, then the body, query or upload, each if the route has one. */
export type Arguments<R, Side extends 'client' | 'server'> = [
  ...R extends { path: `${string}:${string}` } ? [parameter: string] : [],
  ...R extends { body: infer Name extends Exclude<keyof Requests, 'nothing'> }
    ? [body: Side extends 'client' ? z.input<Requests[Name]> : z.output<Requests[Name]>]
    : R extends { query: infer Name extends keyof Requests }
      ? [query: Side extends 'client' ? Query<z.input<Requests[Name]>> : z.output<Requests[Name]>] : [],
  ...R extends { upload: string } ? [upload: AsyncIterable<Side extends 'client' ? Uint8Array : Buffer>] : [],
]
type Query<Input> = { [Key in keyof Input]: string | number | boolean }

/** The JSON response of a route, or one line of it. */
export type Result<R> =
  R extends { list: infer Name extends keyof Responses } ? z.output<Responses[Name]>[]
    : R extends { json: infer Name extends keyof Responses } | { lines: infer Name extends keyof Responses }
      ? z.output<Responses[Name]> : void

/** Whether `Arguments` has a body or query. */
export function hasInput({ body, query }: Route): boolean {
  return (body ?? query ?? 'nothing') !== 'nothing'
}

export function statusOf({ json, lines, list, raw, status }: Route): number {
  if (raw === 'upgrade') return 101
  return status ?? ((json ?? list ?? lines ?? raw) === undefined ? 204 : 200)
}
