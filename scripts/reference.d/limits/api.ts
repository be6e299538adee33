// User-visible limits: API and diagnostics.
import { FRAME_OCTETS_MAX } from '../../../src/api/attach-frames.ts'
import { NAMES_TIMEOUT_MS } from '../../../src/api/cli/completion/complete.ts'
import { CONNECTIONS_MAX as WHOAMI_CONNECTIONS_MAX, DRAIN_MS_MAX } from '../../../src/api/cli/host/whoami-server.ts'
import { TEMPLATE_LENGTH_MAX } from '../../../src/api/cli/template/template.ts'
import { ANSWER_TIMEOUT_MS } from '../../../src/api/client.ts'
import { CONTAINER_PORTS_MAX } from '../../../src/api/docker/container-networking.ts'
import { HEADERS_TIMEOUT_MS, IDLE_TIMEOUT_MS, KEEP_ALIVE_MS } from '../../../src/api/http/listener.ts'
import { WARNINGS_MAX } from '../../../src/api/options/fields.ts'
import { EVENTS_BEHIND_MAX } from '../../../src/api/docker/events.ts'
import { EXEC_COMMAND_BYTES_MAX } from '../../../src/api/docker/exec.ts'
import { EXEC_KEEP_MS, EXECS_MAX } from '../../../src/api/docker/exec-records.ts'
import { NAME_PATTERN_LENGTH_MAX } from '../../../src/api/docker/name-pattern.ts'
import { NETWORK_FREE_MS } from '../../../src/api/docker/networks.ts'
import { DOCKER_CONNECTIONS_MAX, PIPELINED_MAX } from '../../../src/api/docker/server.ts'
import { POD_LABELS_MAX } from '../../../src/api/engines/cni-identity.ts'
import { ANSWER_OCTETS_MAX } from '../../../src/api/http-client.ts'
import { BATCH_BYTES_MAX, BATCH_SERVICES_MAX, TRACED_MAX, TRACE_MS_MAX } from '../../../src/api/limits.ts'
import { NAMED_MAX } from '../../../src/api/metrics/families.ts'
import { CHECKED_SERVICES_MAX } from '../../../src/api/schema/service.ts'
import { BODY_OCTETS_MAX, FAULTS_MAX } from '../../../src/api/http/http.ts'
import { BODY_ENTRIES_MAX, LIST_ENTRIES_MAX } from '../../../src/api/http/json-limits.ts'
import { CONNECTIONS_MAX as METRICS_CONNECTIONS_MAX } from '../../../src/api/server/metrics-listener.ts'
import { PARAM_LENGTH_MAX } from '../../../src/api/server/router.ts'
import { CONNECTIONS_MAX } from '../../../src/api/server/server.ts'
import { REQUEST_TIMEOUT_MS } from '../../../src/api/http/streams.ts'
import { WAITING_MAX } from '../../../src/api/ui/gate.ts'
import { MAP_FLOWS_MAX } from '../../../src/api/ui/map.ts'
import { ADDRESSES_MAX as MAP_ADDRESSES_MAX } from '../../../src/api/ui/page/map/graph.ts'
import { CONNECTIONS_MAX as UI_CONNECTIONS_MAX } from '../../../src/api/ui/server.ts'
import { LOG_LINE_LENGTH_MAX, LOG_LINES_MAX as UI_LOG_LINES_MAX, TASK_STATES_MAX } from '../../../src/api/ui/service-details.ts'
import { TAIL_OCTETS_MAX } from '../../../src/base/log.ts'
import { SAY_EVERY_MS, SOURCES_MAX } from '../../../src/base/rate-limited-log.ts'
import { NESTING_MAX } from '../../../src/base/template/parse.ts'
import { ALIASES_BYTES_MAX, LINKS_MAX } from '../../../src/cluster/dns/endpoint-names.ts'
import { PERMITTED_BYTES_MAX } from '../../../src/cluster/networks/permitted.ts'
import { CRASH_LOOP_FAILURES, CRASH_LOOP_WINDOW_MS } from '../../../src/cluster/services/crashes.ts'
import { CHECK_MS_MAX } from '../../../src/daemon/diagnostics/doctor/check.ts'
import { EVENT_HISTORY_MAX } from '../../../src/daemon/diagnostics/events/event-log.ts'
import * as flows from '../../../src/daemon/diagnostics/flows/limits.ts'
import { LISTEN_WAIT_MS } from '../../../src/daemon/diagnostics/trace/cluster-records.ts'
import { BUFFERED_MAX, BUFFERED_PAST_MAX } from '../../../src/daemon/diagnostics/trace/merger.ts'
import { SILENCE_MS } from '../../../src/daemon/diagnostics/trace/correlator.ts'
import { RECORDS_PAST_MAX, RECORDS_WAITING_MAX, WATCHES_MAX } from '../../../src/daemon/diagnostics/trace/local-records.ts'
import { TRACES_MAX } from '../../../src/daemon/diagnostics/trace/traces.ts'
import { CONNECTIONS_MAX as OBSERVED_MAX, PEER_ADDRESSES_MAX } from '../../../src/daemon/network/policy/connections-log.ts'
import { LOSSES_MAX } from '../../../src/daemon/network/policy/connections-losses.ts'
import { OPEN_CONNECTIONS_MAX } from '../../../src/daemon/network/policy-tables/open-connections.ts'
import { REMOVED_PEERS_MAX } from '../../../src/daemon/network/policy-tables/peer-numbers.ts'
import { WAITING_QUERIES_MAX } from '../../../src/daemon/runtime/images/shared-queries.ts'
import { ANSWER_MS } from '../../../src/daemon/network/node-queries.ts'
import { EXEC_DRAIN_BYTES_MAX, EXEC_DRAIN_MS } from '../../../src/daemon/runtime/tasks/exec.ts'
import { COMMAND_LINES_LENGTH_MAX, LISTED_PROCESSES_MAX, PROCESS_LISTS_MAX } from '../../../src/daemon/runtime/stats/process-list.ts'
import { FREEZE_TIMEOUT_MS } from '../../../src/kernel/process/cgroup-freezer.ts'
import { COUNTER_FILES_MAX } from '../../../src/kernel/process/counter-files.ts'
import { COMMAND_LINE_BYTES_MAX } from '../../../src/kernel/process/process-table.ts'
import { FILE_LETTERS_MAX } from '../../../src/kernel/process/host-report.ts'
import { KERNEL_BUFFER_OCTETS, WITNESS_SNAP_OCTETS } from '../../../src/kernel/socket/capture.ts'
import { ADMITTED_PER_SECOND } from '../../../src/path/watch/report.ts'
import { bytes, count, duration, ERROR, type Limit } from './limit.ts'

