// The routes as people know them, for docs/openapi.json: by their groups, a sentence for each and the
// shape of its answer. What a route takes is not said here; that the server's own schemas say.
import { z } from 'zod'
import { nameShape, whyShape } from '../../daemon/dns/views.ts'
import { diagnosisShape } from '../../daemon/doctor/views.ts'
import { faultShape } from '../../daemon/faults/views.ts'
import { imageShape, pullShape, removedShape, sharedLoginShape } from '../../daemon/images/views.ts'
import { balancedShape, flowsShape, ruleShape } from '../../daemon/lb/views.ts'
import {
  changeShape, clusterShape, joinedShape, nodeShape, peerShape, pingShape, rowShape, tableShape,
  tokenShape,
} from '../../daemon/membership/views.ts'
import { echoShape } from '../../daemon/ping/views.ts'
import { packetsShape } from '../../daemon/packets/views.ts'
import { configShape, secretShape } from '../../daemon/secrets/views.ts'
import {
  changedShape, logLineShape, problemShape, rebalancedShape, serviceShape, serviceTaskShape,
} from '../../daemon/services/views.ts'
import {
  execPlaceShape, learnedShape, networkServiceShape, networkShape, statusShape, taskShape, vtepShape, waitShape,
} from '../../daemon/views.ts'
import { trafficShape } from '../../daemon/traffic/views.ts'
import { traceLineShape, traceShape } from '../../daemon/trace/views.ts'
import { volumeShape } from '../../daemon/volumes/views.ts'

export type Operation = {
  /** The function of src/api/client.ts that asks it. */
  id: string
  summary: string
  /** What more there is to know. */
  description?: string
  /** 200 when it is not said. */
  status?: 101 | 201 | 204
  answer: Answer
}

/** JSON of one shape; lines of JSON; octets; text; nothing. */
export type Answer =
  | { kind: 'json'; shape: z.ZodType }
  | { kind: 'lines'; shape: z.ZodType }
  | { kind: 'octets' }
  | { kind: 'text' }
  | { kind: 'upgrade' }
  | { kind: 'nothing' }

const json = (shape: z.ZodType): Answer => ({ kind: 'json', shape })
const lines = (shape: z.ZodType): Answer => ({ kind: 'lines', shape })
const nothingAnswered: Answer = { kind: 'nothing' }

