// What the daemon shows of services, and what it can be asked to do with them. As in views.ts,
// nothing here is a live object.
import { z } from 'zod'
import {
  type HealthCheck, type PublishedPort, rolloutRow, type ServiceRow, TASK_STATES, type UpdatePolicy,
} from '../../../cluster/services/rows.ts'
import { shownShape, type ShownSpec } from '../../../cluster/services/shown-spec.ts'
import { count, portShape, time } from '../../common/view-parts.ts'
import { pinnedShape, type ServiceChange, type ServiceInput } from '../../../cluster/services/spec/requests.ts'

const address6 = z.string().optional().describe('In a dual-stack network, such as "fd00:1::2/64"')

export type { HealthCheck, PublishedPort, ServiceChange, ServiceInput, ShownSpec, UpdatePolicy }

const specShape = shownShape.meta({ id: 'ServiceSpec' })

export const updateShape = z.strictObject({
  generation: count.describe('The generation that tasks are being updated to'),
  state: rolloutRow.shape.state,
  startedAt: time,
  finishedAt: time.nullable(),
  message: z.string(),
}).meta({ id: 'ServiceUpdate' })
export interface ServiceUpdateView extends z.output<typeof updateShape> {}

export const serviceShape = z.strictObject({
  id: z.string().describe('25 base-36 characters, derived from the name'),
  name: z.string(),
  version: count.describe('Incremented on every change to the service'),
  generation: count.describe('Incremented on every change to how or where the tasks run'),
  createdAt: time,
  updatedAt: time,
  spec: specShape,
  previous: specShape.nullable().describe('The previous spec, which `rollback` restores'),
  networks: z.array(z.strictObject({ id: z.string(), name: z.string() }))
    .describe('Attached networks, in the order of the task interfaces'),
  vips: z.array(z.strictObject({ network: z.string(), address: z.string(), address6 }))
    .describe('Virtual IPs: the network ID and an address such as "10.0.1.2/24"'),
  running: count,
  wanted: count,
  slots: z.array(count).optional().describe('The slots of a replicated service in ascending order; absent: 1 to `wanted`'),
  completed: count.describe('Number of tasks that completed successfully'),
  job: z.strictObject({
    iteration: count.describe('Starts at 0; every update of a job starts a new iteration'),
    startedAt: time,
    total: count.describe('Number of tasks that must complete; `wanted` omits those that wait for their turn'),
    failed: count.describe('Number of tasks that failed and will not be restarted'),
  }).optional().describe('The current iteration, if the service is a job'),
  restarting: z.strictObject({
    tasks: count.describe('Number of replicas that have crashed and have not yet stayed up'),
    loops: count.describe('How many of them are in a crash loop'),
    othersRunning: count.describe('Number of the other replicas that run'),
    last: z.strictObject({ id: z.string(), name: z.string(), node: z.string(), error: z.string() })
      .describe('The task that crashed last in one of them; in a crash loop, if there is one'),
    failures: count.describe('Recent crashes of that replica, as far as the task history reaches'),
  }).optional().describe('Present while crashed tasks are being restarted, whether or not they run at the moment'),
  update: updateShape.nullable(),
  lostChange: z.strictObject({
    version: count, at: time,
    node: z.string().describe('The manager that accepted the change'),
    winner: z.string().describe('The manager whose change replaced it'),
    fields: z.array(z.string()).describe('The fields in which the two results differed'),
  }).optional().describe('The last change that a concurrent change on another manager replaced'),
}).meta({ id: 'Service' })
/** `running`: tasks that run, of those that are `wanted`. */
export interface ServiceView extends z.output<typeof serviceShape> {}

