// Shapes of requests that concern services. As in schema.ts everything is checked and unknown keys
// are refused; what a name stands for, and whether a port is free, the daemon finds out.
import { z } from 'zod'
import { tryIpv4 } from '../../base/text.ts'
import { DURATION_MS_MAX, GRACE_MS_MAX, TAIL_LINES_MAX } from '../limits.ts'
import { mounts } from './mount.ts'
import {
  contentFiles, environment, flag, health, imageName, imageParts, labels, logRange, name, resources, resourcesChange,
  text, whole, words,
} from './schema.ts'

const ATTEMPTS_MAX = 1_000_000

const ms = whole(0, DURATION_MS_MAX)
const graceMs = whole(0, GRACE_MS_MAX)
const port = whole(1, 65_535)
const which = z.string().min(1).max(63)
const command = words.refine(all => all[0] !== '', 'the program name must not be empty')
const folder = text.startsWith('/', 'must be an absolute path')
const attachment = z.strictObject({ network: which, aliases: z.array(name).default([]) })
const mode = z.enum(['replicated', 'global'],
  { error: 'must be "replicated" or "global"' })
const endpointMode = z.enum(['vip', 'dnsrr'], { error: 'must be "vip" or "dnsrr"' })
const runtime = z.enum(['process', 'crun'], { error: 'must be "process" or "crun"' })
const scheduler = z.enum(['rr', 'wrr', 'lc', 'sh', 'maglev'],
  { error: 'must be "rr", "wrr", "lc", "sh" or "maglev"' })
const protocol = z.enum(['tcp', 'udp'], { error: 'must be "tcp" or "udp"' })
/** How many there may be the daemon says, so that a number of any kind is told alike. */
const replicas = z.int({ error: 'must be a whole number' })
const weights = z.record(z.string().regex(/^\d{1,4}$/, 'the slot must be a number'), whole(0, 65_535))

const ipv4 = z.string().refine(address => tryIpv4(address) >= 0, 'must be an IPv4 address, such as 127.0.0.1')

const publish = z.strictObject({
  protocol: protocol.default('tcp'),
  mode: z.enum(['ingress', 'host'], { error: 'must be "ingress" or "host"' })
    .default('ingress'),
  published: port.optional().describe('Default: a free port from 30000 to 32767'),
  target: port,
  source: z.enum(['node', 'preserve']).optional(),
  hostIp: ipv4.transform(address => address === '0.0.0.0' ? undefined : address).optional()
    .describe('Publish only on this host address; default: all addresses'),
})

const version = z.int().min(1).optional().describe('Compare-and-set: 409 unless the service has this version')

const restart = z.strictObject({
  condition: z.enum(['any', 'on-failure', 'none'],
    { error: 'must be "any", "on-failure" or "none"' }).default('any'),
  delayMs: ms.default(5000),
  maxAttempts: whole(0, ATTEMPTS_MAX).nullable().default(null)
    .describe('null: unlimited'),
})

const policy = z.strictObject({
  parallelism: whole(0, 1024).default(1).describe('Maximum number of tasks updated simultaneously; 0: all at once'),
  delayMs: ms.default(0),
  order: z.enum(['stop-first', 'start-first'],
    { error: 'must be "stop-first" or "start-first"' }).default('stop-first'),
  failureAction: z.enum(['pause', 'continue', 'rollback'],
    { error: 'must be "pause", "continue" or "rollback"' }).default('pause'),
  monitorMs: ms.default(5000)
    .describe('A new task that fails within this time counts as a failed update'),
  maxFailureRatio: z.number({ error: 'must be a number from 0 to 1' }).min(0).max(1).optional()
    .describe('Fraction of tasks that may fail before `failureAction` applies; default: 0'),
})

/** What fails on the way back is not taken back again. */
const backPolicy = policy.extend({
  failureAction: z.enum(['pause', 'continue'], { error: 'must be "pause" or "continue"' })
    .default('pause'),
})

const wholeService = z.strictObject({
  name: z.string().optional().describe('Default: a generated name'),
  labels: labels.default({}),
  mode: mode.default('replicated'),
  replicas: replicas.nullable().default(null).describe('null means 1; must be null for a global service'),
  command: command.default([]),
  ...imageParts,
  env: environment.default([]),
  workdir: folder.nullable().default(null),
  user: text.min(1).nullable().default(null),
  hostname: text.min(1).nullable().default(null),
  runtime: runtime.default('process'),
  rootfs: folder.nullable().default(null),
  networks: z.array(attachment).default([]),
  stopGraceMs: graceMs.default(10_000),
  restart: restart.prefault({}),
  constraints: z.array(text).default([]).describe('Placement constraints, such as "node.hostname==node1"'),
  endpointMode: endpointMode.default('vip'),
  ports: z.array(publish).default([]),
  update: policy.prefault({}),
  rollback: backPolicy.prefault({}),
  scheduler: scheduler.default('rr'),
  health: health.nullable().default(null).describe("null: the image's check, or none"),
  resources: resources.default({}).describe('Resource limits and reservations per task'),
  secrets: contentFiles.default([]),
  configs: contentFiles.default([]),
  mounts: mounts.optional().describe('Sources, targets and labels may contain templates such as {{.Task.Slot}}'),
  readOnly: z.boolean().optional().describe('Make the file system read-only except for mounts'),
  tty: z.boolean().default(false).describe('Allocate a pseudo-TTY for each task'),
  weights: weights.default({}).describe('Weights by slot for the "wrr" scheduler; default: 1'),
})
const hasWork = ({ command, image }: { command: string[]; image?: string | undefined }): boolean =>
  command.length > 0 || image !== undefined