export const API_LIMITS: readonly Limit[] = [
  ['API connections', count(CONNECTIONS_MAX), 'Refused and logged.'],
  ['Docker API connections', `${count(DOCKER_CONNECTIONS_MAX)} from the host, and from each task`, 'Refused and logged.'],
  ['Warnings about ignored fields of a service from a Docker client', count(WARNINGS_MAX), 'The others are counted.'],
  ['Aliases and links of a container in one network', `${bytes(ALIASES_BYTES_MAX)} of aliases, ${count(LINKS_MAX)} links`,
    'Status 400.'],
  ['Permitted addresses of a task', `${bytes(PERMITTED_BYTES_MAX)} of JSON`, 'Status 400.'],
  ['Pipelined requests on a Docker API connection', count(PIPELINED_MAX), 'The connection is closed.'],
  ['Wait for stopping tasks when a Docker client removes a network', duration(NETWORK_FREE_MS),
    'Status 403, or the node keeps the network until they have stopped.'],
  ['Published ports of a Docker container', count(CONTAINER_PORTS_MAX), 'Status 400.'],
  ['Docker exec instances on a node', `${count(EXECS_MAX)}, kept for ${duration(EXEC_KEEP_MS)} unless running`,
    'The oldest that has exited is forgotten; without one, status 409.'],
  ['Command and environment of a Docker exec', bytes(EXEC_COMMAND_BYTES_MAX), 'Status 400.'],
  ['Output after a Docker exec has exited', `${duration(EXEC_DRAIN_MS)}, ${bytes(EXEC_DRAIN_BYTES_MAX)}`,
    'Its pipes are closed.'],
  ['Docker container filters by name', `${count(NAME_PATTERN_LENGTH_MAX)} characters`, 'Status 400.'],
  ['Past Docker events', `${count(EVENT_HISTORY_MAX)}, since the daemon started`, 'The oldest are forgotten.'],
  ['Docker events that a client has not read', count(EVENTS_BEHIND_MAX), 'The connection is closed and logged.'],
  ['Samples of `docker stats` that wait for a client', 'one, after the socket buffer is full', 'Samples are skipped.'],
  ['Counter files kept open for `docker stats`', count(COUNTER_FILES_MAX), 'The others are opened for each sample.'],
  ['`docker top`', `${count(LISTED_PROCESSES_MAX)} processes, ${count(PROCESS_LISTS_MAX)} waiting requests`, ERROR],
  ['Command lines in `docker top`', `${bytes(COMMAND_LINE_BYTES_MAX)} each, ${count(COMMAND_LINES_LENGTH_MAX)} characters in total`,
    'Truncated.'],
  ['Time for the processes of a task to pause', duration(FREEZE_TIMEOUT_MS), 'Error; the task continues.'],
  ['Request body', bytes(BODY_OCTETS_MAX), 'Status 413.'],
  ['Entries in a request body', `${count(LIST_ENTRIES_MAX)} per list or object, ${count(BODY_ENTRIES_MAX)} in total`,
    'Status 400.'],
  ['Services in one batch', `${count(BATCH_SERVICES_MAX)}; ${bytes(BATCH_BYTES_MAX)}`, 'Error. `stack deploy` uses several.'],
  ['Services in one `stack deploy` or dry run', count(CHECKED_SERVICES_MAX), 'Error.'],
  ['Images that wait for inspection', count(WAITING_QUERIES_MAX), 'Error; try again.'],
  ['Name in a request path', `${count(PARAM_LENGTH_MAX)} characters`, 'Status 404.'],
  ['Time to send a request',
    `${duration(HEADERS_TIMEOUT_MS)} for the headers, ${duration(REQUEST_TIMEOUT_MS)} in total, except for archives`,
    'Status 408.'],
  ['Idle connection', `${duration(IDLE_TIMEOUT_MS)}; ${duration(KEEP_ALIVE_MS)} between requests`,
    'Closed. `wait`, `logs -f`, `run` and `stop` are exempt from the first limit.'],
  ['Validation errors reported for a request', count(FAULTS_MAX), 'The others are not reported.'],
  ['Frame of an attached stream', bytes(FRAME_OCTETS_MAX), 'Rejected.'],
  ['Wait of the client for a response', duration(ANSWER_TIMEOUT_MS), ERROR],
  ['Response size in the client', bytes(ANSWER_OCTETS_MAX), ERROR],
  ['`--format` template', `${count(TEMPLATE_LENGTH_MAX)} characters, ${count(NESTING_MAX)} levels`, ERROR],
  ['Wait for names in shell completion', duration(NAMES_TIMEOUT_MS), 'No names are offered.'],
  ['Connections to `metrics.listen`', count(METRICS_CONNECTIONS_MAX), 'Refused.'],
  ['Links, nodes, services and tasks in the metrics', `${count(NAMED_MAX)} each`,
    'The others are omitted, links with the least traffic first; metric `tapmesh_metrics_left_out`.'],
  ['Connections to the web UI', count(UI_CONNECTIONS_MAX), 'Refused.'],
  ['Log lines of a service in the web UI', `${count(UI_LOG_LINES_MAX)}, of ${count(LOG_LINE_LENGTH_MAX)} characters`,
    'The latest are shown, truncated; use `tapmesh service logs`.'],
  ['Flows on the service map', count(MAP_FLOWS_MAX), 'Failures come first; use `tapmesh flows`.'],
  ['Clients, or outside destinations, on the service map', count(MAP_ADDRESSES_MAX), 'The others share one box.'],
  ['Tasks of a service in the web UI', count(TASK_STATES_MAX), 'Failing slots come first; use `tapmesh service ps`.'],
  ['Pending web UI requests with an invalid token', `${count(WAITING_MAX)} per address`, 'Status 429.'],
  ['Connections to `tapmesh whoami`', count(WHOAMI_CONNECTIONS_MAX), 'Refused.'],
  ['Time for `tapmesh whoami` to finish requests after SIGTERM', duration(DRAIN_MS_MAX), 'Connections are closed.'],
  ['Collection of flows after a query', `${duration(flows.LEASE_SECONDS * 1000)}; with \`leaseSeconds\`, up to ${duration(flows.LEASE_SECONDS_MAX * 1000)}`, 'The node forgets its flows.'],
  ['Flows on a node, by pair of tasks', `${count(flows.NODE_FLOWS_MAX)}, of which half may be failures`, 'New ones are counted as lost, with a note.'],
  ['Ports of flows between two tasks', `${flows.ANSWERED_PORTS_MAX} with replies, ${flows.FAILED_PORTS_MAX} for each other verdict; ${ADMITTED_PER_SECOND} new ones per second`, 'Listed as `*`.'],
  ['Outside addresses in the flows of a service', `${flows.OUTSIDE_CLIENTS_MAX} clients, and ${flows.OUTSIDE_DESTINATIONS_MAX} destinations per node, for each verdict`, 'Listed as `*`.'],
  ['Duration of a doctor check', duration(CHECK_MS_MAX), 'The check counts as not tested.'],
  ['Failures of one replica', `${CRASH_LOOP_FAILURES} in ${duration(CRASH_LOOP_WINDOW_MS)}`, '`doctor` reports a crash loop until the task stays up.'],
  ['Files in `tapmesh report`',
    `${bytes(TAIL_OCTETS_MAX)} of the daemon's log, ${count(FILE_LETTERS_MAX)} characters of other files`,
    'Truncated.'],
  ["Wait for another node's traffic counters or observed connections", duration(ANSWER_MS), 'The node is reported as missing.'],
  ['Kinds of connections that a node records for network policy', `${count(OBSERVED_MAX)} per verdict`,
    'The least recently seen is removed and reported as lost.'],
  ['Recorded peer addresses per selected service and port', count(PEER_ADDRESSES_MAX), 'The rest share one entry.'],
  ['Removed endpoints that new records can still name', count(REMOVED_PEERS_MAX), 'The peer is recorded by address.'],
  ['Kinds of unrecorded connections', count(LOSSES_MAX), 'The oldest count for every policy.'],
  ['Open connections that are read when a policy first selects a task', count(OPEN_CONNECTIONS_MAX),
    'The daemon logs this; others between two high ports may be interrupted.'],
  ['Log messages caused by unauthenticated senders',
    `one per address in ${duration(SAY_EVERY_MS)}, for ${count(SOURCES_MAX)} addresses`,
    'Counted in the next message.'],
  ['Labels and annotations of a pod', count(POD_LABELS_MAX), 'The rest are omitted.'],
  ['Concurrent traces on a node', count(TRACES_MAX), ERROR],
  ['Length of a trace', `${count(TRACED_MAX)} packets, ${duration(TRACE_MS_MAX)}`, ERROR],
  ['Wait of a trace for a reply packet', duration(SILENCE_MS), 'The trace reports no reply.'],
  ['Wait of a trace for all nodes to be ready', duration(LISTEN_WAIT_MS),
    'The trace starts, and names the nodes whose hops are missing.'],
  ['Concurrent traces and hop captures on a node', count(WATCHES_MAX), ERROR],
  ['Packets buffered for a trace or hop capture',
    `${count(RECORDS_WAITING_MAX)} per node, ${count(BUFFERED_MAX)} in total`, 'Counted as missed.'],
  ['Packets read from flight recorders', `${count(RECORDS_PAST_MAX)} per node, ${count(BUFFERED_PAST_MAX)} in total`,
    'Each node returns its newest; packets beyond the total are counted as missed.'],
  ['Underlay capture', `${bytes(WITNESS_SNAP_OCTETS)} per packet, ${bytes(KERNEL_BUFFER_OCTETS)} of buffer`,
    'Packets are truncated, or lost without notice.'],
]