export const serviceTaskShape = z.strictObject({
  id: z.string().describe('25 characters; empty for a slot that is waiting for a node or an address, and for a '
    + 'finished task of a job whose node was removed'),
  service: z.string(),
  slot: z.string().describe('Slot number ("1", "2", …), or the node ID for a global service'),
  name: z.string().describe('Service name and slot, such as "web.1"'),
  node: z.strictObject({ id: z.string(), name: z.string() }).nullable(),
  generation: count,
  iteration: count.optional().describe('The iteration of the job that the task belongs to'),
  command: z.array(z.string()),
  image: z.string().nullable().describe('Image reference with digest; null if the task has no image'),
  desired: z.enum(['running', 'shutdown']),
  state: z.enum([...TASK_STATES, 'pending']),
  error: z.string().describe('Why the task failed, was rejected or is pending; otherwise empty'),
  exitCode: z.int().nullable(),
  container: z.string().nullable().describe('ID of the local task on its node (64 hex digits)'),
  createdAt: time,
  stateAt: time.describe('When the task entered `state`'),
  ports: z.array(portShape).describe('Ports published in host mode for this task'),
  addresses: z.array(z.strictObject({ network: z.string(), address: z.string(), address6 }))
    .describe('Addresses of a live task: the network name and an address such as "10.0.1.8/24"'),
  isAway: z.boolean().describe('Whether the node of the task is down; if so, `state` is the last known state'),
  flows: z.number().nullable()
    .describe('Open connections to a draining task through this node; otherwise null'),
}).meta({ id: 'ServiceTask' })
/**
 * `node`: null when it has none yet. `command`: what it is started with, as far as that is still
 * known: the program and its arguments.
 */
export interface ServiceTaskView extends z.output<typeof serviceTaskShape> {}

export const changedShape = z.strictObject({
  service: serviceShape,
  pending: z.array(z.string())
    .describe('Warnings, such as changes that are deferred because a node is down'),
  missing: z.string().optional()
    .describe('Warning that no node has the executable of the new service. The service is still created'),
  pinned: pinnedShape.optional().describe('What the image of the request resolved to'),
}).meta({ id: 'ServiceChanged' })
export interface ServiceChanged extends z.output<typeof changedShape> {}

export const rebalancedShape = z.strictObject({ service: serviceShape,
  moves: count.describe('Number of tasks to move') })
export interface ServiceRebalanced extends z.output<typeof rebalancedShape> {}

/** Services to create or replace, after the other objects were created and those in `remove` were removed. */
export type ServicesCheck = {
  services: (ServiceInput & { name: string } & Pick<ServiceRow, 'origins'>)[]
  remove: string[]
  ignoreBusyPorts?: boolean | undefined
  networks: ({ name: string; encrypted?: boolean | undefined }
    & Partial<Record<'gateway' | 'subnet' | 'subnet6', string | undefined>>)[]
  secrets: string[]
  configs: string[]
}

export const problemShape = z.strictObject({ service: z.string(), message: z.string() })
export interface ServiceProblem extends z.output<typeof problemShape> {}

export const acceptedShape = z.strictObject({
  service: z.string(),
  isChanged: z.boolean().describe('The service is new or would change, even if its image keeps its digest'),
  warnings: z.array(z.string()),
})
export interface AcceptedService extends z.output<typeof acceptedShape> {}

export type ServiceLogsSpec = {
  follow: boolean
  /** Only the last lines of each task; undefined: all */
  tail?: number | undefined
  /** Both are included, and have the form of a line's `time`. */
  since?: string | undefined
  until?: string | undefined
}

export const outputShape = z.strictObject({
  task: z.string(), name: z.string(), node: z.string(), line: z.string(),
  time: z.string().optional().describe('UTC, with nanosecond precision; absent if the log has no timestamps'),
  stream: z.enum(['stdout', 'stderr']).optional().describe('Absent if the log has no timestamps'),
  base64: z.string().optional().describe('The exact bytes of a line that is not valid UTF-8'),
  isPartial: z.boolean().optional().describe('Whether a long line continues in the next entry of the same stream'),
})
export const noteShape = z.strictObject({ note: z.string().describe('Why output is missing') })
export const logLineShape = z.union([outputShape, noteShape]).meta({ id: 'ServiceLogLine' })
/** A line of a task's output; or, with `note`, why output is missing. */
export type ServiceLogLine = z.output<typeof outputShape> | z.output<typeof noteShape>
