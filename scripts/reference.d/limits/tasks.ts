// User-visible limits: tasks, volumes and images.
import { LAST_INPUT_MS } from '../../../src/api/attach-client.ts'
import { ENV_FILE_BYTES_MAX } from '../../../src/api/values/env-file.ts'
import { GRACE_MS_MAX, TAIL_LINES_MAX } from '../../../src/api/limits.ts'
import { IN_FLIGHT_OCTETS_MAX } from '../../../src/api/outflow.ts'
import { COPY_STALL_MS_MAX } from '../../../src/api/docker/archive.ts'
import { CLIENT_REST_MS } from '../../../src/api/server/attach.ts'
import { PLUGIN_BODY_OCTETS_MAX } from '../../../src/api/server/plugin-server.ts'
import { TRANSFER_IDLE_MS_MAX } from '../../../src/api/http/streams.ts'
import { LABELS_MAX } from '../../../src/base/schemas.ts'
import { ANNOUNCED_LABELS_BYTES_MAX } from '../../../src/daemon/network/policy-tables/labels.ts'
import { COPIES_MAX } from '../../../src/daemon/runtime/copy/copies.ts'
import { IMAGE_NAME_MAX } from '../../../src/cluster/services/spec/image-names.ts'
import { LOG_FILE_BYTES_MAX, LOG_FILE_BYTES_MIN, LOG_FILES_MAX } from '../../../src/cluster/services/spec/log-options.ts'
import { MOUNTS_MAX, VOLUME_NAME_MAX } from '../../../src/cluster/services/spec/mounts.ts'
import { PLACEMENT_PREFS_MAX } from '../../../src/cluster/services/spec/task-options.ts'
import {
  COMMAND_WORDS_MAX, ENV_ENTRIES_MAX, GRACE_MS, HEALTH_INTERVAL_MIN_MS, HEALTH_RETRIES_MAX, WORD_OCTETS_MAX,
} from '../../../src/cluster/services/spec/task-template.ts'
import { SERVICE_LABELS_MAX } from '../../../src/cluster/services/spec/requests.ts'
import { TEMPLATE_CHARACTERS_MAX, TEMPLATE_STEPS_MAX } from '../../../src/cluster/services/spec/template-context.ts'
import { VOLUME_OPTION_LENGTH_MAX } from '../../../src/cluster/services/spec/volume-options.ts'
import { HANDOVER_MS_MAX } from '../../../src/daemon/runtime/engines/endpoints.ts'
import { VOLUME_USES_MAX } from '../../../src/cluster/services/volume-rows.ts'
import { MEASURE_MS_MAX } from '../../../src/daemon/runtime/disk/directory-sizes.ts'
import { REMOVE_MS_MAX } from '../../../src/kernel/process/remove-tree.ts'
import { IMAGE_TRANSFERS_MAX } from '../../../src/daemon/runtime/images/archives.ts'
import { HEALTH_TIME_MS_MAX, IMAGE_SHOWN_BYTES_MAX, IMAGE_VOLUMES_MAX } from '../../../src/daemon/runtime/images/image-config.ts'
import { PULLS_AT_ONCE, PULL_TRIES_MAX } from '../../../src/daemon/runtime/images/images.ts'
import { LOOKUPS_AT_ONCE } from '../../../src/daemon/runtime/images/manifests.ts'
import { PULL_MS_MAX, SILENT_BESIDE_MS_MAX, SILENT_MS_MAX } from '../../../src/daemon/runtime/images/podman.ts'
import { DOCUMENT_BYTES_MAX } from '../../../src/daemon/runtime/images/stored-documents.ts'
import { ROUND_TASKS_MAX } from '../../../src/daemon/reconcile.ts'
import { CHECKS_AT_ONCE } from '../../../src/daemon/runtime/tasks/health.ts'
import { OVERRUN_BYTES_MAX, ROTATED_KEPT_MS, TEXT_BYTES_MAX } from '../../../src/daemon/runtime/tasks/log-writer.ts'
import { MIRRORED_ENTRIES_MAX } from '../../../src/daemon/runtime/tasks/mount-sources.ts'
import { BESIDE_OUTPUT_OCTETS_MAX, KILL_TIMEOUT_MS } from '../../../src/daemon/runtime/tasks/processes.ts'
import { NETWORKS_PER_TASK_MAX, OPTION_ENTRIES_MAX, SETUP_MS_MAX } from '../../../src/cluster/services/spec/limits.ts'
import { STARTS_AT_ONCE } from '../../../src/daemon/runtime/tasks/tasks.ts'
import {
  FILE_OCTETS_MAX, LINKS_MAX, PATH_COMPONENTS_MAX, SEARCHED_DIRECTORIES_MAX,
} from '../../../src/daemon/runtime/tasks/rootfs.ts'
import { ATTACHED_MAX, FIRST_CLIENT_MS } from '../../../src/daemon/runtime/tasks/task-streams.ts'
import { ARCHIVE_LABELS_BYTES_MAX } from '../../../src/daemon/runtime/volumes/archive-labels.ts'
import { COPY_MS_MAX, MOUNT_MS_MAX, VOLUMES_MAX } from '../../../src/daemon/runtime/volumes/store.ts'
import { bytes, count, duration, ERROR, type Limit } from './limit.ts'