/** POST /v1/services */
export const serviceCreate = wholeService.refine(hasWork, 'a service requires a command or an image')
export type ServiceCreate = z.input<typeof serviceCreate>

/** POST /v1/services/:service/replace: what is absent is as in a new service. */
export const serviceReplace = wholeService.omit({ name: true, orImage: true }).extend({ version })
  .refine(hasWork, 'a service requires a command or an image')
export type ServiceReplace = z.input<typeof serviceReplace>

/** POST /v1/services/check */
export const servicesCheck = z.strictObject({
  services: z.array(z.looseObject({ name: z.string() }))
    .describe('Specifications as for POST /v1/services, in deployment order; existing services would be replaced'),
  remove: z.array(text).default([]).describe('Names of services that would be removed first'),
  networks: z.array(z.strictObject({ name: text, encrypted: z.boolean().optional() })).default([])
    .describe('Networks that would be created first, like `secrets` and `configs`'),
  secrets: z.array(text).default([]),
  configs: z.array(text).default([]),
})
export type ServicesCheck = Omit<z.input<typeof servicesCheck>, 'services'> & {
  services: (ServiceCreate & { name: string })[]
}

/** POST /v1/services/:service/rollback */
export const serviceVersion = z.strictObject({ version })

/** DELETE /v1/services/:service */
export const serviceRemove = z.strictObject({
  version: z.string().regex(/^[1-9]\d{0,14}$/, 'must be a positive integer').transform(Number).optional()
    .describe(version.description!),
})

const bare = <S extends z.ZodRawShape>(schema: z.ZodObject<S>) =>
  z.strictObject(Object.fromEntries(Object.entries(schema.shape).map(([key, one]) => [key,
    (one instanceof z.ZodDefault ? one.unwrap() as z.ZodType : one as z.ZodType).optional()])))

/** POST /v1/services/:service/update: what is absent stays as it is. */
export const serviceUpdate = z.strictObject({
  version,
  replicas: replicas.optional(),
  command: command.optional(),
  workdir: folder.nullable().optional(),
  user: text.min(1).nullable().optional(),
  hostname: text.min(1).nullable().optional(),
  runtime: runtime.optional(),
  rootfs: folder.nullable().optional(),
  stopGraceMs: graceMs.optional(),
  endpointMode: endpointMode.optional(),
  scheduler: scheduler.optional(),
  weights: weights.optional(),
  restart: bare(restart).optional(),
  update: bare(policy).optional(),
  rollback: bare(backPolicy).optional(),
  envAdd: environment.optional(),
  envRemove: z.array(text).optional().describe('Names of environment variables'),
  labelsAdd: labels.optional(),
  labelsRemove: z.array(text).optional(),
  constraintsAdd: z.array(text).optional(),
  constraintsRemove: z.array(text).optional(),
  networksAdd: z.array(attachment).optional(),
  networksRemove: z.array(which).optional(),
  portsAdd: z.array(publish).optional(),
  portsRemove: z.array(z.strictObject({ target: port, protocol: protocol.default('tcp'), hostIp: ipv4.optional() }))
    .optional().describe('Matched by target port and, if specified, `hostIp`'),
  health: health.nullable().optional().describe('null removes the health check'),
  resources: resourcesChange.optional(),
  secretsAdd: contentFiles.optional(),
  secretsRemove: z.array(text).optional().describe('Names or IDs'),
  configsAdd: contentFiles.optional(),
  configsRemove: z.array(text).optional().describe('Names or IDs'),
  mountsAdd: mounts.optional().describe('Replaces any mount with the same target'),
  mountsRemove: z.array(text).optional().describe('Mount targets'),
  readOnly: z.boolean().optional(),
  tty: z.boolean().optional(),
  image: imageName.optional().describe('New image; the same name picks up the latest version from the registry'),
  entrypoint: words.optional(),
  noHealthcheck: z.boolean().optional(),
  force: z.boolean().optional().describe('Replace the tasks even if nothing changed'),
})
export type ServiceUpdate = z.input<typeof serviceUpdate>

/** GET /v1/services/:service/logs */
export const serviceLogs = z.strictObject({
  follow: flag.default(false).describe('Stream output until the client disconnects'),
  tail: z.string().regex(/^\d{1,7}$/, 'must be a number of lines').transform(Number)
    .pipe(z.int().max(TAIL_LINES_MAX)).optional()
    .describe("Number of lines to return from the end of each task's log; default: all"),
  ...logRange,
})
