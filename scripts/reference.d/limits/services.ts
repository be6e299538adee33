// User-visible limits: services, stacks and secrets.
import { OUTPUT_LINE_LENGTH_MAX, OUTPUT_LINES_MAX, OUTPUT_TIMEOUT_MS } from '../../../src/api/cli/service/last-output.ts'
import { BARS_MAX, FAILURES_MAX } from '../../../src/api/cli/service/progress.ts'
import { STALLED_MS } from '../../../src/api/cli/service/wait.ts'
import { ATTEMPTS_MAX } from '../../../src/api/cli/stack/apply.ts'
import { FAULTS_MAX, STACK_FILE_BYTES_MAX } from '../../../src/api/cli/stack/file/read.ts'
import { YAML_DEPTH_MAX } from '../../../src/api/cli/stack/file/syntax.ts'
import { EXPANDED_BYTES_MAX } from '../../../src/api/cli/stack/file/values.ts'
import { FILLED_LENGTH_MAX, VARIABLE_DEPTH_MAX } from '../../../src/api/cli/stack/file/variables.ts'
import { DURATION_MS_MAX } from '../../../src/api/limits.ts'
import { PUBLISHED_ADDRESSES_MAX } from '../../../src/cluster/services/spec/published-addresses.ts'
import { KUBERNETES_LABELS_MAX, KUBERNETES_OBJECT_BYTES_MAX, KUBERNETES_OBJECTS_MAX, NETWORK_POLICIES_BYTES_MAX,
  NETWORK_POLICIES_MAX } from '../../../src/cluster/policy/kubernetes.ts'
import { POLICIES_BYTES_MAX, POLICIES_MAX, POLICY_BYTES_MAX } from '../../../src/cluster/policy/rows.ts'
import { POLICY_LIST_MAX, POLICY_NAME_MAX } from '../../../src/cluster/policy/spec.ts'
import {
  CONTENTS_MAX, CONTENTS_PER_TASK_MAX, CONTENT_NAME_MAX, CONTENT_OCTETS_MAX,
} from '../../../src/cluster/secrets/limits.ts'
import { DRAIN_LEAST_MS, DRAIN_MOST_MS } from '../../../src/cluster/services/tasks/drains.ts'
import { MOVE_MS, SUCCESSOR_WAIT_MS } from '../../../src/cluster/services/tasks/evacuation.ts'
import { TIRED_FAILURES } from '../../../src/cluster/services/placement/placement.ts'
import { ALLOWED_CIDRS_MAX } from '../../../src/cluster/services/spec/port-allow.ts'
import { PUBLISHED_PORTS_MAX } from '../../../src/cluster/services/spec/port-ranges.ts'
import { MOVING_TASKS_MAX } from '../../../src/cluster/services/rollout/rebalance.ts'
import { JOB_LOGS_MAX } from '../../../src/cluster/services/jobs.ts'
import {
  HISTORY_TASKS, HISTORY_TOTAL_MAX, REFUSED_DELAY_MAX_MS, RESTART_DELAY_MIN_MS,
} from '../../../src/cluster/services/placement/restarts.ts'
import { NAMED_SLOTS_BYTES_MAX } from '../../../src/cluster/services/rollout/rollout.ts'
import { REPLICAS_MAX, SERVICE_NAME_MAX } from '../../../src/cluster/services/rows.ts'
import { LARGE_VALUE_OCTETS_MAX } from '../../../src/cluster/tables/rows.ts'
import { NARROW_PER_SECOND } from '../../../src/daemon/network/ingress/errors.ts'
import { PORTS_TOLD_MAX } from '../../../src/daemon/store/records/shapes.ts'
import { SURPLUS_MS } from '../../../src/daemon/runtime/secrets/keeper.ts'
import { COPY_WAIT_MS } from '../../../src/daemon/runtime/secrets/secrets.ts'
import { POD_WAIT_MS } from '../../../src/daemon/network/kubernetes/sync.ts'
import { APPLY_WAIT_MS } from '../../../src/daemon/orchestrator/policies/acknowledgements.ts'
import { LINE_BYTES_MAX } from '../../../src/daemon/orchestrator/services/log-lines.ts'
import { LOG_ORDER_WAIT_MS } from '../../../src/daemon/orchestrator/services/logs.ts'
import { PORT_CHOSEN_MAX, PORT_CHOSEN_MIN } from '../../../src/daemon/orchestrator/services/plan.ts'
import { LEARN_MS, READY_REST_MS, READY_WAIT_MS } from '../../../src/daemon/orchestrator/services/readiness.ts'
import { PUBLISHED_MAX } from '../../../src/path/fib/published.ts'
import { bytes, count, duration, ERROR, type Limit, OMITTED } from './limit.ts'