export const TASKS_LIMITS: readonly Limit[] = [
  ['Command', `${count(COMMAND_WORDS_MAX)} arguments of ${bytes(WORD_OCTETS_MAX)}`, ERROR],
  ['Environment variables', count(ENV_ENTRIES_MAX), ERROR],
  ['`--env-file` and `env_file`', bytes(ENV_FILE_BYTES_MAX), ERROR],
  ['Labels', `${count(LABELS_MAX)}; ${count(OPTION_ENTRIES_MAX)} on a Docker container; `
    + `${count(SERVICE_LABELS_MAX)} on a service`, ERROR],
  ['Labels of a task that network policies on other nodes can match', bytes(ANNOUNCED_LABELS_BYTES_MAX),
    'The longest are omitted. Labels of services are not limited.'],
  ['Entries of `--host`, `--sysctl` and other repeatable task options', count(OPTION_ENTRIES_MAX), ERROR],
  ['`--log-opt`', `\`max-size\` from ${count(LOG_FILE_BYTES_MIN)} to ${count(LOG_FILE_BYTES_MAX)} bytes, \`max-file\` up to `
    + `${count(LOG_FILES_MAX)}; with one file, the rotated one stays for ${duration(ROTATED_KEPT_MS)}`, ERROR],
  ['Placement preferences of a service', count(PLACEMENT_PREFS_MAX), ERROR],
  ['Networks of a task, container or service', `${count(NETWORKS_PER_TASK_MAX)}, plus \`ingress\``, ERROR],
  ['Hostname; interface name', 'as in Linux: `HOST_NAME_MAX`; `IFNAMSIZ`', ERROR],
  ['Stop grace period', `${duration(GRACE_MS)} by default, at most ${duration(GRACE_MS_MAX)}`,
    'The task gets SIGKILL.'],
  ['Service tasks that start at the same time on a node', count(STARTS_AT_ONCE), 'The others wait.'],
  ["Setup of a task's mounts and container", duration(SETUP_MS_MAX), 'The task is removed, and the start fails.'],
  ['Wait for killed processes', duration(KILL_TIMEOUT_MS), 'The removal continues.'],
  ['Clients attached to a task with a TTY or open stdin, or to a container without a log', count(ATTACHED_MAX), ERROR],
  ['Output buffered for an attached client', bytes(IN_FLIGHT_OCTETS_MAX), 'The task blocks.'],
  ['Wait for the client that started a task to attach', duration(FIRST_CLIENT_MS), 'Output goes only to the log.'],
  ['Wait of a detaching client for the task to read its input', duration(LAST_INPUT_MS),
    'Remaining input may be lost.'],
  ['Time for a client to read the output of an exited task', duration(CLIENT_REST_MS), 'The connection is closed.'],
  ['Log file of a task', `\`tasks.logMaxBytes\`, plus up to ${bytes(OVERRUN_BYTES_MAX)} to finish a line`,
    'The file is rotated, and the previous rotated file is removed.'],
  ['Text of a log record', bytes(TEXT_BYTES_MAX), 'The line continues in the next record.'],
  ['`logs --tail`', `${count(TAIL_LINES_MAX)} lines`, ERROR],
  ['Concurrent health checks', `${count(CHECKS_AT_ONCE)}, plus as many slow ones`, 'The others wait.'],
  ['Health check interval', `at least ${duration(HEALTH_INTERVAL_MIN_MS)}`, ERROR],
  ['Health check retries', count(HEALTH_RETRIES_MAX), ERROR],
  ['Health check output', bytes(BESIDE_OUTPUT_OCTETS_MAX), 'Truncated.'],
  ["Durations in an image's health check", duration(HEALTH_TIME_MS_MAX), 'Reduced to the limit.'],
  ['Mounts of a task', count(MOUNTS_MAX), ERROR],
  ['Entries of a host directory in which a mount target is missing', count(MIRRORED_ENTRIES_MAX),
    'Error; create the target.'],
  ['Volumes on a node', count(VOLUMES_MAX), ERROR],
  ['Slots that a volume remembers', count(VOLUME_USES_MAX), 'The slot that used it longest ago is forgotten.'],
  ['Name of a volume', `${count(VOLUME_NAME_MAX)} characters`, ERROR],
  ['Driver option of a volume', `${count(VOLUME_OPTION_LENGTH_MAX)} characters`, ERROR],
  ['Labels of an exported volume', bytes(ARCHIVE_LABELS_BYTES_MAX), ERROR],
  ['`docker cp` and `docker export` at once; a pause in one', `${count(COPIES_MAX)}; ${duration(TRANSFER_IDLE_MS_MAX)}`,
    ERROR],
  ['Pause in a copy that delays the start or removal of its container',
    `${duration(COPY_STALL_MS_MAX)} to ${duration(2 * COPY_STALL_MS_MAX)}`, 'The copy fails.'],
  ['Pause in the export or import of a volume or image', duration(TRANSFER_IDLE_MS_MAX), ERROR],
  ['Image archives in transfer', count(IMAGE_TRANSFERS_MAX), 'Error; try again.'],
  ['Time to unpack an image archive', duration(PULL_MS_MAX), ERROR],
  ['Time to measure volumes or writable layers', duration(MEASURE_MS_MAX), 'Error; a prune continues, and reports 0 bytes.'],
  ['Time to delete removed volumes or layers', duration(REMOVE_MS_MAX), 'One retry, then a warning; the next start tries again.'],
  ['Time to mount a volume, or for a bind source to respond', duration(MOUNT_MS_MAX), 'The task is rejected.'],
  ["A task's placeholders; its templated secrets and configs",
    `${count(TEMPLATE_STEPS_MAX)} steps and ${count(TEMPLATE_CHARACTERS_MAX)} characters each`, ERROR],
  ['Volumes that an image declares', count(IMAGE_VOLUMES_MAX), ERROR],
  ["Image's labels that Docker clients see on a task that is not a container", bytes(IMAGE_SHOWN_BYTES_MAX),
    'The longest are left out.'],
  ['Time to populate a new volume', duration(COPY_MS_MAX), 'Error; the volume is not created.'],
  ['Name of an image', `${count(IMAGE_NAME_MAX)} characters`, ERROR],
  ['Manifest or configuration of an image', bytes(DOCUMENT_BYTES_MAX), 'It is not read.'],
  ['File system for `images` in `paths.state`', 'any except overlayfs', ERROR],
  ['Concurrent pulls on a node', count(PULLS_AT_ONCE), 'The others wait.'],
  ['Concurrent requests for a digest on a node', count(LOOKUPS_AT_ONCE), 'The others wait.'],
  ['Duration of a pull', `${duration(PULL_MS_MAX)}, in ${count(PULL_TRIES_MAX)} attempts`,
    '`No such image`, with the cause.'],
  ['Unresponsive registry', `${duration(SILENT_MS_MAX)}; ${duration(SILENT_BESIDE_MS_MAX)} during other pulls`,
    '`No such image`, with the cause.'],
  ["Path in a task's root file system", `${count(PATH_COMPONENTS_MAX)} components, ${count(LINKS_MAX)} symbolic links`,
    'The file is not found.'],
  ["Directories searched in a task's `PATH`", count(SEARCHED_DIRECTORIES_MAX), 'The command is not found.'],
  ['`passwd` and `group` of a root file system', bytes(FILE_OCTETS_MAX), 'The file is treated as empty.'],
  ['Healthy tasks checked per `timers.reconcileSeconds`', count(ROUND_TASKS_MAX),
    'Tasks are checked in turn. A deleted TAP device is detected immediately. Interface settings whose changes the '
    + 'kernel does not report, such as `accept_ra`, are restored about every 30th check.'],
  ['Request to the Docker network driver', bytes(PLUGIN_BODY_OCTETS_MAX), ERROR],
  ['Time for Docker to start a container after creating its endpoint', duration(HANDOVER_MS_MAX),
    'The endpoint is removed.'],
]