/** By group, then by method and path, as routes are registered: "GET /v1/tasks/:task". */
export const OPERATIONS: Readonly<Record<string, Readonly<Record<string, Operation>>>> = {
  daemon: {
    'GET /v1/status': { id: 'status', summary: 'Show daemon status',
      answer: json(statusShape) },
    'GET /v1/traffic': { id: 'traffic', summary: 'Show traffic counters for nodes and tasks',
      description: 'Counters are cumulative: subtract two readings to get a rate. Unreachable nodes are listed in '
        + '`notes`.',
      answer: json(trafficShape) },
    'POST /v1/packets': { id: 'packets', summary: 'Capture packets at each hop, on one or all nodes',
      description: 'Streams until the client disconnects. The first line is sent immediately, later ones when there is '
        + 'new data. With `past`, returns the contents of the flight recorders and ends. Only managers can capture on '
        + 'other nodes.',
      answer: lines(packetsShape) },
    'GET /v1/doctor': { id: 'doctor', summary: 'Run diagnostic checks and suggest fixes',
      description: 'Takes about 10 seconds. A manager checks all nodes.', answer: json(diagnosisShape) },
    'GET /v1/ping': { id: 'ping', summary: 'Ping a service or task through the overlay',
      description: 'Echo requests are sent from a local task, about 300 ms apart. Returns 404 if the name is unknown, '
        + 'and 409 if no local task is attached to the network.',
      answer: json(echoShape) },
    'GET /v1/metrics': { id: 'metrics', summary: 'Get the Prometheus metrics of this node',
      description: 'Text format 0.0.4. Set `metrics.listen` to also serve them over TCP.',
      answer: { kind: 'text' } },
    'POST /v1/doctor/clean': { id: 'cleanUp', summary: 'Remove resources left behind by removed tasks',
      description: 'Returns the removed network namespace names and directory paths.',
      answer: json(z.array(z.string())) },
    'GET /v1/report': { id: 'report', summary: 'Get a diagnostic archive for a bug report',
      description: 'A gzip-compressed tar archive without secrets. Takes about 10 seconds. A manager collects from '
        + 'all nodes.',
      answer: { kind: 'octets' } },
  },
  trace: {
    'POST /v1/trace': { id: 'trace', summary: 'Trace packets across all nodes',
      description: 'Traces the first packet of a connection, a datagram or a ping, or dropped packets. Returns 404 '
        + 'with the known names if a name is unknown, and 409 if too many traces are running. A worker traces only its '
        + 'own node.',
      answer: lines(traceLineShape) },
    'POST /v1/trace/what-if': { id: 'whatIf', summary: 'Simulate the path of a packet',
      description: 'Sends no packet and changes no state.', answer: json(traceShape) },
  },
  networks: {
    'GET /v1/networks': { id: 'networks', summary: 'List networks',
      answer: json(z.array(networkShape)) },
    'POST /v1/networks': { id: 'createNetwork', summary: 'Create a network',
      description: 'The subnet, VNI and MTU are chosen automatically unless specified. In a cluster, only managers can '
        + 'create networks, and a network spans all nodes.',
      status: 201, answer: json(networkShape) },
    'POST /v1/networks/prune': { id: 'pruneNetworks', summary: 'Remove unused networks',
      description: 'Returns their names.', answer: json(z.array(z.string())) },
    'GET /v1/networks/:network': { id: 'network', summary: 'Inspect a network',
      answer: json(networkShape) },
    'DELETE /v1/networks/:network': { id: 'removeNetwork', summary: 'Remove a network',
      description: 'Returns 409, naming the tasks and services, if the network is in use.',
      status: 204, answer: nothingAnswered },
    'GET /v1/networks/:network/services': { id: 'networkServices',
      summary: 'List the services and tasks in a network, on all nodes',
      answer: json(z.array(networkServiceShape)) },
    'POST /v1/networks/:network/connect': { id: 'connectTask',
      summary: 'Connect a running task to a network', answer: json(taskShape) },
    'POST /v1/networks/:network/disconnect': { id: 'disconnectTask',
      summary: 'Disconnect a task from a network', answer: json(taskShape) },
    'GET /v1/vteps': { id: 'vteps', summary: 'List static VTEPs',
      description: 'Cluster nodes are discovered automatically and are not listed.',
      answer: json(z.array(vtepShape)) },
    'POST /v1/vteps': { id: 'addVtep', summary: 'Add a static VTEP',
      status: 201, answer: json(vtepShape) },
    'DELETE /v1/vteps/:address': { id: 'removeVtep', summary: 'Remove a static VTEP',
      status: 204, answer: nothingAnswered },
    'GET /v1/fdb': { id: 'learned', summary: 'List learned FDB entries',
      answer: json(z.array(learnedShape)) },
  },
  tasks: {
    'GET /v1/tasks': { id: 'tasks', summary: 'List the tasks on this node, including stopped ones',
      answer: json(z.array(taskShape)) },
    'POST /v1/tasks': { id: 'runTask', summary: 'Run a task',
      description: 'Returns once the process is running. On a cluster network, waits up to 10 seconds for an address.',
      status: 201, answer: json(taskShape) },
    'GET /v1/tasks/:task': { id: 'task', summary: 'Inspect a task', answer: json(taskShape) },
    'DELETE /v1/tasks/:task': { id: 'removeTask', summary: 'Remove a task and its log',
      description: 'Returns 409 if the task is running, unless `force` is true.',
      status: 204, answer: nothingAnswered },
    'POST /v1/tasks/:task/stop': { id: 'stopTask', summary: 'Stop a task',
      description: 'Sends SIGTERM, then SIGKILL after the grace period. Returns once the processes have exited.',
      answer: json(taskShape) },
    'GET /v1/tasks/:task/exec': { id: 'execPlace',
      summary: 'Get the user, working directory and environment for exec',
      description: 'The client runs the command itself by entering the namespaces of the task as root, as `tapmesh '
        + 'exec` does.',
      answer: json(execPlaceShape) },
    'POST /v1/tasks/:task/attach': { id: 'attachTask',
      summary: 'Attach to the terminal or standard streams of a task',
      description: 'Send the headers "connection: upgrade" and "upgrade: tapmesh-attach", and no body. The connection '
        + 'then carries frames: a 1-byte type, a 32-bit big-endian length, and up to 65,536 bytes of payload. The '
        + 'client sends types 0 (stdin), 3 (window size: 16-bit columns, 16-bit rows) and 4 (EOF). The daemon sends 1 '
        + '(stdout), 2 (stderr) and 5 (task exited, with the JSON of GET /v1/tasks/{task}/wait). Disconnecting leaves '
        + 'the task running. Returns 409 if the task has neither `tty` nor `stdin`.',
      status: 101, answer: { kind: 'upgrade' } },
    'POST /v1/tasks/:task/kill': { id: 'killTask', summary: 'Send a signal to a task',
      status: 204, answer: nothingAnswered },
    'GET /v1/tasks/:task/wait': { id: 'waitTask', summary: 'Wait for a task to exit',
      description: 'Blocks until the process exits, with no timeout.',
      answer: json(waitShape) },
    'GET /v1/tasks/:task/logs': { id: 'taskLog', summary: 'Get the logs of a task',
      description: 'The raw bytes of stdout and stderr. With `follow`, streams until the process exits.',
      answer: { kind: 'octets' } },
  },
  faults: {
    'GET /v1/faults': { id: 'faults', summary: 'List injected faults and their counters',
      answer: json(z.array(faultShape)) },
    'POST /v1/faults': { id: 'addFault', summary: 'Inject a network fault, such as loss, delay or a partition',
      description: 'Applies to traffic that this node sends; a partition applies in both directions. Faults are '
        + 'removed when the daemon stops.',
      status: 201, answer: json(faultShape) },
    'DELETE /v1/faults': { id: 'removeFaults', summary: 'Remove all injected faults', description: 'Returns their IDs.',
      answer: json(z.array(z.string())) },
    'DELETE /v1/faults/:fault': { id: 'removeFault', summary: 'Remove an injected fault', status: 204,
      answer: nothingAnswered },
  },
  volumes: {
    'GET /v1/volumes': { id: 'volumes', summary: 'List the volumes on this node', answer: json(z.array(volumeShape)) },
    'POST /v1/volumes': { id: 'createVolume', summary: 'Create a volume on this node',
      description: 'An existing volume is left unchanged.', status: 201, answer: json(volumeShape) },
    'POST /v1/volumes/prune': { id: 'pruneVolumes', summary: 'Remove unused volumes',
      description: 'Returns their names.', answer: json(z.array(z.string())) },
    'GET /v1/volumes/:volume': { id: 'volume', summary: 'Inspect a volume', answer: json(volumeShape) },
    'DELETE /v1/volumes/:volume': { id: 'removeVolume', summary: 'Remove a volume and its data',
      description: 'Returns 409, naming the tasks, if it is in use.', status: 204, answer: nothingAnswered },
  },
  images: {
    'GET /v1/images': { id: 'images', summary: 'List the images on this node', answer: json(z.array(imageShape)) },
    'GET /v1/images/pulls': { id: 'pulls', summary: 'List image pulls in progress', answer: json(z.array(pullShape)) },
    'POST /v1/images/pull': { id: 'pullImage', summary: 'Pull an image from a registry',
      description: 'Returns when the pull is complete.', answer: json(imageShape) },
    'POST /v1/images/load': { id: 'loadImages', summary: 'Load images from an archive',
      description: 'Returns their names.', answer: json(z.array(z.string())) },
    'POST /v1/images/remove': { id: 'removeImage', summary: 'Remove or untag an image',
      description: 'Returns 409, naming the tasks, if it is in use.', answer: json(removedShape) },
    'POST /v1/images/prune': { id: 'pruneImages', summary: 'Remove unused images', answer: json(removedShape) },
    'POST /v1/registries/login': { id: 'logIn', summary: 'Log in to a registry',
      description: 'A manager shares the login with the nodes that run services from that registry.',
      status: 204, answer: nothingAnswered },
    'POST /v1/registries/share': { id: 'shareLogin', summary: "Share this manager's login for an image",
      answer: json(sharedLoginShape) },
    'POST /v1/registries/logout': { id: 'logOut', summary: 'Log out from a registry',
      status: 204, answer: nothingAnswered },
  },
  cluster: {
    'GET /v1/cluster': { id: 'cluster', summary: 'Inspect the cluster',
      description: 'Returns null if this node is not part of a cluster.', answer: json(clusterShape.nullable()) },
    'POST /v1/cluster/init': { id: 'initCluster',
      summary: 'Initialize a cluster with this node as its first manager', status: 201,
      answer: json(z.strictObject({ cluster: clusterShape, worker: tokenShape })) },
    'POST /v1/cluster/join': { id: 'joinCluster', summary: 'Join a cluster',
      description: 'Returns once the cluster state is saved to disk. Waits up to 20 seconds for a node with the same '
        + 'name to go down.',
      status: 201, answer: json(joinedShape) },
    'POST /v1/cluster/leave': { id: 'leaveCluster', summary: 'Leave the cluster',
      description: 'The last manager must specify `force`.',
      status: 204, answer: nothingAnswered },
    'GET /v1/cluster/tokens/:role': { id: 'joinToken', summary: 'Get a join token',
      description: 'Managers only.', answer: json(tokenShape) },
    'POST /v1/cluster/tokens/:role/rotate': { id: 'rotateJoinToken',
      summary: 'Rotate a join token, invalidating the old one', answer: json(tokenShape) },
    'POST /v1/cluster/keys/rotate': { id: 'rotateKeys', summary: 'Rotate the gossip keys',
      description: 'Returns 409 within 30 seconds of the previous rotation.', answer: json(clusterShape) },
    'GET /v1/cluster/tables': { id: 'tables', summary: 'List the replicated tables',
      answer: json(z.array(tableShape)) },
    'GET /v1/cluster/tables/:table': { id: 'table', summary: 'List the rows of a table',
      answer: json(z.array(rowShape)) },
    'GET /v1/cluster/watch': { id: 'watchCluster',
      summary: 'Stream membership and table changes',
      description: 'Ends when the client disconnects or falls 4,096 changes behind, or when the daemon stops.',
      answer: lines(changeShape) },
    'GET /v1/nodes': { id: 'nodes', summary: 'List nodes', answer: json(z.array(nodeShape)) },
    'GET /v1/nodes/:node': { id: 'node', summary: 'Inspect a node', answer: json(nodeShape) },
    'DELETE /v1/nodes/:node': { id: 'removeNode', summary: 'Remove a node',
      description: 'Returns 409 for a live node unless `force` is true, which expels it. With `force`, the full ID of '
        + 'a node that is no longer listed is also accepted, and its certificate is revoked.',
      status: 204, answer: nothingAnswered },
    'GET /v1/nodes/:node/tasks': { id: 'nodeTasks', summary: 'List the service tasks on a node',
      answer: json(z.array(serviceTaskShape)) },
    'POST /v1/nodes/:node/update': { id: 'updateNode',
      summary: 'Update a node',
      description: 'Omitted fields are unchanged. A node keeps the role it joined with; a different role returns 409.',
      answer: json(nodeShape) },
    'GET /v1/nodes/:node/ping': { id: 'pingNode', summary: 'Measure the underlay path to another node',
      description: 'Takes about one second per echo request.', answer: json(pingShape) },
    'GET /v1/peers': { id: 'peers', summary: 'List the gossip peers of this node',
      description: 'With `look`, probes the tunnel to each peer first.',
      answer: json(z.array(peerShape)) },
  },
  services: {
    'GET /v1/services': { id: 'services', summary: 'List services',
      answer: json(z.array(serviceShape)) },
    'POST /v1/services': { id: 'createService', summary: 'Create a service',
      description: 'Returns once the service is stored; its tasks start asynchronously. Poll `running` or the task '
        + 'list to follow progress.',
      status: 201, answer: json(changedShape) },
    'POST /v1/services/check': { id: 'checkServices', summary: 'Validate services without creating them',
      description: 'Reports why each service could not be created or replaced. Does not pull images.',
      answer: json(z.strictObject({ problems: z.array(problemShape) })) },
    'GET /v1/services/:service': { id: 'service', summary: 'Inspect a service',
      answer: json(serviceShape) },
    'DELETE /v1/services/:service': { id: 'removeService', summary: 'Remove a service',
      answer: json(z.strictObject({ pending: changedShape.shape.pending })) },
    'GET /v1/services/:service/tasks': { id: 'serviceTasks',
      summary: 'List the tasks of a service on all nodes',
      description: 'Sorted by slot, newest first within each slot.', answer: json(z.array(serviceTaskShape)) },
    'POST /v1/services/:service/update': { id: 'updateService', summary: 'Update a service',
      description: 'Omitted fields are unchanged.', answer: json(changedShape) },
    'POST /v1/services/:service/replace': { id: 'replaceService', summary: 'Replace the specification of a service',
      description: 'Omitted fields take their defaults. The name and mode are kept. Tasks are replaced only if their '
        + 'configuration changes.',
      answer: json(changedShape) },
    'POST /v1/services/:service/rollback': { id: 'rollBackService',
      summary: 'Roll back a service to its previous specification', answer: json(changedShape) },
    'POST /v1/services/:service/rebalance': { id: 'rebalanceService',
      summary: 'Rebalance the tasks of a service across nodes',
      description: 'Returns 409 for a global service, a service with a named volume, or during an update.',
      answer: json(rebalancedShape) },
    'GET /v1/services/:service/logs': { id: 'serviceLogs',
      summary: 'Get the logs of a service or one of its tasks from all nodes',
      description: 'Managers only. Lines are in time order. With `follow`, streams until the client disconnects.',
      answer: lines(logLineShape) },
  },
  secrets: {
    'GET /v1/secrets': { id: 'secrets', summary: 'List secrets', answer: json(z.array(secretShape)) },
    'POST /v1/secrets': { id: 'createSecret', summary: 'Create a secret',
      description: 'Only managers can create or remove secrets and configs.', status: 201, answer: json(secretShape) },
    'GET /v1/secrets/:secret': { id: 'secret', summary: 'Inspect a secret, without its content',
      answer: json(secretShape) },
    'DELETE /v1/secrets/:secret': { id: 'removeSecret', summary: 'Remove a secret',
      description: 'Returns 409, naming the services, if it is in use.', status: 204, answer: nothingAnswered },
    'GET /v1/configs': { id: 'configs', summary: 'List configs', answer: json(z.array(secretShape)) },
    'POST /v1/configs': { id: 'createConfig', summary: 'Create a config', status: 201, answer: json(secretShape) },
    'GET /v1/configs/:config': { id: 'config', summary: 'Inspect a config, including its content',
      description: 'Managers only.', answer: json(configShape) },
    'DELETE /v1/configs/:config': { id: 'removeConfig', summary: 'Remove a config',
      description: 'Returns 409, naming the services, if it is in use.', status: 204, answer: nothingAnswered },
  },
  balancing: {
    'GET /v1/lb/services': { id: 'balanced', summary: 'List the services that this node load-balances',
      answer: json(z.array(balancedShape)) },
    'GET /v1/lb/rules': { id: 'lbRules', summary: 'List load-balancing rules',
      answer: json(z.array(ruleShape)) },
    'GET /v1/lb/flows': { id: 'flows', summary: 'List load-balanced connections',
      description: 'Only connections that originate on this node.', answer: json(flowsShape) },
  },
  names: {
    'GET /v1/dns/names': { id: 'dnsNames', summary: 'List the DNS names that tasks can resolve',
      answer: json(z.array(nameShape)) },
    'GET /v1/dns/why': { id: 'dnsWhy',
      summary: 'Resolve a name and explain the result',
      description: 'Also queries the name servers of the host, for up to 4 seconds.',
      answer: json(whyShape) },
  },
}