/** How many slots with names of this length fit into the row of a rollout. */
const namedSlots = (length: number): string => count(Math.floor(NAMED_SLOTS_BYTES_MAX / (length + '"",'.length)))

export const SERVICES_LIMITS: readonly Limit[] = [
  ['Replicas of a service', count(REPLICAS_MAX), ERROR],
  ['Name of a service', `${count(SERVICE_NAME_MAX)} characters`, ERROR],
  ['Published ports of a service', `${count(PUBLISHED_PORTS_MAX)}; fewer if they are not consecutive`, ERROR],
  ['Addresses in the label `tapmesh.published-addresses`', count(PUBLISHED_ADDRESSES_MAX), ERROR],
  ['CIDRs in `allow` of a published port', count(ALLOWED_CIDRS_MAX), ERROR],
  ['Network policies', `${count(POLICIES_MAX)}, with ${bytes(POLICIES_BYTES_MAX)} in total`, ERROR],
  ['Name of a policy', `${count(POLICY_NAME_MAX)} characters`, ERROR],
  ['Targets or rules of a policy; peers or ports of a rule', count(POLICY_LIST_MAX), ERROR],
  ['Size of a policy', `${bytes(POLICY_BYTES_MAX)}; compressed, ${bytes(LARGE_VALUE_OCTETS_MAX)}`, ERROR],
  ['Kubernetes NetworkPolicy objects', `${count(NETWORK_POLICIES_MAX)}, with ${bytes(NETWORK_POLICIES_BYTES_MAX)} in total`,
    'Newer ones allow nothing, and isolate their whole namespace.'],
  ['Size of a NetworkPolicy', `${bytes(KUBERNETES_OBJECT_BYTES_MAX)}; ${count(POLICY_LIST_MAX)} entries in a list, except peers`,
    'It isolates its pods and allows nothing.'],
  ['Kubernetes pods, and namespaces', `${count(KUBERNETES_OBJECTS_MAX)}, each with ${count(KUBERNETES_LABELS_MAX)} labels`,
    'Others match no label selector, and their pods do not start.'],
  ['Wait for a new pod to arrive from the API server', duration(POD_WAIT_MS), 'The kubelet tries again.'],
  ['Wait for a node to apply a policy', duration(APPLY_WAIT_MS), 'The command succeeds and names the node.'],
  ['Published ports of all services', count(PUBLISHED_MAX), OMITTED],
  ['Automatically assigned published ports', `${PORT_CHOSEN_MIN} to ${PORT_CHOSEN_MAX}`, 'Error; specify a port.'],
  ['Host ports in use that a node reports to the cluster', `the ${count(PORTS_TOLD_MAX)} lowest`,
    "A conflict with another port appears only in that node's log."],
  ['Path MTU errors relayed to tasks for published ports', `${count(NARROW_PER_SECOND)} per second`, OMITTED],
  ['Any delay or interval', duration(DURATION_MS_MAX), ERROR],
  ['Wait for a task without a health check or start period to listen',
    `${duration(READY_WAIT_MS)}; ${duration(READY_REST_MS)} if only some published ports are missing`,
    'The task gets connections anyway.'],
  ['Time for a task in service to start listening', duration(LEARN_MS),
    'Later tasks of the service get connections without a wait.'],
  ['Wait of a start-first task on a drained node for its replacement',
    `${duration(SUCCESSOR_WAIT_MS)} to start; ${duration(MOVE_MS)} plus the start period to be ready`,
    'The task stops.'],
  ['Wait of a drained node for a stop-first task to move',
    `${duration(MOVE_MS)} plus the stop grace period and the start period`,
    'The next task stops. If more replacements are overdue, as many tasks stop.'],
  ['Connection draining before a task stops',
    `${duration(DRAIN_LEAST_MS)}, or up to ${duration(DRAIN_MOST_MS)} until all nodes acknowledge`,
    'The task gets its stop signal; the log names the missing nodes.'],
  ['Slots that an update replaces at once',
    `about ${namedSlots(3)}, or ${namedSlots(25)} of a global service`,
    'The others wait. If the new tasks fail in all of them, the update pauses.'],
  ['Tasks that a rebalance moves at once', count(MOVING_TASKS_MAX), 'The others wait.'],
  ['Failed tasks of a service on one node', `${count(TIRED_FAILURES)}, or one rejected task`,
    'The scheduler prefers other nodes.'],
  ['Shortest restart delay', duration(RESTART_DELAY_MIN_MS), 'A shorter delay is raised to this.'],
  ['Delay between attempts to run a command that cannot start', duration(REFUSED_DELAY_MAX_MS),
    'The delay stops growing.'],
  ['Exited tasks kept per slot', count(HISTORY_TASKS), 'The oldest is removed with its log.'],
  ['Exited tasks kept in the cluster, besides jobs and the last of each slot',
    `${count(HISTORY_TOTAL_MAX)}, in equal shares per node`, 'The oldest of the node is removed with its log.'],
  ['Exited tasks of one job with logs on a node', count(JOB_LOGS_MAX), 'The oldest log is removed.'],
  ['Wait of a command for a service to converge',
    `${count(FAILURES_MAX)} failed tasks in a slot, or ${duration(STALLED_MS)} with a pending slot`,
    'Exit code 1; the service keeps trying.'],
  ['Output of the failed task that such a command shows',
    `${count(OUTPUT_LINES_MAX)} lines of ${count(OUTPUT_LINE_LENGTH_MAX)} characters, read within `
      + duration(OUTPUT_TIMEOUT_MS), '`service logs` shows the rest.'],
  ['Progress bars', count(BARS_MAX), 'Only the total is shown.'],
  ['Line of `service logs`', bytes(LINE_BYTES_MAX), 'The line is split.'],
  ['Wait of `service logs -f` for a slow node', duration(LOG_ORDER_WAIT_MS), 'Its lines appear out of order.'],
  ['Stack file', `${bytes(STACK_FILE_BYTES_MAX)}; ${bytes(EXPANDED_BYTES_MAX)} with aliases and variables expanded`,
    ERROR],
  ['Value in a stack file, with variables expanded', `${count(FILLED_LENGTH_MAX)} characters`, ERROR],
  ['Nesting in a stack file', `${count(YAML_DEPTH_MAX)} levels; ${count(VARIABLE_DEPTH_MAX)} for variables`, ERROR],
  ['Errors reported for a stack file', count(FAULTS_MAX), 'The others are not shown.'],
  ['Attempts of `stack deploy` to update a concurrently changed service', count(ATTEMPTS_MAX), ERROR],
  ['Size of a secret; of a config', `${bytes(CONTENT_OCTETS_MAX.secret)}; ${bytes(CONTENT_OCTETS_MAX.config)}`, ERROR],
  ['Secrets; configs', `${count(CONTENTS_MAX)} each`, ERROR],
  ['Secrets and configs of a task', `${count(CONTENTS_PER_TASK_MAX)}; fewer if the service's row is full`, ERROR],
  ['Name of a secret or config', `${count(CONTENT_NAME_MAX)} characters`, ERROR],
  ['Wait for a second manager to copy a new secret', duration(COPY_WAIT_MS),
    '`create` succeeds; the daemon logs that only one copy exists.'],
  ["Time that a removed secret stays on other managers' disks", duration(SURPLUS_MS), 'It is deleted.'],
]
