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
    'GET /v1/status': { id: 'status', summary: 'Show the state of the daemon',
      answer: json(statusShape) },
    'GET /v1/traffic': { id: 'traffic', summary: 'Show how much has passed between nodes, and to and from tasks',
      description: 'Sums since the beginning: two readings make a rate. A node that cannot be asked is in `notes`.',
      answer: json(trafficShape) },
    'POST /v1/packets': { id: 'packets', summary: 'Follow packets at each hop, on one or all nodes',
      description: 'From now on, until you hang up. The first line comes at once, others when there is something new. '
        + 'With `past` what flight recorders have, and then it ends. Of other nodes managers only.',
      answer: lines(packetsShape) },
    'GET /v1/doctor': { id: 'doctor', summary: 'Look for what is wrong, and tell what mends it',
      description: 'Takes some 10 seconds. On a manager all nodes are asked.', answer: json(diagnosisShape) },
    'GET /v1/ping': { id: 'ping', summary: 'Send echoes to a service or task, through the overlay',
      description: 'They leave from a task of this node, some 300 ms apart. 404: nothing has this name; 409: no task of '
        + 'this node is in that network.',
      answer: json(echoShape) },
    'GET /v1/metrics': { id: 'metrics', summary: 'Read the metrics of this node, as Prometheus does',
      description: 'Text format 0.0.4. The setting `metrics.listen` has them on a TCP port, too.',
      answer: { kind: 'text' } },
    'POST /v1/doctor/clean': { id: 'cleanUp', summary: 'Remove what is left on this node of tasks that are gone',
      description: 'Answers names of network namespaces and paths of folders.', answer: json(z.array(z.string())) },
    'GET /v1/report': { id: 'report', summary: 'Read what a report of a fault needs, without secrets',
      description: 'A tar archive, compressed by gzip. Takes some 10 seconds. On a manager all nodes are asked.',
      answer: { kind: 'octets' } },
  },
  trace: {
    'POST /v1/trace': { id: 'trace', summary: 'Follow packets over all nodes, and tell their way',
      description: 'First packets of connections, datagrams and pings, or what is dropped. 404 names '
        + 'what there is; 409: too many traces run already. On a worker only its own packets are seen.',
      answer: lines(traceLineShape) },
    'POST /v1/trace/what-if': { id: 'whatIf', summary: 'Tell what would happen to a packet',
      description: 'Nothing is sent, and nothing changes.', answer: json(traceShape) },
  },
  networks: {
    'GET /v1/networks': { id: 'networks', summary: 'List networks',
      answer: json(z.array(networkShape)) },
    'POST /v1/networks': { id: 'createNetwork', summary: 'Make a network',
      description: 'Subnet, VNI and MTU are chosen when they are not named. In a cluster it is on '
        + 'all nodes, and only managers make one.',
      status: 201, answer: json(networkShape) },
    'POST /v1/networks/prune': { id: 'pruneNetworks', summary: 'Remove networks that nobody uses',
      description: 'Answers their names.', answer: json(z.array(z.string())) },
    'GET /v1/networks/:network': { id: 'network', summary: 'Show a network',
      answer: json(networkShape) },
    'DELETE /v1/networks/:network': { id: 'removeNetwork', summary: 'Remove a network',
      description: '409 names the tasks and services that use it.',
      status: 204, answer: nothingAnswered },
    'GET /v1/networks/:network/services': { id: 'networkServices',
      summary: 'List what is in a network: services, and tasks of all nodes',
      answer: json(z.array(networkServiceShape)) },
    'POST /v1/networks/:network/connect': { id: 'connectTask',
      summary: 'Give a task that lives an interface in one more network', answer: json(taskShape) },
    'POST /v1/networks/:network/disconnect': { id: 'disconnectTask',
      summary: 'Take the interface in this network away from a task', answer: json(taskShape) },
    'GET /v1/vteps': { id: 'vteps', summary: 'List VTEPs that were named by hand',
      description: 'Nodes of the cluster need not be named and are not among them.',
      answer: json(z.array(vtepShape)) },
    'POST /v1/vteps': { id: 'addVtep', summary: 'Name a remote VTEP',
      status: 201, answer: json(vtepShape) },
    'DELETE /v1/vteps/:address': { id: 'removeVtep', summary: 'Forget a remote VTEP',
      status: 204, answer: nothingAnswered },
    'GET /v1/fdb': { id: 'learned', summary: 'List MAC addresses that were learned, and where',
      answer: json(z.array(learnedShape)) },
  },
  tasks: {
    'GET /v1/tasks': { id: 'tasks', summary: 'List tasks of this node, ended ones too',
      answer: json(z.array(taskShape)) },
    'POST /v1/tasks': { id: 'runTask', summary: 'Start a task',
      description: 'Answers when its process runs. In a network of a cluster that waits for an '
        + 'address, 10 seconds at most.',
      status: 201, answer: json(taskShape) },
    'GET /v1/tasks/:task': { id: 'task', summary: 'Show a task', answer: json(taskShape) },
    'DELETE /v1/tasks/:task': { id: 'removeTask', summary: 'Remove a task with its log',
      description: '409 when it runs and `force` is not true.',
      status: 204, answer: nothingAnswered },
    'POST /v1/tasks/:task/stop': { id: 'stopTask', summary: 'End a task: SIGTERM, later SIGKILL',
      description: 'Answers when its processes are gone.', answer: json(taskShape) },
    'GET /v1/tasks/:task/exec': { id: 'execPlace',
      summary: 'Show with what a command beside a task begins: user, folder, environment',
      description: 'To run one is up to you: enter its namespaces as root, as `tapmesh exec` does.',
      answer: json(execPlaceShape) },
    'POST /v1/tasks/:task/attach': { id: 'attachTask',
      summary: 'Be at the terminal of a task, or at its stdin, stdout and stderr',
      description: 'Ask with "connection: upgrade" and "upgrade: tapmesh-attach", and without a body. The '
        + 'connection has frames from then on: an octet for the kind, 32 bits for the length, network '
        + 'order, and at most 65,536 octets. You send 0, input; 3, the size of your window, 16 bits '
        + 'of columns and 16 of rows; 4, no more input. You get 1, stdout; 2, stderr; 5, the task has '
        + 'ended, with JSON as GET /v1/tasks/{task}/wait answers it. Hang up, and the task lives on. 409 '
        + 'for a task that was started without `tty` and `stdin`.',
      status: 101, answer: { kind: 'upgrade' } },
    'POST /v1/tasks/:task/kill': { id: 'killTask', summary: 'Send a signal to a task',
      status: 204, answer: nothingAnswered },
    'GET /v1/tasks/:task/wait': { id: 'waitTask', summary: 'Wait for the end of a task',
      description: 'Answers when its process has ended, however long that takes.',
      answer: json(waitShape) },
    'GET /v1/tasks/:task/logs': { id: 'taskLog', summary: 'Read what a task wrote',
      description: 'Octets of its stdout and stderr, as they were written. With `follow` they come '
        + 'as they are written, until its process has ended.',
      answer: { kind: 'octets' } },
  },
  faults: {
    'GET /v1/faults': { id: 'faults', summary: 'List faults that were made on purpose, and what they did',
      answer: json(z.array(faultShape)) },
    'POST /v1/faults': { id: 'addFault', summary: 'Make a fault: loss, delay, a partition, …',
      description: 'It is for what this node sends, a partition for both ways. It is gone when the daemon stops.',
      status: 201, answer: json(faultShape) },
    'DELETE /v1/faults': { id: 'removeFaults', summary: 'End all faults', description: 'Answers their ids.',
      answer: json(z.array(z.string())) },
    'DELETE /v1/faults/:fault': { id: 'removeFault', summary: 'End a fault', status: 204, answer: nothingAnswered },
  },
  volumes: {
    'GET /v1/volumes': { id: 'volumes', summary: 'List volumes of this node', answer: json(z.array(volumeShape)) },
    'POST /v1/volumes': { id: 'createVolume', summary: 'Make a volume on this node',
      description: 'One that is there already stays as it is.', status: 201, answer: json(volumeShape) },
    'POST /v1/volumes/prune': { id: 'pruneVolumes', summary: 'Remove volumes that no task has',
      description: 'Answers their names.', answer: json(z.array(z.string())) },
    'GET /v1/volumes/:volume': { id: 'volume', summary: 'Show a volume', answer: json(volumeShape) },
    'DELETE /v1/volumes/:volume': { id: 'removeVolume', summary: 'Remove a volume with its files',
      description: '409 names the tasks that have it.', status: 204, answer: nothingAnswered },
  },
  images: {
    'GET /v1/images': { id: 'images', summary: 'List images of this node', answer: json(z.array(imageShape)) },
    'GET /v1/images/pulls': { id: 'pulls', summary: 'List images that are being pulled', answer: json(z.array(pullShape)) },
    'POST /v1/images/pull': { id: 'pullImage', summary: 'Pull an image from its registry',
      description: 'Answers when it is here.', answer: json(imageShape) },
    'POST /v1/images/load': { id: 'loadImages', summary: 'Take in images of an archive',
      description: 'Answers their names.', answer: json(z.array(z.string())) },
    'POST /v1/images/remove': { id: 'removeImage', summary: 'Remove an image, or one of its names',
      description: '409 names the tasks that have it.', answer: json(removedShape) },
    'POST /v1/images/prune': { id: 'pruneImages', summary: 'Remove images that no task has', answer: json(removedShape) },
    'POST /v1/registries/login': { id: 'logIn', summary: 'Log in to a registry',
      description: 'A manager shares the login with the nodes that run services from that registry.',
      status: 204, answer: nothingAnswered },
    'POST /v1/registries/share': { id: 'shareLogin', summary: "Share this manager's login for an image",
      answer: json(sharedLoginShape) },
    'POST /v1/registries/logout': { id: 'logOut', summary: 'Forget what a registry was told',
      status: 204, answer: nothingAnswered },
  },
  cluster: {
    'GET /v1/cluster': { id: 'cluster', summary: 'Show the cluster of this node',
      description: 'null: it is in none.', answer: json(clusterShape.nullable()) },
    'POST /v1/cluster/init': { id: 'initCluster',
      summary: 'Begin a cluster with this node as its first manager', status: 201,
      answer: json(z.strictObject({ cluster: clusterShape, worker: tokenShape })) },
    'POST /v1/cluster/join': { id: 'joinCluster', summary: 'Join a cluster',
      description: 'Answers when everything is on disk. It waits up to 20 seconds for a node of '
        + 'the same name to be gone.',
      status: 201, answer: json(joinedShape) },
    'POST /v1/cluster/leave': { id: 'leaveCluster', summary: 'Leave the cluster',
      description: 'The last manager leaves only with `force`.',
      status: 204, answer: nothingAnswered },
    'GET /v1/cluster/tokens/:role': { id: 'joinToken', summary: 'Show the token for more nodes',
      description: 'Managers only.', answer: json(tokenShape) },
    'POST /v1/cluster/tokens/:role/rotate': { id: 'rotateJoinToken',
      summary: 'Replace a token; the old one admits nobody any more', answer: json(tokenShape) },
    'POST /v1/cluster/keys/rotate': { id: 'rotateKeys', summary: 'Replace the gossip keys',
      description: '409 within 30 seconds after the last time.', answer: json(clusterShape) },
    'GET /v1/cluster/tables': { id: 'tables', summary: 'List the tables that all nodes share',
      answer: json(z.array(tableShape)) },
    'GET /v1/cluster/tables/:table': { id: 'table', summary: 'Show the rows of a table',
      answer: json(z.array(rowShape)) },
    'GET /v1/cluster/watch': { id: 'watchCluster',
      summary: 'Follow changes of members and rows, from now on',
      description: 'Ends when you hang up, when the daemon stops, or when you are 4,096 changes '
        + 'behind.',
      answer: lines(changeShape) },
    'GET /v1/nodes': { id: 'nodes', summary: 'List nodes', answer: json(z.array(nodeShape)) },
    'GET /v1/nodes/:node': { id: 'node', summary: 'Show a node', answer: json(nodeShape) },
    'DELETE /v1/nodes/:node': { id: 'removeNode', summary: 'Forget a node',
      description: '409 for one that is alive, unless `force` is true: then it is shut out. With '
        + '`force` also the whole id of one that is in no list any more: its certificate ends.',
      status: 204, answer: nothingAnswered },
    'GET /v1/nodes/:node/tasks': { id: 'nodeTasks', summary: 'List tasks of services on a node',
      answer: json(z.array(serviceTaskShape)) },
    'POST /v1/nodes/:node/update': { id: 'updateNode',
      summary: 'Change what managers say of a node',
      description: 'What is absent stays as it is. A node keeps the role with which it joined: for '
        + 'another one 409.',
      answer: json(nodeShape) },
    'GET /v1/nodes/:node/ping': { id: 'pingNode', summary: 'Measure the way to another node',
      description: 'Takes about a second for each echo.', answer: json(pingShape) },
    'GET /v1/peers': { id: 'peers', summary: 'List the members of the mesh as this node sees them',
      description: 'With `look` it is found out first whether frames get through to each of them.',
      answer: json(z.array(peerShape)) },
  },
  services: {
    'GET /v1/services': { id: 'services', summary: 'List services',
      answer: json(z.array(serviceShape)) },
    'POST /v1/services': { id: 'createService', summary: 'Create a service',
      description: 'Answers when the service is written down; its tasks start afterwards. Look at '
        + '`running` and at the tasks until they run.',
      status: 201, answer: json(changedShape) },
    'POST /v1/services/check': { id: 'checkServices', summary: 'Check services without writing them',
      description: 'Reports why each service could not be created or replaced. It pulls no image.',
      answer: json(z.strictObject({ problems: z.array(problemShape) })) },
    'GET /v1/services/:service': { id: 'service', summary: 'Show a service',
      answer: json(serviceShape) },
    'DELETE /v1/services/:service': { id: 'removeService', summary: 'End a service',
      answer: json(z.strictObject({ pending: changedShape.shape.pending })) },
    'GET /v1/services/:service/tasks': { id: 'serviceTasks',
      summary: 'List the tasks of a service on all nodes',
      description: 'By slot, the newest of each first.', answer: json(z.array(serviceTaskShape)) },
    'POST /v1/services/:service/update': { id: 'updateService', summary: 'Change a service',
      description: 'What is absent stays as it is.', answer: json(changedShape) },
    'POST /v1/services/:service/replace': { id: 'replaceService', summary: 'Make a service as it is said now',
      description: 'What is absent is as in a new service. It keeps its name and mode; tasks are replaced where '
        + 'that changes what they are started with.',
      answer: json(changedShape) },
    'POST /v1/services/:service/rollback': { id: 'rollBackService',
      summary: 'Go back to what stood before the last change', answer: json(changedShape) },
    'POST /v1/services/:service/rebalance': { id: 'rebalanceService', summary: 'Spread a service evenly over the nodes',
      description: '409 for a global service, one with a named volume, or during an update.',
      answer: json(rebalancedShape) },
    'GET /v1/services/:service/logs': { id: 'serviceLogs',
      summary: 'Read the output of a service, or of one of its tasks, from all nodes',
      description: 'Managers only. In time order; with `follow` until you hang up.',
      answer: lines(logLineShape) },
  },
  secrets: {
    'GET /v1/secrets': { id: 'secrets', summary: 'List secrets', answer: json(z.array(secretShape)) },
    'POST /v1/secrets': { id: 'createSecret', summary: 'Create a secret',
      description: 'Managers only, as all that changes secrets and configs.', status: 201, answer: json(secretShape) },
    'GET /v1/secrets/:secret': { id: 'secret', summary: 'Show a secret, without its content',
      answer: json(secretShape) },
    'DELETE /v1/secrets/:secret': { id: 'removeSecret', summary: 'Remove a secret',
      description: '409 names the services that use it.', status: 204, answer: nothingAnswered },
    'GET /v1/configs': { id: 'configs', summary: 'List configs', answer: json(z.array(secretShape)) },
    'POST /v1/configs': { id: 'createConfig', summary: 'Create a config', status: 201, answer: json(secretShape) },
    'GET /v1/configs/:config': { id: 'config', summary: 'Show a config with its content',
      description: 'Managers only.', answer: json(configShape) },
    'DELETE /v1/configs/:config': { id: 'removeConfig', summary: 'Remove a config',
      description: '409 names the services that use it.', status: 204, answer: nothingAnswered },
  },
  balancing: {
    'GET /v1/lb/services': { id: 'balanced', summary: 'List services that this node balances',
      answer: json(z.array(balancedShape)) },
    'GET /v1/lb/rules': { id: 'lbRules', summary: 'List which address leads to which service',
      answer: json(z.array(ruleShape)) },
    'GET /v1/lb/flows': { id: 'flows', summary: 'List connections through virtual addresses',
      description: 'Those that begin on this node.', answer: json(flowsShape) },
  },
  names: {
    'GET /v1/dns/names': { id: 'dnsNames', summary: 'List names that tasks can ask for',
      answer: json(z.array(nameShape)) },
    'GET /v1/dns/why': { id: 'dnsWhy',
      summary: 'Ask for a name, and tell how the answer comes about',
      description: 'Asks the name servers of the host, too, 4 seconds at most.',
      answer: json(whyShape) },
  },
}
